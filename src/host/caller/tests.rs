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
