//! The `elect` command: campaigns in a leader election until interrupted, or observes its leaders.

use std::collections::BTreeMap;
use std::io::Write as _;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::mvccpb::KeyValue;
use proto::mvccpb::event::EventType;

use super::holder::{Holder, Role};
use super::signals::Signals;
use crate::client::watch::{Closed, Event, Watch};
use crate::client::{Client, method, queue};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Parsed, lossy};
use crate::log::Level;
use crate::session::{Context, Session};
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "elect",
    usage: "[flags] <election-name> [proposal]",
    short: "Campaigns in a leader election, or observes it",
    long: "\
With a proposal, waits to be elected, prints the key and the proposal, and remains the leader until
interrupted. With -l, prints each new leader.",
    group: Group::Concurrency,
    flags: &[Flag::switch("listen", "observe the election without campaigning").short('l')],
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

/// The session's lease TTL in seconds, after which a dead leader is replaced.
const TTL: i64 = 60;

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let listen = flags.switch("listen");
    match flags.args.clone().as_slice() {
        [_] if !listen => Err(Failure::args("no proposal argument but -l not set")),
        [_, _] if listen => Err(Failure::args("proposal given but -l is set")),
        [name] => observe(&mut session.connect(&mut flags)?, name.clone().into()),
        [name, proposal] => {
            let mut context = session.connect(&mut flags)?;
            let (name, value) = (name.clone().into(), proposal.clone().into());
            Holder::acquire(&mut context, Role::Leader, name, value, TTL)?
                .hold_until_signal(&mut context)
        }
        _ => Err(Failure::args(
            "elect takes one election name argument and an optional proposal argument",
        )),
    }
}

/// Prints each leader and each of its proposals once, until a signal arrives.
fn observe(context: &mut Context<'_>, name: Bytes) -> Done {
    let mut signals = Signals::new(&context.runtime)?;
    let mut observer = Observer {
        client: context.client.clone(),
        name,
        watch: None,
        candidates: BTreeMap::new(),
        announced: None,
    };
    loop {
        let next = signals.unless_received(observer.next());
        let leaders = match context.runtime.block_on(next) {
            None => return Ok(()),
            Some(Ok(leaders)) => leaders,
            Some(Err(why)) => {
                let fields = [
                    ("name", lossy(&observer.name).into()),
                    ("error", why.to_string().into()),
                ];
                let message = "failed to observe the election";
                context.io.log(Level::Warn, "", message, &fields)?;
                return Err(Failure::new(exit::ERROR, "elect: observer lost"));
            }
        };
        for leader in leaders {
            context.print(|printer, out| printer.get(out, &leader))?;
        }
        context.io.stdout.flush()?;
    }
}

/// Follows all candidates with one watch, so that a failover skips no leader.
struct Observer {
    client: Client,
    name: Bytes,
    watch: Option<Watch>,
    candidates: BTreeMap<Bytes, KeyValue>,
    announced: Option<KeyValue>,
}

impl Observer {
    /// Waits for a change among the candidates, and returns the announcements that follow from it.
    async fn next(&mut self) -> Result<Vec<pb::RangeResponse>, Closed> {
        let Some(watch) = &mut self.watch else {
            return self.list().await;
        };
        let response = match watch.next().await {
            Event::Response(response) => response,
            Event::Closed(why) => return Err(why),
        };
        if response.canceled {
            return self.list().await;
        }
        let changes = response.events.iter();
        let changes = changes.filter_map(|event| Some((event.r#type(), event.kv.as_ref()?)));
        let changes: Vec<_> = changes.collect();
        let mut leaders = Vec::new();
        for transaction in changes.chunk_by(|a, b| a.1.mod_revision == b.1.mod_revision) {
            let mut header = response.header.unwrap_or_default();
            for &(kind, kv) in transaction {
                header.revision = kv.mod_revision;
                match kind {
                    EventType::Put => self.candidates.insert(kv.key.clone(), kv.clone()),
                    EventType::Delete => self.candidates.remove(&kv.key),
                };
            }
            leaders.extend(self.announce(header));
        }
        Ok(leaders)
    }

    /// Reads all candidates and watches from there: at the start, and after a compaction.
    async fn list(&mut self) -> Result<Vec<pb::RangeResponse>, Closed> {
        let (key, range_end) = queue::range(&self.name);
        let request = pb::RangeRequest {
            key: key.clone(),
            range_end: range_end.clone(),
            ..Default::default()
        };
        let (client, unlogged) = (&mut self.client, &mut std::io::sink());
        let reply = client
            .unary_with_retry(&method::RANGE, request, unlogged)
            .await?;
        let header = reply.header.unwrap_or_default();
        let create = pb::WatchCreateRequest {
            key,
            range_end,
            start_revision: header.revision + 1,
            ..Default::default()
        };
        self.watch = Some(Watch::new(self.client.clone(), create));
        let candidates = reply.kvs.into_iter().map(|kv| (kv.key.clone(), kv));
        self.candidates = candidates.collect();
        Ok(self.announce(header).into_iter().collect())
    }

    /// The leader, unless it was announced with this proposal already.
    fn announce(&mut self, header: pb::ResponseHeader) -> Option<pb::RangeResponse> {
        let candidates = self.candidates.values();
        let leader = candidates.min_by_key(|kv| kv.create_revision)?;
        let previous = self.announced.replace(leader.clone());
        (previous.as_ref() != Some(leader)).then(|| pb::RangeResponse {
            header: Some(header),
            kvs: vec![leader.clone()],
            ..Default::default()
        })
    }
}
