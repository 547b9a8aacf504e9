//! The verdict on one row: Pintle loses, drops and leaks nothing that etcd keeps, and pauses hardly longer.

#[cfg(test)]
mod tests;

use super::measurements::{AT_FAULTY, Measurement, Outcome};

/// The measurements that decide the verdict, with their descriptions.
const JUDGED: [(Measurement, &str); 14] = [
    (Measurement::Failed, "failed requests"),
    (Measurement::Pause, "ms of pause"),
    (Measurement::Lost, "lost"),
    (Measurement::Overdue, "ms overdue"),
    (Measurement::Late, "expired late"),
    (Measurement::Unexpired, "never expired"),
    (Measurement::Overlap, "overlaps"),
    (Measurement::Gap, "gaps"),
    (Measurement::Dropped, "dropped connections"),
    (Measurement::Ended, "ended or failed"),
    (Measurement::Unanswered, "unanswered"),
    (Measurement::Exited, "exits"),
    (Measurement::Memory, "MiB more memory"),
    (Measurement::Disk, "MiB more disk"),
];

/// Each way in which `ours` is worse than `theirs`, as a line of text.
#[must_use]
pub(crate) fn misses(ours: &Outcome, theirs: &Outcome) -> Vec<String> {
    let mut misses = Vec::new();
    if let Some(error) = &ours.error {
        misses.push(format!("not completed: {}", first_line(error)));
    }
    if let Some(error) = &theirs.error {
        misses.push(format!("not completed by etcd: {}", first_line(error)));
        return misses;
    }
    for (measurement, unit) in JUDGED {
        for (name, value) in ours.measurements.of(measurement) {
            let reference = theirs.measurements.get(measurement, name);
            if is_judged(measurement, name) && value > allowed(measurement, reference) {
                misses.push(format!("{name}: {value} {unit}, etcd {reference}"));
            }
        }
    }
    if let (None, Some(warning), true) = (&ours.warning, &theirs.warning, ours.injected) {
        misses.push(format!("no warning names the cause; etcd: \"{warning}\""));
    }
    misses
}

/// A member in trouble should turn its clients away, so refusals and closed connections there are no loss. Its
/// pauses and its clients' leases still count.
fn is_judged(measurement: Measurement, name: &str) -> bool {
    !(matches!(measurement, Measurement::Failed | Measurement::Dropped)
        && name.ends_with(AT_FAULTY))
}

/// The greatest value that passes, given etcd's.
fn allowed(measurement: Measurement, reference: u64) -> u64 {
    let scaled = reference + reference / 5;
    match measurement {
        Measurement::Pause | Measurement::Overdue => scaled + 100,
        // The requests that a probe sends in 100 ms.
        Measurement::Failed if reference > 0 => scaled + 2,
        // Allocators and preallocated files grow in steps.
        Measurement::Memory => scaled + 16,
        Measurement::Disk => scaled + 64,
        _ => scaled,
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}
