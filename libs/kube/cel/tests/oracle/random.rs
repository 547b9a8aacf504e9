//! Random expressions have the same errors, results and costs as in Kubernetes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::json;

use crate::generator::{Faults, expression};
use crate::{outcome, program};

const BATCH: u64 = 5_000;
/// How often Kubernetes evaluates an expression that differs, in case it depends on the order of a map.
const RUNS: u32 = 1_000;
const SERVER_STACK: usize = 16 << 20;
const SHOWN: usize = 40;

struct Case {
    expression: String,
    extended: bool,
    ours: String,
    theirs: Vec<String>,
}

#[test]
fn expressions_agree() {
    compare(Faults::Types, setting("PINTLE_CEL_CASES", 100_000));
}

#[test]
fn syntax_errors_agree() {
    compare(Faults::Syntax, setting("PINTLE_CEL_CASES", 100_000) / 10);
}

#[test]
fn limits_and_rare_syntax_agree() {
    let nestings = [
        ("(", "1", ")"),
        ("[", "", "]"),
        ("{1:", "1", "}"),
        ("dyn(", "1", ")"),
        ("1+(", "1", ")"),
        ("true==(", "true", ")"),
        ("", "1", "+1"),
        ("", "object", ".a"),
        ("", "object", "[0]"),
        ("", "''", ".trim()"),
        ("true?1:", "1", ""),
        ("!", "true", ""),
        ("", "true", "&&true"),
        ("", "[1]", ".map(x,x)"),
        ("[1].all(x,", "true", ")"),
        ("$", "", ""),
        ("[x,", "1", "]"),
        ("", "1", " 1 1"),
        ("", "1", "+*"),
    ];
    let nested = |(open, core, close): (&str, &str, &str)| {
        [124, 125, 126, 249, 250, 251, 252]
            .map(|depth| [&open.repeat(depth), core, &close.repeat(depth)].concat())
    };
    let mut expressions: Vec<String> = nestings.into_iter().flat_map(nested).collect();
    expressions
        .extend([99_998, 99_999].map(|length| format!("'{}'.size()", "é".repeat(length - 7))));
    expressions.extend(
        include_str!("rare.txt")
            .lines()
            .map(|line| line.replace('⏎', "\n")),
    );
    let requests: Vec<_> = expressions
        .iter()
        .map(|expression| json!({"expression": expression, "extended": true}))
        .collect();
    let mut report = String::new();
    for (expression, theirs) in expressions.iter().zip(program::ask(&requests)) {
        let thread = std::thread::Builder::new().stack_size(SERVER_STACK);
        let source = expression.clone();
        let ours = thread
            .spawn(move || outcome::outcome(&outcome::env(true), &source, &[]))
            .unwrap()
            .join()
            .unwrap();
        if !theirs.contains(&ours) {
            let headlines = |outcome: &str| {
                outcome
                    .lines()
                    .filter(|line| !line.starts_with(" | "))
                    .collect::<Vec<_>>()
                    .join("\n")
            };
            let (ours, theirs) = (headlines(&ours), headlines(&theirs[0]));
            writeln!(
                report,
                "\n{expression:.100} ({} bytes)\n    ours: {ours:.300}\n  theirs: {theirs:.300}",
                expression.len()
            )
            .unwrap();
        }
    }
    assert!(report.is_empty(), "{report}");
}

/// Checks the gate's sample against Kubernetes, or rewrites it if `PINTLE_CEL_RECORD` is set.
#[test]
fn the_recorded_sample_is_current() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/recorded/upstream.jsonl");
    let mut cases = run(0, 0..900, Faults::Types);
    cases.extend(
        run(0, 900..1_000, Faults::Syntax)
            .into_iter()
            .filter(|case| case.theirs[0].lines().count() == 3),
    );
    rerun(cases.iter_mut().collect(), 100);
    let mut sample = String::new();
    for case in cases
        .iter()
        .filter(|case| case.theirs.len() == 1 && !program::panicked(&case.theirs[0]))
    {
        let line = json!([case.expression, case.extended, case.theirs[0]]).to_string();
        if line.len() <= 400 {
            writeln!(sample, "{line}").expect("write to a string");
        }
    }
    if std::env::var_os("PINTLE_CEL_RECORD").is_some() {
        std::fs::write(path, &sample).expect("write the sample");
    }
    assert!(
        std::fs::read_to_string(path).expect("read the sample") == sample,
        "the sample is outdated"
    );
}

