//! The settings that keep memory use low are part of the binary, however it was built.

use std::process::Command;

use harness::DEADLINE;

#[test]
fn jemalloc_has_our_options() {
    let mut pintle = Command::new(harness::binary("pintle").unwrap());
    // jemalloc then prints each option that it applies.
    pintle
        .arg("--version")
        .env("_RJEM_MALLOC_CONF", "confirm_conf:true");
    let output = harness::output(&mut pintle, DEADLINE).unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    for option in [
        "percpu_arena:percpu",
        "dirty_decay_ms:1000",
        "muzzy_decay_ms:0",
        "cache_oblivious:false",
    ] {
        let line = format!("Set conf value: {option}");
        assert!(printed.contains(&line), "{printed}");
    }
}

#[test]
fn a_process_on_one_cpu_prints_no_warning() {
    let allowed = rustix::thread::sched_getaffinity(None).unwrap();
    let cpu = (0..rustix::thread::CpuSet::MAX_CPU).rfind(|cpu| allowed.is_set(*cpu));
    let mut taskset = Command::new("taskset");
    taskset.args(["--cpu-list", &cpu.unwrap().to_string()]);
    taskset.arg(harness::binary("pintle").unwrap());
    let output = harness::output(taskset.arg("--version"), DEADLINE).unwrap();
    assert!(output.status.success());
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}
