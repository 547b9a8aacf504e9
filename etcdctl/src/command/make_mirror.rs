//! The `make-mirror` command: copies keys to another cluster, then replicates every change until it is stopped.
//!
//! The initial keys are read in pages, all at one revision, and put one by one. The changes of one revision go into one
//! transaction, as far as `--max-txn-ops` allows.

use std::io::Write as _;
use std::time::Duration;

use bytes::Bytes;
use indicatif::ProgressBar;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::event::EventType;
use tokio::time::{Instant, sleep_until};

use self::destination::Destination;
use super::arguments;
use super::get::span;
use crate::client::watch::{self, Event, Watch};
use crate::client::{Client, method, status};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed, lossy};
use crate::globals;
use crate::progress;
use crate::session::{Context, Session, request_failed};
use crate::tree::{Action, Command, Group};

mod destination;

pub(super) const COMMAND: Command = Command {
    name: "make-mirror",
    usage: "[flags] <destination>",
    short: "Mirrors keys continuously to another cluster",
    long: "\
Copies keys to a destination cluster, then replicates every change to them until interrupted.
Every 30 seconds it prints how many keys it has copied so far.",
    group: Group::Utility,
    flags: FLAGS,
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

const FLAGS: &[Flag] = &[
    Flag::new(
        "prefix",
        Kind::Text,
        "",
        "mirror only keys with this prefix",
    ),
    Flag::int(
        "rev",
        "mirror only changes from this revision on (0 = copy all keys first)",
    ),
    Flag::new(
        "max-txn-ops",
        Kind::Unsigned,
        "128",
        "maximum number of operations per transaction",
    ),
    Flag::new(
        "dest-prefix",
        Kind::Text,
        "",
        "prefix that replaces --prefix in the destination cluster",
    ),
    Flag::switch(
        "no-dest-prefix",
        "strip --prefix from keys in the destination cluster",
    ),
    Flag::new(
        "dest-cert",
        Kind::Text,
        "",
        "client certificate file for the destination cluster",
    ),
    Flag::new(
        "dest-key",
        Kind::Text,
        "",
        "private key file of --dest-cert",
    ),
    Flag::new(
        "dest-cacert",
        Kind::Text,
        "",
        "CA bundle used to verify the destination cluster",
    ),
    Flag::new(
        "dest-insecure-transport",
        Kind::Bool,
        "true",
        "connect to the destination cluster without TLS",
    ),
    Flag::new(
        "dest-user",
        Kind::Text,
        "",
        "user for the destination cluster: name or name:password",
    ),
    Flag::new("dest-password", Kind::Text, "", "password of --dest-user"),
];

/// Keys per page of the initial sync.
const SLICE_KEYS: i64 = 1_000;
/// How often the number of copied keys is printed.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [destination] = arguments(&flags, "make-mirror takes one destination argument")?;
    let text = |name| lossy(flags.text(name));
    let destination = lossy(&destination);
    let endpoints = destination.split(',').map(|e| e.trim().to_owned());
    let endpoints: Vec<String> = endpoints.collect();
    let files = ["dest-cert", "dest-key", "dest-cacert"].map(|name| flags.text(name));
    let tls = globals::tls(
        files,
        flags.switch("dest-insecure-transport"),
        false,
        &endpoints,
    )?;
    let prompt = "Destination Password: ";
    let login = globals::login(text("dest-user"), text("dest-password"), prompt, session.io)?;
    let (rev, ops_max) = (flags.int("rev"), flags.unsigned("max-txn-ops"));
    let prefix = flags.text("prefix").to_vec();
    let (renamed, is_bare) = (
        flags.text("dest-prefix").to_vec(),
        flags.switch("no-dest-prefix"),
    );
    let mut context = session.open(&mut flags)?;
    let target = globals::Globals {
        endpoints,
        tls,
        login,
        token: None,
        ..context.globals.clone()
    };
    let mut target = Client::new(target, context.io.clock);
    let logged_in = context
        .runtime
        .block_on(target.log_in(&mut *context.io.stderr));
    logged_in.map_err(|why| Failure::new(exit::BAD_CONNECTION, status::text(&why)))?;
    context.log_in()?;
    if is_bare && !renamed.is_empty() {
        return Err(Failure::args(
            "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
        ));
    }
    let mut after = (rev - 1).max(0);
    // With --rev, etcdctl drops the prefix unless a destination prefix is given.
    let keeps_prefix = after == 0 && !is_bare && renamed.is_empty();
    let renamed = if keeps_prefix {
        prefix.clone()
    } else {
        renamed
    };
    let mut mirror = Mirror {
        target: Destination::new(target, renamed.clone()),
        ops_max: usize::try_from(ops_max).unwrap_or(usize::MAX),
        copied: 0,
        shown: progress::of_keys("mirrored".to_owned()),
        report_at: Instant::now() + REPORT_INTERVAL,
        prefix,
        renamed,
    };
    if after == 0 {
        after = mirror.copy_all(&mut context)?;
    }
    mirror.copy_changes(&mut context, after)
}

