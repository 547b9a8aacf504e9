//! The unified diff that Kubernetes appends to some immutability errors (apimachinery's `diff`, which matches lines as
//! Python's `difflib` does).

#[cfg(test)]
mod tests;

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::shown::lines;
use crate::quantity::Quantity;

/// The lines of context around a change.
const CONTEXT_LINES: usize = 3;
/// With more lines than that, the difference is not reported: it would take too long.
const LINES_MAX: usize = 5_000;
/// From this many lines on, frequent lines do not start a match.
const POPULAR_THRESHOLD: usize = 200;

/// Semantic equality of canonical values: quantities are compared numerically.
pub(super) fn same(a: &Value, b: &Value) -> bool {
    a == b || same_in("", a, b)
}

/// The same within a field of this name.
fn same_in(field: &str, a: &Value, b: &Value) -> bool {
    let is_empty = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
    match (a, b) {
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same_in("", a, b))
        }
        (Value::Object(a), Value::Object(b)) => {
            let keys = a.keys().chain(b.keys().filter(|key| !a.contains_key(*key)));
            fn get<'a>(of: &'a Map<String, Value>, key: &str) -> &'a Value {
                of.get(key).unwrap_or(&Value::Null)
            }
            let has_amounts = matches!(field, "limits" | "requests" | "overhead" | "capacity");
            let inner = |key| if has_amounts { "sizeLimit" } else { key };
            keys.into_iter()
                .all(|key| same_in(inner(key), get(a, key), get(b, key)))
        }
        (Value::String(a), Value::String(b))
            if a != b && matches!(field, "sizeLimit" | "divisor") =>
        {
            matches!((Quantity::parse(a), Quantity::parse(b)), (Ok(a), Ok(b)) if a == b)
        }
        (a, b) => a == b || is_empty(a) && is_empty(b),
    }
}

/// The unified diff of two objects of a type.
pub(super) fn of(name: &str, old: &Value, new: &Value) -> String {
    let (old, new) = (lines(name, old), lines(name, new));
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    if old.len().max(new.len()) > LINES_MAX {
        return String::new();
    }
    unified(&old, &new)
}

/// A matching block: its start in each text, and its length.
type Block = (usize, usize, usize);

fn unified(old: &[&str], new: &[&str]) -> String {
    let mut positions: HashMap<&str, Vec<usize>> = HashMap::new();
    for (at, line) in new.iter().enumerate() {
        positions.entry(line).or_default().push(at);
    }
    if new.len() >= POPULAR_THRESHOLD {
        positions.retain(|_, at| at.len() <= new.len() / 100 + 1);
    }
    let mut blocks = Vec::new();
    // A stack of the ranges that remain to be compared.
    let mut parts = vec![((0, old.len()), (0, new.len()))];
    while let Some((a, b)) = parts.pop() {
        let (in_old, in_new, count) = longest(old, new, &positions, a, b);
        if count == 0 {
            continue;
        }
        blocks.push((in_old, in_new, count));
        if in_old + count < a.1 && in_new + count < b.1 {
            parts.push(((in_old + count, a.1), (in_new + count, b.1)));
        }
        if a.0 < in_old && b.0 < in_new {
            parts.push(((a.0, in_old), (b.0, in_new)));
        }
    }
    blocks.sort_unstable();
    hunks(old, new, &blocks)
}

/// The first longest matching block of two ranges.
fn longest(
    old: &[&str],
    new: &[&str],
    positions: &HashMap<&str, Vec<usize>>,
    a: (usize, usize),
    b: (usize, usize),
) -> Block {
    let (mut in_old, mut in_new, mut count) = (a.0, b.0, 0);
    // How long the run is that ends at a line of the new text.
    let mut runs: HashMap<usize, usize> = HashMap::new();
    for (at, line) in old.iter().enumerate().take(a.1).skip(a.0) {
        let mut next = HashMap::new();
        let found = positions.get(line).map_or(&[][..], Vec::as_slice);
        for &other in found.iter().filter(|other| (b.0..b.1).contains(*other)) {
            let run = 1 + other
                .checked_sub(1)
                .and_then(|before| runs.get(&before))
                .copied()
                .unwrap_or(0);
            next.insert(other, run);
            if run > count {
                (in_old, in_new, count) = (at + 1 - run, other + 1 - run, run);
            }
        }
        runs = next;
    }
    while in_old > a.0 && in_new > b.0 && old[in_old - 1] == new[in_new - 1] {
        (in_old, in_new, count) = (in_old - 1, in_new - 1, count + 1);
    }
    while in_old + count < a.1 && in_new + count < b.1 && old[in_old + count] == new[in_new + count]
    {
        count += 1;
    }
    (in_old, in_new, count)
}

fn hunks(old: &[&str], new: &[&str], blocks: &[Block]) -> String {
    // Each line with its diff marker and its position in both texts.
    let mut all: Vec<(char, &str, usize, usize)> = Vec::new();
    let (mut a, mut b) = (0, 0);
    for &(in_old, in_new, count) in blocks.iter().chain([&(old.len(), new.len(), 0)]) {
        while a < in_old {
            all.push(('-', old[a], a, b));
            a += 1;
        }
        while b < in_new {
            all.push(('+', new[b], a, b));
            b += 1;
        }
        for _ in 0..count {
            all.push((' ', old[a], a, b));
            (a, b) = (a + 1, b + 1);
        }
    }
    let changed: Vec<usize> = (0..all.len()).filter(|at| all[*at].0 != ' ').collect();
    let mut out = String::new();
    let mut rest = changed.as_slice();
    while let [first, ..] = rest {
        let far = rest
            .windows(2)
            .position(|pair| pair[1] - pair[0] - 1 > 2 * CONTEXT_LINES);
        let (hunk, later) = rest.split_at(far.map_or(rest.len(), |at| at + 1));
        let last = hunk.last().unwrap_or(first);
        let lines =
            &all[first.saturating_sub(CONTEXT_LINES)..(last + 1 + CONTEXT_LINES).min(all.len())];
        let range = |sign: char, start: usize| {
            let count = lines.iter().filter(|line| line.0 != sign).count();
            match count {
                0 => format!("{start},0"),
                1 => (start + 1).to_string(),
                _ => format!("{},{count}", start + 1),
            }
        };
        let (in_old, in_new) = (range('+', lines[0].2), range('-', lines[0].3));
        out.push_str(&format!("@@ -{in_old} +{in_new} @@\n"));
        for (sign, line, ..) in lines {
            out.push(*sign);
            out.push_str(line);
            out.push('\n');
        }
        rest = later;
    }
    out
}
