use super::*;

fn read(output: &str) -> Results {
    let mut results = Results::default();
    output.split_inclusive('\n').for_each(|it| results.read(it));
    results
}

fn lines(results: &Results) -> Vec<String> {
    results.tests.iter().map(Test::to_string).collect()
}

#[test]
fn an_announced_test_is_read_back() {
    for test in [
        Test::new(State::Passed, "[sig-apps] Job: works", ""),
        Test::new(State::Failed, "a\tname", "two\nlines"),
        Test::new(State::Skipped, "a name", ""),
    ] {
        assert_eq!(read(&test.to_string()).tests, [test].into());
    }
}

#[test]
fn output_between_a_name_and_its_result_hides_neither() {
    let output = "running 3 tests\r\ntest a ... SKIPPED: a\tno NFS\r\nok\r\n\
        test b ... seed 1\nFAILED\ntest c ... ignored, slow\n";
    let cut_short = read(output);
    assert_eq!(
        lines(&cut_short),
        [
            "FAILED: b\t",
            "SKIPPED: a\tno NFS",
            "SKIPPED: c\tignored, slow",
            "ok: a"
        ]
    );
    assert!(cut_short.has_started && !cut_short.explain_failure());
    assert!(read(&format!("{output}test result: FAILED. 1 passed")).explain_failure());
}

#[test]
fn a_test_under_nextest_counts_once_and_a_retry_hides_no_failure() {
    let results = read(
        "    Starting 2 tests across 1 binary
        PASS [   0.010s] (1/2) store wal::a
    running 1 test
    test wal::a ... ok
    SKIPPED: wal::a\tno XFS
  TRY 1 FAIL [   1.000s] (───) store wal::b
  TRY 2 PASS [   1.000s] (2/2) store wal::b",
    );
    assert_eq!(
        lines(&results),
        [
            "FAILED: store wal::b\t",
            "SKIPPED: wal::a\tno XFS",
            "ok: store wal::a",
            "ok: store wal::b"
        ]
    );
}

#[test]
fn a_failed_test_that_leaks_has_failed() {
    let results = read("Starting 1 test\n FAIL + LEAK [   1.000s] (1/1) store wal::a");
    assert_eq!(lines(&results), ["FAILED: store wal::a\t"]);
}

#[test]
fn builds_are_set_up() {
    assert!(!read("   Compiling store\nrunning the linker\nStarting nginx").has_started);
}
