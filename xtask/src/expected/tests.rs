use super::*;

const LIST: &str = "
- {suites: [a], outcome: failed, test: 'mount*scopes', reason: r}
- {suites: [a], outcome: skipped, message: no provider, reason: r}
- {suites: [a], outcome: omitted, test: '[Slow]*v1.2', reason: r}
- {suites: [b], outcome: skipped, test: disk, reason: r}";

#[test]
fn only_the_listed_outcome_of_a_listed_test_is_expected() {
    let expected = Expected::parse(LIST).unwrap().of("a");
    for (state, name, message, surprise) in [
        (State::Failed, "a mount in scopes", "", ""),
        (State::Failed, "scopes mount", "", "failure: scopes mount"),
        (
            State::Passed,
            "mount scopes",
            "",
            "unexpected pass: mount scopes",
        ),
        (
            State::Skipped,
            "mount scopes",
            "",
            "unexpected skip: mount scopes",
        ),
        (State::Skipped, "disk", "has no provider", ""),
        (
            State::Skipped,
            "disk",
            "full",
            "unexpected skip: disk: full",
        ),
        (
            State::Failed,
            "disk",
            "no provider",
            "failure: disk: no provider",
        ),
        (State::Passed, "disk", "", ""),
    ] {
        let test = Test::new(state, name, message);
        assert_eq!(expected.surprises([&test]).concat(), surprise);
    }
    assert_eq!(Vec::from_iter(expected.omitted()), [r"\[Slow\].*v1\.2"]);
}

#[test]
fn an_entry_needs_a_test_and_a_reason() {
    for (fields, error) in [
        (
            "outcome: skipped, test: '*', reason: r",
            "entry 1 names no test",
        ),
        (
            "outcome: failed, message: m, reason: r",
            "entry 1 names no test",
        ),
        (
            "outcome: failed, test: t, reason: ''",
            "entry 1 has no reason",
        ),
    ] {
        let parsed = Expected::parse(&format!("- {{suites: [a], {fields}}}"));
        assert_eq!(parsed.err().unwrap().to_string(), error);
    }
}
