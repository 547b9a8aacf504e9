//! Validation against upstream: a program in Go (`tests/interop/go/validation`) makes objects that are nearly right and
//! says what upstream's API server finds wrong with them; the same has to be found here, in the same words.
//!
//! `PINTLE_VALIDATION_CASES` sets how many objects of each kind there are, `PINTLE_VALIDATION_SEED` their seed,
//! `PINTLE_VALIDATION_KINDS` which kinds (by comma), `PINTLE_VALIDATION_SHOWN` how many differences are shown.

use std::collections::BTreeMap;

use api::schema::{Gvk, builtin};
use api::validate::warning::warnings;
use api::validate::{Subject, create, update};
use serde::Deserialize;
use serde_json::Value;

mod program;

/// How many differences are shown before the test gives up.
const SHOWN: usize = 8;

#[derive(Deserialize)]
struct Case {
    group: String,
    kind: String,
    namespaced: bool,
    part: String,
    object: Value,
    #[serde(default)]
    old: Value,
    errors: Vec<Wrong>,
    warnings: Vec<String>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Wrong {
    reason: String,
    field: String,
    text: String,
}

impl Wrong {
    fn warning(text: String) -> Self {
        let (reason, field) = ("Warning".to_owned(), String::new());
        Self {
            reason,
            field,
            text,
        }
    }
}

#[test]
fn the_same_is_wrong() {
    let cases: Vec<Case> = program::cases(200);
    let (mut differences, mut counts) = (Vec::new(), BTreeMap::new());
    for case in &cases {
        let (ours, theirs) = (found(case), told(case));
        if ours == theirs {
            continue;
        }
        let missing = without(&theirs, &ours);
        let extra = without(&ours, &theirs);
        let missing = missing.into_iter().map(|it| ("missing", it));
        let extra = extra.into_iter().map(|it| ("too much", it));
        let all: Vec<_> = missing.chain(extra).collect();
        for (what, wrong) in &all {
            let digits = |c: char| if c.is_ascii_digit() { '0' } else { c };
            let field: String = wrong.field.chars().map(digits).collect();
            let text = wrong
                .text
                .rsplit_once(": ")
                .map_or(&*wrong.text, |(_, rest)| rest);
            *counts
                .entry(format!("{} {what} {field}: {text}", case.kind))
                .or_insert(0) += 1;
        }
        let all = all.iter().map(|(what, wrong)| {
            let Wrong {
                reason,
                field,
                text,
            } = wrong;
            format!("  {what}: {reason} {field}: {text}\n")
        });
        let all: String = all.collect();
        let (kind, part, object, old) = (&case.kind, &case.part, &case.object, &case.old);
        differences.push(format!("{kind} {part:?}\n{all}{object}\n{old}"));
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let counts: Vec<String> = counts
        .iter()
        .take(60)
        .map(|(what, count)| format!("{count} {what}"))
        .collect();
    differences.sort_by_key(String::len);
    let shown = std::env::var("PINTLE_VALIDATION_SHOWN");
    let shown = shown.map_or(SHOWN, |count| count.parse().expect("a whole number"));
    let shown: Vec<&str> = differences.iter().take(shown).map(String::as_str).collect();
    assert!(
        differences.is_empty(),
        "{} of {} cases differ:\n{}\n\n{}",
        differences.len(),
        cases.len(),
        counts.join("\n"),
        shown.join("\n\n")
    );
}

/// What is in the first, but not (or not as often) in the second.
fn without(all: &[Wrong], others: &[Wrong]) -> Vec<Wrong> {
    let mut others = others.to_vec();
    let is_new = |it: &&Wrong| {
        let found = others.iter().position(|other| other == *it);
        found.map(|at| others.swap_remove(at)).is_none()
    };
    all.iter().filter(is_new).cloned().collect()
}

/// Upstream goes through maps in whatever order, and so puts a StatefulSet's claims among the volumes.
fn sorted(mut all: Vec<Wrong>) -> Vec<Wrong> {
    for wrong in &mut all {
        if let Some((before, after)) = wrong.field.split_once("template.spec.volumes[") {
            let after = after.trim_start_matches(|c: char| c.is_ascii_digit());
            wrong.field = format!("{before}template.spec.volumes[{after}");
        }
    }
    all.sort();
    all
}

fn found(case: &Case) -> Vec<Wrong> {
    let of = Subject {
        group: &case.group,
        kind: &case.kind,
        namespaced: case.namespaced,
        part: &case.part,
    };
    let object = canonical(case, &case.object);
    let old = match &case.old {
        Value::Null => Value::Null,
        old => canonical(case, old),
    };
    let errors = if old.is_null() {
        create(of, &object)
    } else {
        update(of, &object, &old)
    };
    if errors.is_empty() {
        let warnings = warnings(of, &object, &old).into_iter();
        return sorted(warnings.map(Wrong::warning).collect());
    }
    let errors = errors.into_iter().map(|error| Wrong {
        reason: error.kind.reason().to_owned(),
        text: error.body(),
        field: error.path,
    });
    sorted(errors.collect())
}

/// What upstream says: what is wrong, or else what is odd.
fn told(case: &Case) -> Vec<Wrong> {
    let mut all = case.errors.clone();
    // Those about AppArmor come from what is made of a pod before it is looked at.
    let warnings = case.warnings.iter().filter(|text| {
        case.errors.is_empty()
            && (case.kind != "Pod" || !text.contains("use the \"appArmorProfile\" field"))
    });
    all.extend(warnings.cloned().map(Wrong::warning));
    sorted(all)
}

fn canonical(case: &Case, object: &Value) -> Value {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    let id = builtin()
        .kind(&Gvk::parse(version, &case.kind))
        .expect("the kind is known");
    let mut object = object.clone();
    api::wire::normalize(builtin(), id, &mut object).expect("upstream wrote it");
    object
}

#[test]
fn structs_are_shown_as_they_are() {
    let table = include_str!("../../src/validate/shown.txt");
    assert_eq!(
        program::types(),
        table,
        "`go run . types > libs/api/src/validate/shown.txt` brings it up to date"
    );
}
