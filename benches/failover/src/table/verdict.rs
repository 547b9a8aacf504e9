//! The verdict on one row: Pintle loses, drops and leaks nothing that etcd keeps, and pauses hardly longer.

#[cfg(test)]
mod tests;

use super::figures::{AT_FAULTY, Figure, Outcome};

/// The figures that are judged, with their unit and what they mean.
const JUDGED: [(Figure, &str); 14] = [
    (Figure::Failed, "failed requests"),
    (Figure::Pause, "ms of pause"),
    (Figure::Lost, "lost"),
    (Figure::Overdue, "ms overdue"),
    (Figure::Late, "expired late"),
    (Figure::Unexpired, "never expired"),
    (Figure::Overlap, "overlaps"),
    (Figure::Gap, "gaps"),
    (Figure::Dropped, "dropped connections"),
    (Figure::Ended, "ended or failed"),
    (Figure::Unanswered, "unanswered"),
    (Figure::Exited, "exits"),
    (Figure::Memory, "MiB more memory"),
    (Figure::Disk, "MiB more disk"),
];

/// Each way in which `ours` is worse than `theirs`, as a line of text.
#[must_use]
pub fn misses(ours: &Outcome, theirs: &Outcome) -> Vec<String> {
    let mut misses = Vec::new();
    if let Some(error) = &ours.error {
        misses.push(format!("not completed: {}", first_line(error)));
    }
    if let Some(error) = &theirs.error {
        misses.push(format!("not completed by etcd: {}", first_line(error)));
        return misses;
    }
    for (figure, unit) in JUDGED {
        for (name, value) in ours.figures.of(figure) {
            let reference = theirs.figures.get(figure, name);
            if is_judged(figure, name) && value > allowed(figure, reference) {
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
fn is_judged(figure: Figure, name: &str) -> bool {
    !(matches!(figure, Figure::Failed | Figure::Dropped) && name.ends_with(AT_FAULTY))
}

/// The greatest value that passes, given etcd's.
fn allowed(figure: Figure, reference: u64) -> u64 {
    let scaled = reference + reference / 5;
    match figure {
        Figure::Pause | Figure::Overdue => scaled + 100,
        // The requests that a probe sends in 100 ms.
        Figure::Failed if reference > 0 => scaled + 2,
        // Allocators and preallocated files grow in steps.
        Figure::Memory => scaled + 16,
        Figure::Disk => scaled + 64,
        _ => scaled,
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}
