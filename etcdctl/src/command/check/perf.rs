//! The `check perf` command: measures a cluster's write throughput and latency against fixed targets.

use std::io::Write;
use std::time::Duration;

use indicatif::ProgressBar;

use super::load::{Shape, Workload, run as load};
use super::{check_prefix_is_empty, chosen, compact, defragment, delete, flags};
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Parsed};
use crate::session::Session;
use crate::tree::{Action, Command, Group};

/// Writes per second and number of clients in each workload.
const LOADS: [(u64, usize); 4] = [(150, 50), (1_000, 200), (8_000, 500), (15_000, 1_000)];
/// The duration of a workload.
const TIME: Duration = Duration::from_secs(60);
/// The minimum throughput, as a fraction of the target rate.
const RATE_MIN: f64 = 0.9;
/// Limits on the maximum latency and on its standard deviation.
const SLOWEST_MAX: f64 = 0.5;
const DEVIATION_MAX: f64 = 0.1;

pub(super) const COMMAND: Command = Command {
    name: "perf",
    usage: "[options]",
    short: "Measures throughput and latency",
    long: "\
Writes keys for one minute, at the rate that --load selects, and reports whether the cluster meets
the throughput and latency targets. The keys are deleted afterwards.",
    group: Group::Sub,
    flags: FLAGS,
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

const FLAGS: &[Flag] = &flags("/etcdctl-check-perf/");

fn run(session: &mut Session<'_>, mut parsed: Parsed) -> Done {
    let (rate, clients) = LOADS[chosen(&parsed)?];
    let mut context = session.connect(&mut parsed)?;
    let prefix = parsed.text("prefix").to_vec();
    check_prefix_is_empty(&mut context, &prefix, |prefix| {
        format!("'etcdctl del --prefix {prefix}' first")
    })?;
    let shape = Shape {
        prefix: prefix.clone().into(),
        key_bytes: 256,
        value_bytes: 1024,
    };
    // Shown on a terminal only.
    let bar = ProgressBar::new(rate * TIME.as_secs());
    let shown = bar.clone();
    let workload = Workload::Rate(rate, TIME);
    let statistics = load(&mut context, clients, workload, &shape, move || {
        shown.inc(1)
    });
    bar.finish_and_clear();
    match delete(&mut context, &prefix) {
        Ok(revision) if parsed.switch("auto-compact") => compact(&mut context, revision)?,
        Ok(_) => {}
        Err(why) => writeln!(
            context.io.stdout,
            "FAIL: Cleanup failed during key deletion: ERROR({why})"
        )?,
    }
    if parsed.switch("auto-defrag") {
        defragment(&mut context)?;
    }
    let out = &mut context.io.stdout;
    let mut passed = statistics.errors.is_empty();
    if !passed {
        super::print_errors(out, &statistics)?;
    }
    let writes = statistics.rate as u64 + 1;
    if statistics.rate / rate as f64 <= RATE_MIN {
        writeln!(out, "FAIL: Throughput too low: {writes} writes/s")?;
        passed = false;
    } else {
        writeln!(out, "PASS: Throughput is {writes} writes/s")?;
    }
    if statistics.slowest > SLOWEST_MAX {
        writeln!(
            out,
            "Slowest request took too long: {:.6}s",
            statistics.slowest
        )?;
        passed = false;
    } else {
        writeln!(out, "PASS: Slowest request took {:.6}s", statistics.slowest)?;
    }
    if statistics.deviation > DEVIATION_MAX {
        writeln!(out, "Stddev too high: {:.6}s", statistics.deviation)?;
        passed = false;
    } else {
        writeln!(out, "PASS: Stddev is {:.6}s", statistics.deviation)?;
    }
    writeln!(out, "{}", if passed { "PASS" } else { "FAIL" })?;
    match passed {
        true => Ok(()),
        false => Err(Failure::Silent(exit::ERROR)),
    }
}
