use super::*;

fn report(printed: &str) -> String {
    let mut failures = Failures::default();
    printed.lines().for_each(|line| failures.read(line));
    failures.report
}

#[test]
fn only_the_words_of_failed_tests_are_kept() {
    let printed = "test a ... ok\n---- b stdout ----\n\n  left: 1\n   0: unwind\n      at ./b.rs:1\n\
                   test result: FAILED.\ntest c ... ok\n";
    assert_eq!(report(printed), "---- b stdout ----\n  left: 1\n");
}

#[test]
fn a_test_that_says_much_leaves_room_for_the_next() {
    let much = "word\n".repeat(1000);
    let report = report(&format!(
        "---- a stdout ----\n{much}---- b stdout ----\nlast"
    ));
    assert_eq!(report.lines().count(), LINES_MAX + 2);
    assert!(report.ends_with("last\n"));
}
