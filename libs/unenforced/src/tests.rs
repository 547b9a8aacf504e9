use clap::Parser;
use serde::Deserialize;
use serde_json::json;

use super::*;

#[derive(Debug, Parser)]
struct Flags {
    /// The colour
    #[arg(long, default_value = "red")]
    pen_colour: String,
    #[arg(long, default_value = "")]
    size: String,
}

const FLAGS: [Rule; 1] = [no_effect("pen-colour", "it is black").unless("black")];

#[test]
fn a_flag_warns_if_it_is_given_and_asks_for_more() {
    let lines = |flag: &str| parse::<Flags>(["x", flag], &FLAGS).unwrap().1.lines;
    assert_eq!(
        lines("--pen-colour=red"),
        ["--pen-colour=red has no effect: it is black"]
    );
    for quiet in ["--pen-colour=black", "--pen-colour=", "--size=1"] {
        assert!(lines(quiet).is_empty(), "{quiet}");
    }
    let help = parse::<Flags>(["x", "--help"], &FLAGS)
        .unwrap_err()
        .to_string();
    assert!(
        help.contains("The colour. No effect: it is black"),
        "{help}"
    );
}

#[test]
fn every_field_that_is_not_read_warns_unless_it_is_unset() {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Config {
        #[serde(rename = "pens")]
        _pens: Vec<Config>,
    }
    let rules = [
        no_effect("paper.size", "it is A4").unless("A4"),
        no_effect("paper.weight ink drying", "it is fixed"),
    ];
    let config = json!({
        "kind": "Config",
        "drying": "0s",
        "ink": {"level": 1},
        "paper": {"size": "A4", "typo": {}, "weight": 80},
        "pens": [{}, {"nib": 1}],
    });
    let mut warnings = Warnings::default();
    warnings.add_fields::<Config>("desk.", &config, &rules);
    assert_eq!(
        warnings.lines(),
        [
            "config field desk.ink has no effect: it is fixed",
            "config field desk.paper.typo has no effect: it is unknown or not implemented",
            "config field desk.paper.weight has no effect: it is fixed",
            "config field desk.pens[1].nib has no effect: it is unknown or not implemented",
        ]
    );
}

#[test]
fn an_accepted_flag_takes_any_form_and_is_hidden() {
    let rules = [accepted("ink nib speed", "it is fixed").unless("false")];
    let line = "x --ink --speed -1 --size 2 --nib=false".split(' ');
    let (flags, warnings) = parse::<Flags>(line, &rules).unwrap();
    assert_eq!(flags.size, "2");
    let expected =
        ["--ink=true", "--speed=-1"].map(|it| format!("{it} has no effect: it is fixed"));
    assert_eq!(warnings.lines(), expected);
    let help = parse::<Flags>(["x", "--help"], &rules).unwrap_err();
    assert!(!help.to_string().contains("--ink"), "{help}");
    assert!(parse::<Flags>(["x", "--inks"], &rules).is_err());
}
