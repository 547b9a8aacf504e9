//! The failover benchmark's result tables: outage statistics for each fault and side, and throughput.

#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::time::Duration;

use super::throughput::{LEASES, Load, RENEWAL_LIMIT};

/// The requests per second of one load at one member.
pub(super) struct Rates {
    pub(super) load: Load,
    pub(super) target: &'static str,
    pub(super) theirs: f64,
    pub(super) ours: f64,
}

/// One line for each load and member. Every ratio is one of rates, so more is better.
pub(super) fn throughput(all: &[Rates]) -> String {
    let mut text =
        String::from("| load | at | etcd | ours | our rate / etcd's |\n|---|---|---|---|---|\n");
    for rates in all {
        let load = match rates.load {
            Load::Puts(clients) => format!("puts, {clients} in flight"),
            Load::Gets(clients) => format!("linearizable gets, {clients} in flight"),
            Load::Renewals => format!("{LEASES} renewals on one stream"),
        };
        let [theirs, ours] = [rates.theirs, rates.ours].map(|rate| {
            let seconds = f64::from(LEASES) / rate;
            match rates.load {
                _ if rate == 0.0 => "failed".to_owned(),
                Load::Renewals if seconds > RENEWAL_LIMIT.as_secs_f64() => {
                    format!("{seconds:.0} s (extrapolated)")
                }
                Load::Renewals => format!("{seconds:.2} s"),
                _ => format!("{rate:.0}/s"),
            }
        });
        let (target, ratio) = (rates.target, rates.ours / rates.theirs);
        // Writing to a string does not fail.
        let _ = writeln!(
            text,
            "| {load} | {target} | {theirs} | {ours} | {ratio:.2} |"
        );
    }
    text
}

/// One line for each fault: its name, and the outages of etcd and of ours.
pub(crate) fn table(rows: &[(String, [Vec<Duration>; 2])]) -> String {
    let mut text = String::from("| fault | times | etcd, ms | ours, ms | ours / etcd |\n");
    text += "|---|---|---|---|---|\n";
    for (fault, [theirs, ours]) in rows {
        let (Some(theirs), Some(ours)) = (Spread::of(theirs), Spread::of(ours)) else {
            continue;
        };
        let ratio = ours.median.as_secs_f64() / theirs.median.as_secs_f64();
        let (times, theirs, ours) = (ours.count, theirs.text(), ours.text());
        // Writing to a string does not fail.
        let _ = writeln!(
            text,
            "| {fault} | {times} | {theirs} | {ours} | {ratio:.2} |"
        );
    }
    text
}

/// Summary statistics of durations.
#[derive(Debug, PartialEq, Eq)]
struct Spread {
    count: usize,
    least: Duration,
    median: Duration,
    most: Duration,
}

impl Spread {
    /// `None` for an empty slice.
    fn of(all: &[Duration]) -> Option<Spread> {
        let mut sorted = all.to_vec();
        sorted.sort_unstable();
        let (least, most) = (*sorted.first()?, *sorted.last()?);
        let (count, middle) = (sorted.len(), sorted.len() / 2);
        let median = match count % 2 {
            0 => (sorted[middle - 1] + sorted[middle]) / 2,
            _ => sorted[middle],
        };
        Some(Spread {
            count,
            least,
            median,
            most,
        })
    }

    fn text(&self) -> String {
        let [least, median, most] = [self.least, self.median, self.most].map(|d| d.as_millis());
        format!("{median} ({least}-{most})")
    }
}
