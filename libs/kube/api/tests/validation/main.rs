//! Validation against Kubernetes' own code. A Go program (`tests/interop/go/validation`) generates nearly valid objects
//! and prints their defaults, errors and warnings; Pintle has to find the same, in the same words and order.
//!
//! | variable | meaning |
//! |---|---|
//! | `PINTLE_VALIDATION_CASES` | the number of objects of each kind |
//! | `PINTLE_VALIDATION_SEED` | their seed |
//! | `PINTLE_VALIDATION_KINDS` | the kinds, separated by commas |
//! | `PINTLE_VALIDATION_SHOWN` | how many differing cases are printed |
//! | `PINTLE_VALIDATION_RECORD` | if set, rewrites `recorded.jsonl`, which the gate replays |

use std::collections::{BTreeMap, HashSet};

use self::compare::{Case, Finding};

mod compare;
mod program;

/// How many differing cases are printed by default.
const SHOWN: usize = 8;

#[test]
fn validation_matches_kubernetes() {
    let cases: Vec<Case> = program::cases(200);
    let mut groups: BTreeMap<String, (usize, String)> = BTreeMap::new();
    for case in &cases {
        let differences = case.differences();
        let lines = differences
            .iter()
            .map(|(how, one)| format!("  {how}: {}: {}\n", one.field, one.text));
        let lines: String = lines.collect();
        for (how, one) in &differences {
            let example = format!(
                "{} {:?}\n{lines}{}\n{}",
                case.kind, case.part, case.object, case.old
            );
            let group = format!("{} {how} {}", case.kind, pattern(one));
            let (count, shortest) = groups.entry(group).or_insert((0, example.clone()));
            *count += 1;
            if example.len() < shortest.len() {
                *shortest = example;
            }
        }
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let shown = std::env::var("PINTLE_VALIDATION_SHOWN");
    let shown = shown.map_or(SHOWN, |count| count.parse().expect("a whole number"));
    let summary: String = groups
        .iter()
        .map(|(group, (count, _))| format!("{count} {group}\n"))
        .collect();
    let examples: String = groups
        .iter()
        .take(shown)
        .map(|(_, (_, example))| format!("\n{example}\n"))
        .collect();
    assert!(
        groups.is_empty(),
        "differences in {} cases:\n{summary}{examples}",
        cases.len()
    );
    if std::env::var_os("PINTLE_VALIDATION_RECORD").is_some() {
        record(cases);
    }
}

#[test]
fn structs_are_shown_as_they_are() {
    let table = include_str!("../../src/validate/shown.txt");
    assert_eq!(
        program::types(),
        table,
        "`go run . types > libs/kube/api/src/validate/shown.txt` brings it up to date"
    );
}

/// Returns a finding without its indexes and values.
fn pattern(finding: &Finding) -> String {
    let detail = finding.text.rsplit(": ").next().unwrap_or_default();
    let text = format!("{}: {detail}", finding.field);
    text.chars()
        .filter(|c| !c.is_ascii_digit())
        .take(200)
        .collect()
}

/// Writes the shortest case for each message of a top-level field.
fn record(mut cases: Vec<Case>) {
    for case in cases
        .iter_mut()
        .filter(|case| !case.old.is_null() || !case.expected().is_empty())
    {
        (case.raw, case.given) = Default::default();
    }
    let comparable = cases.iter().filter(|case| case.old_invalid.is_empty());
    let mut lines = Vec::from_iter(comparable.map(|case| {
        (
            serde_json::to_string(case).expect("the recording can be written"),
            case,
        )
    }));
    lines.sort_by_key(|(line, _)| line.len());
    let mut seen = HashSet::new();
    let mut kept = String::new();
    for (line, case) in lines.iter().filter(|(line, _)| line.len() < 1400) {
        let keys = case.expected().into_iter().map(|one| {
            let top = one
                .field
                .split(['.', '['])
                .next()
                .unwrap_or_default()
                .to_owned();
            let detail = one.text.rsplit(": ").next().unwrap_or_default();
            let words = detail
                .split(' ')
                .take_while(|word| word.chars().all(char::is_alphabetic));
            let group = if top == "metadata" { "" } else { &case.group };
            (group, top, Vec::from_iter(words.take(6)).join(" "))
        });
        let valid = (case.kind.as_str(), case.part.clone(), String::new());
        let keys = Vec::from_iter(keys.chain(case.expected().is_empty().then_some(valid)));
        if keys.iter().any(|key| !seen.contains(key)) {
            seen.extend(keys);
            kept += &format!("{line}\n");
        }
    }
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/validation/recorded.jsonl"
    );
    std::fs::write(path, kept).expect("the recording can be written");
}
