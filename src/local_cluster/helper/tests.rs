use super::last_error;

#[test]
fn the_last_error_keeps_its_advice() {
    let output = b"pintle up: an earlier one\nerror: invalid value\n  [possible values: dns]\n\n  tip: 'dns'\n\nUsage:\n  more\n";
    assert_eq!(
        last_error(output),
        "invalid value\n  [possible values: dns]\n  tip: 'dns'"
    );
}

#[test]
fn output_without_an_error_gives_its_last_line() {
    assert_eq!(last_error(b"one\ntwo\n\n"), "two");
    assert_eq!(last_error(b""), "it printed nothing");
}