/// Compares so many expressions, not counting those on which cel-go panics.
fn compare(faults: Faults, wanted: u64) {
    let seed = setting("PINTLE_CEL_SEED", 1);
    let agrees = |case: &Case| {
        let is_same =
            |theirs: &String| *theirs == case.ours || comparable(theirs) == comparable(&case.ours);
        case.theirs.iter().any(is_same)
    };
    let (mut compared, mut next) = (0, 0);
    let mut counts = BTreeMap::<&str, u64>::new();
    let mut differences = Vec::new();
    while compared < wanted {
        let end = next + BATCH.min(wanted - compared);
        let mut cases = run(seed, next..end, faults);
        next = end;
        rerun(
            cases
                .iter_mut()
                .filter(|case| !agrees(case) && !program::panicked(&case.theirs[0]))
                .collect(),
            RUNS,
        );
        for case in cases {
            let panicked =
                !agrees(&case) && case.theirs.iter().any(|theirs| program::panicked(theirs));
            *counts
                .entry(if panicked {
                    "cel-go panics (not compared)"
                } else {
                    class(&case.ours)
                })
                .or_default() += 1;
            compared += u64::from(!panicked);
            if !panicked && !agrees(&case) {
                differences.push(case);
            }
        }
    }
    let mut report = format!(
        "seed {seed}: {} of {compared} differ; {counts:?}\n",
        differences.len()
    );
    differences.sort_by_key(|case| case.expression.len());
    for Case {
        expression,
        ours,
        theirs,
        ..
    } in differences.iter().take(SHOWN)
    {
        writeln!(
            report,
            "\n{expression}\n    ours: {}\n  theirs: {}",
            ours, theirs[0]
        )
        .expect("write to a string");
    }
    std::io::stdout()
        .write_all(report.as_bytes())
        .expect("write the report");
    assert!(differences.is_empty());
}

/// An outcome without the details of error messages that docs/reference/differences.md lists as different.
fn comparable(outcome: &str) -> String {
    static DETAILS: LazyLock<Regex> = LazyLock::new(|| {
        let details = [
            r"(invalid qualifier type: )\*\S+",
            r"(unexpected type ).* for JSONPatchType",
            r"(from non-optional value ).*",
            r"(error: value ).* is not optional",
            r"(no such overload: optional_type)\S*\.",
            r"(_var)[0-9]+",
        ];
        Regex::new(&details.join("|")).expect("the patterns are valid")
    });
    if outcome.contains("Syntax error") {
        let lines = outcome.lines();
        return lines.filter(|line| line.contains("Syntax error")).collect();
    }
    DETAILS.replace_all(outcome, "$1$2$3$4$5$6").into_owned()
}

fn run(seed: u64, indexes: std::ops::Range<u64>, faults: Faults) -> Vec<Case> {
    let envs = [outcome::env(false), outcome::env(true)];
    let case = |index: u64| {
        let (expression, extended) = (expression(seed, index, faults), !index.is_multiple_of(8));
        let ours = outcome::outcome(&envs[usize::from(extended)], &expression, &[]);
        Case {
            expression,
            extended,
            ours,
            theirs: Vec::new(),
        }
    };
    let mut cases: Vec<Case> = indexes.map(case).collect();
    rerun(cases.iter_mut().collect(), 1);
    cases
}

fn rerun(cases: Vec<&mut Case>, runs: u32) {
    let request = |case: &&mut Case| json!({"expression": case.expression, "extended": case.extended, "runs": runs});
    let responses = program::ask(&cases.iter().map(request).collect::<Vec<_>>());
    for (case, theirs) in cases.into_iter().zip(responses) {
        case.theirs = theirs;
    }
}

fn class(outcome: &str) -> &'static str {
    match outcome {
        _ if outcome.contains("Syntax error") => "syntax errors",
        _ if outcome.starts_with("ERROR") || outcome.starts_with("instantiation") => {
            "other compile errors"
        }
        _ if outcome.contains(": error: ") => "evaluation errors",
        _ => "values",
    }
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect("a whole number"))
}
