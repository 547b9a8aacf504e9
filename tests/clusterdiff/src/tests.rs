use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::json;

use crate::compare::differences;
use crate::facts::Normalizer;
use crate::pattern::{Facts, holds};
use crate::recording::{self, Recording};
use crate::scenario::{self, Scenario};

#[test]
fn the_recording_has_exactly_the_checks_of_the_scenarios() {
    let mut topics = BTreeMap::<_, BTreeMap<_, _>>::new();
    for it in scenario::load(&[]).unwrap() {
        topics
            .entry(it.topic.clone())
            .or_default()
            .insert(it.name.clone(), it.checks());
    }
    for (topic, expected) in topics {
        let recorded = recording::read(&topic).unwrap().into_iter();
        let recorded: BTreeMap<_, _> = recorded
            .map(|(name, checks)| (name, checks.len()))
            .collect();
        assert_eq!(recorded, expected, "{topic}");
    }
}

#[test]
fn a_recording_round_trips() {
    let first = facts(&[
        "Pod/a.phase=Running",
        "Pod/a.spec.x.y=",
        "files.log=a=b | c",
    ]);
    let checks = vec![
        first.clone(),
        first,
        facts(&["Pod/a.count=1"]),
        Facts::new(),
    ];
    let recording = Recording::from([("a".into(), checks.clone()), ("b".into(), checks)]);
    assert_eq!(
        recording::parse(&recording::format(&recording)),
        Some(recording)
    );
}

#[test]
fn patterns_match_whole_segments_and_values() {
    let facts = facts(&["Pod/ab.phase=Running"]);
    for condition in [
        "Pod/ab",
        "!Pod/a",
        "*.phase=R*n*g",
        "!*.phase=Run",
        "!*=Runn*ning",
    ] {
        assert!(holds(condition, &facts), "{condition}");
    }
}

#[test]
fn missing_extra_and_changed_facts_differ_unless_accepted() {
    let (recorded, seen) = (
        facts(&["a.x=1", "a.y=1", "b.x=1"]),
        facts(&["a.y=2", "a.z=2"]),
    );
    let expected = [
        r#"a.x: recorded "1", got nothing"#,
        r#"a.y: recorded "1", got "2""#,
        r#"a.z: recorded nothing, got "2""#,
    ];
    assert_eq!(
        differences(&recorded, &seen, &["b".into(), "a.y=3".into()]),
        expected
    );
}

#[test]
fn objects_with_generated_names_are_counted_by_their_facts() {
    let pods = [
        ("a-bcd24", "Running"),
        ("a-zzzzz", "Failed"),
        ("a-fgh56", "Running"),
    ];
    let pods = pods.map(|(name, phase)| {
        (
            ("Pod", name.to_owned()),
            Rc::new(json!({"status": {"phase": phase}})),
        )
    });
    let expected = [
        "Pod/a-xxxxx.count=1",
        "Pod/a-xxxxx.phase=Failed",
        "Pod/a-xxxxx#2.count=2",
        "Pod/a-xxxxx#2.phase=Running",
    ];
    assert_eq!(
        Normalizer::new(&Scenario::default()).all(&pods.into(), &[]),
        facts(&expected)
    );
}

#[test]
fn mistakes_in_a_scenario_are_errors() {
    for (step, expected) in [
        (json!({"sleep": 1}), "has no check"),
        (json!({"chek": []}), "unknown step chek"),
        (json!({"create": "Pot/a"}), "known kind"),
        (json!({"check": [], "sleep": 1}), "several steps"),
    ] {
        let error = Scenario::parse("topic", "name", json!({"steps": [step]}))
            .err()
            .unwrap();
        assert!(format!("{error:#}").contains(expected), "{error:#}");
    }
}

fn facts(lines: &[&str]) -> Facts {
    let pairs = lines.iter().filter_map(|it| it.split_once('='));
    pairs
        .map(|(path, value)| (path.into(), value.into()))
        .collect()
}
