use super::*;

fn report(printed: &str) -> String {
    let mut failures = Failures::default();
    printed.lines().for_each(|line| failures.read(line));
    failures.report
}

#[test]
fn only_the_output_of_failed_tests_is_kept() {
    let printed = "test a ... ok\n---- b stdout ----\n\n  left: 1\n   0: unwind\n      at ./b.rs:1\n\
                   test result: FAILED.\ntest c ... ok\n";
    assert_eq!(report(printed), "---- b stdout ----\n  left: 1\n");
}

#[test]
fn long_output_does_not_displace_the_next_test() {
    let much = "word\n".repeat(1000);
    let report = report(&format!(
        "---- a stdout ----\n{much}---- b stdout ----\nlast"
    ));
    assert_eq!(report.lines().count(), LINES_MAX + 2);
    assert!(report.ends_with("last\n"));
}