struct Mirror {
    target: Destination,
    prefix: Vec<u8>,
    /// The destination prefix.
    renamed: Vec<u8>,
    ops_max: usize,
    copied: i64,
    shown: ProgressBar,
    report_at: Instant,
}

impl Mirror {
    /// Copies the existing keys, and returns the revision at which they were read.
    fn copy_all(&mut self, context: &mut Context<'_>) -> Result<i64, Failure> {
        // Any key will do: only the revision in the response header is needed.
        let request = pb::RangeRequest {
            key: Bytes::from_static(b"foo"),
            ..Default::default()
        };
        let reply = read(context, request)?;
        let revision = reply.header.map_or(0, |header| header.revision);
        let (mut key, range_end) = span(&self.prefix, None, true, false);
        loop {
            let request = pb::RangeRequest {
                key,
                range_end: range_end.clone(),
                limit: SLICE_KEYS,
                revision,
                ..Default::default()
            };
            let reply = read(context, request)?;
            let last = reply.kvs.last().map(|kv| [&kv.key, &b"\0"[..]].concat());
            for kv in reply.kvs {
                let request = pb::PutRequest {
                    key: self.renamed(&kv.key),
                    value: kv.value,
                    ..Default::default()
                };
                self.commit(context, vec![Request::RequestPut(request)])?;
                self.count(context)?;
            }
            match last {
                Some(next) if reply.more => key = next.into(),
                _ => return Ok(revision),
            }
        }
    }

    /// Copies the changes after a revision, until the watch ends.
    fn copy_changes(&mut self, context: &mut Context<'_>, after: i64) -> Done {
        let (key, range_end) = span(&self.prefix, None, true, false);
        let create = pb::WatchCreateRequest {
            key,
            range_end,
            start_revision: after + 1,
            ..Default::default()
        };
        let mut watch = Watch::new(context.client.clone(), create);
        loop {
            let report_at = self.report_at;
            let next = async {
                tokio::select! {
                    event = watch.next() => Some(event),
                    () = sleep_until(report_at) => None,
                }
            };
            let response = match context.runtime.block_on(next) {
                None => {
                    self.report_progress(context)?;
                    continue;
                }
                // As in etcdctl, the end of the watch is an error only if its revision was compacted.
                Some(Event::Closed(why)) => {
                    return Ok(writeln!(context.io.stderr, "watch was canceled ({why})")?);
                }
                Some(Event::Response(response)) => response,
            };
            if response.compact_revision != 0 {
                return Err(Failure::new(exit::ERROR, watch::reason(&response)));
            }
            self.copy_events(context, response.events)?;
        }
    }

    fn copy_events(
        &mut self,
        context: &mut Context<'_>,
        events: Vec<proto::mvccpb::Event>,
    ) -> Done {
        let mut batch = Vec::new();
        let mut last = 0;
        for event in events {
            let kind = event.r#type();
            let kv = event.kv.unwrap_or_default();
            let is_next = last != 0 && kv.mod_revision > last;
            if is_next || batch.len() == self.ops_max {
                self.commit(context, std::mem::take(&mut batch))?;
            }
            last = kv.mod_revision;
            let key = self.renamed(&kv.key);
            batch.push(match kind {
                EventType::Put => Request::RequestPut(pb::PutRequest {
                    key,
                    value: kv.value,
                    ..Default::default()
                }),
                EventType::Delete => Request::RequestDeleteRange(pb::DeleteRangeRequest {
                    key,
                    ..Default::default()
                }),
            });
            self.count(context)?;
        }
        match batch.is_empty() {
            true => Ok(()),
            false => self.commit(context, batch),
        }
    }

    fn commit(&mut self, context: &mut Context<'_>, changes: Vec<Request>) -> Done {
        let written = self.target.write(changes, &mut *context.io.stderr);
        context.runtime.block_on(written).map_err(request_failed)
    }

    fn renamed(&self, key: &[u8]) -> Bytes {
        let rest = key.strip_prefix(self.prefix.as_slice()).unwrap_or(key);
        [&self.renamed, rest].concat().into()
    }

    fn count(&mut self, context: &mut Context<'_>) -> Done {
        self.copied += 1;
        self.shown.inc(1);
        match Instant::now() >= self.report_at {
            true => self.report_progress(context),
            false => Ok(()),
        }
    }

    fn report_progress(&mut self, context: &mut Context<'_>) -> Done {
        self.report_at += REPORT_INTERVAL;
        writeln!(context.io.stdout, "{}", self.copied)?;
        Ok(context.io.stdout.flush()?)
    }
}

/// Reads from the source, through any failover.
fn read(
    context: &mut Context<'_>,
    request: pb::RangeRequest,
) -> Result<pb::RangeResponse, Failure> {
    let (client, stderr) = (&mut context.client, &mut *context.io.stderr);
    let reply = client.unary_with_retry(&method::RANGE, request, stderr);
    context.runtime.block_on(reply).map_err(request_failed)
}
