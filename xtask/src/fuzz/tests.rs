use super::*;

const PROGRESS: &str = "#2\tINITED cov: 10 ft: 11 corp: 1/1b exec/s: 0 rss: 30Mb\n\
    #90\tNEW    cov: 25 ft: 40 corp: 2/9b lim: 8 exec/s: 45 rss: 31Mb\n";

#[test]
fn a_finished_run_has_its_final_stats() {
    let log = format!("{PROGRESS}Done 120 runs in 3 second(s)\n");
    let expected = "120 executions in 3 s, 25 edges covered";
    assert_eq!(summary(&log).as_deref(), Some(expected));
}

#[test]
fn a_crashed_run_has_its_fault_and_no_stats() {
    let log = format!("{PROGRESS}thread panicked\n");
    assert_eq!(summary(&log), None);
    assert_eq!(after_progress(&log), "thread panicked\n");
    assert_eq!(after_progress("no such file\n"), "no such file\n");
}
