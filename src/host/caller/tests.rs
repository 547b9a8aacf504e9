use super::*;

#[test]
fn a_root_shell_is_told_from_a_command() {
    for line in ["/usr/bin/su", "/bin/su - root", "/usr/bin/bash --login"] {
        assert!(opens_shell(line), "{line}");
    }
    for line in ["", "/usr/bin/pintle", "/bin/sh -c make", "/bin/bash up.sh"] {
        assert!(!opens_shell(line), "{line}");
    }
}

#[test]
fn a_value_may_hold_any_byte() {
    let environment = parse_environment(b"A=b=\xff\n\0EMPTY=\0stray\0");
    let values: Vec<&[u8]> = environment.values().map(|it| it.as_bytes()).collect();
    assert_eq!(values, [&b"b=\xff\n"[..], b""]);
}
