//! The `check` commands: load tests that write to a cluster, and the setup and cleanup they share.

mod datascale;
mod load;
mod perf;
mod statistics;

use std::io::Write;
use std::time::Duration;

use gocompat::quote::quote;
use proto::etcdserverpb as pb;

use super::get::span;
use super::group;
use crate::client::{method, status};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed, lossy};
use crate::session::Context;
use crate::tree::{Command, Group};

pub(super) const COMMAND: Command = group(
    "check",
    "Runs load tests against a cluster",
    Group::Utility,
    &[perf::COMMAND, datascale::COMMAND],
);

/// Timeout for deleting the test keys.
const CLEANUP_TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));

/// The flags of `perf` and `datascale`, which differ in the default key prefix.
const fn flags(prefix: &'static str) -> [Flag; 4] {
    [
        Flag::new(
            "load",
            Kind::Text,
            "s",
            "workload size: s(mall), m(edium), l(arge) or xl(arge)",
        ),
        Flag::new(
            "prefix",
            Kind::Text,
            prefix,
            "prefix of the keys that the test writes",
        ),
        Flag::switch("auto-compact", "compact the history after the test"),
        Flag::switch("auto-defrag", "defragment the endpoints after the test"),
    ]
}

/// Returns the index of the workload that `--load` selects.
fn chosen(flags: &Parsed) -> Result<usize, Failure> {
    let name = lossy(flags.text("load"));
    match name.as_str() {
        "s" | "small" => Ok(0),
        "m" | "medium" => Ok(1),
        "l" | "large" => Ok(2),
        "xl" | "xLarge" => Ok(3),
        _ => Err(Failure::feature(format!("unknown load option {name}"))),
    }
}

/// Fails if keys with the prefix exist.
fn check_prefix_is_empty(
    context: &mut Context<'_>,
    prefix: &[u8],
    hint: impl FnOnce(&str) -> String,
) -> Done {
    let (key, range_end) = span(prefix, None, true, false);
    let request = pb::RangeRequest {
        key,
        range_end,
        limit: 1,
        ..Default::default()
    };
    let found = context.request_without_timeout(&method::RANGE, request)?;
    if found.kvs.is_empty() {
        return Ok(());
    }
    let hint = hint(&osutil::shell::word(&*lossy(prefix)));
    let text = format!("prefix {} has keys. Delete with {hint}", quote(prefix));
    Err(Failure::new(exit::INVALID_INPUT, text))
}

/// Deletes the test keys and returns the revision of the deletion.
fn delete(context: &mut Context<'_>, prefix: &[u8]) -> Result<i64, Failure> {
    let (key, range_end) = span(prefix, None, true, false);
    let request = pb::DeleteRangeRequest {
        key,
        range_end,
        prev_kv: false,
    };
    match context.call(&method::DELETE_RANGE, request, CLEANUP_TIMEOUT) {
        Ok(reply) => Ok(reply.header.map_or(0, |header| header.revision)),
        Err(why) => Err(Failure::new(exit::ERROR, status::text(&why))),
    }
}

/// Compacts the key history.
fn compact(context: &mut Context<'_>, revision: i64) -> Done {
    writeln!(context.io.stdout, "Compacting with revision {revision}")?;
    let request = pb::CompactionRequest {
        revision,
        physical: true,
    };
    let compacted = context.call(&method::COMPACT, request, CLEANUP_TIMEOUT);
    compacted.map_err(|why| Failure::new(exit::ERROR, status::text(&why)))?;
    writeln!(context.io.stdout, "Compacted with revision {revision}")?;
    Ok(())
}

/// Defragments every endpoint.
fn defragment(context: &mut Context<'_>) -> Done {
    for endpoint in context.globals.endpoints.clone() {
        let shown = quote(endpoint.as_bytes());
        writeln!(context.io.stdout, "Defragmenting {shown}")?;
        context.switch_to(&endpoint)?;
        let request = pb::DefragmentRequest {};
        let done = context.call(&method::DEFRAGMENT, request, CLEANUP_TIMEOUT);
        done.map_err(|why| Failure::new(exit::ERROR, status::text(&why)))?;
        writeln!(context.io.stdout, "Defragmented {shown}")?;
    }
    Ok(())
}

/// Prints each distinct error with its count.
fn print_errors(out: &mut dyn Write, statistics: &statistics::Statistics) -> Done {
    writeln!(out, "FAIL: too many errors")?;
    for (text, count) in &statistics.errors {
        writeln!(out, "FAIL: ERROR({text}) -> {count}")?;
    }
    Ok(())
}
