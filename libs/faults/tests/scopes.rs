//! Which panics end the process. Each case runs in a process of its own, since the hook is global.

use std::os::unix::process::ExitStatusExt as _;
use std::pin::pin;
use std::process::Command;
use std::sync::atomic::{AtomicU8, Ordering};

use faults::{Unit, blocking, catch, catch_async, fatal_async, restart};

const CHILD: &str = "PINTLE_TEST_PANIC_CHILD";
const SIGABRT: i32 = 6;

#[derive(Debug, PartialEq)]
enum Outcome {
    Survives,
    Aborts,
}

/// Runs the calling test again, with the hook, and compares how that process ends.
fn check(expected: &Outcome, case: impl Future<Output = ()>) {
    if std::env::var_os(CHILD).is_some() {
        faults::install_hook();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().build().expect("a runtime");
        return runtime.block_on(case);
    }
    let test = std::thread::current();
    let output = Command::new("sh")
        .args(["-c", r#"ulimit -c 0; exec "$0" --exact --nocapture "$1""#])
        .arg(std::env::current_exe().expect("the test's path"))
        .arg(test.name().expect("the thread has the test's name"))
        .env(CHILD, "1")
        .output()
        .expect("a child process");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let outcome = match output.status.signal() {
        Some(SIGABRT) if printed.contains("broken") => Some(Outcome::Aborts),
        None if printed.contains("1 passed") => Some(Outcome::Survives),
        _ => None,
    };
    assert_eq!(outcome.as_ref(), Some(expected), "{printed}");
}

async fn broken() {
    tokio::task::yield_now().await;
    panic!("broken");
}

#[test]
fn a_caught_panic_is_returned_and_counted() {
    check(&Outcome::Survives, async {
        let caught = catch_async(Unit::Request, "a", pin!(broken())).await;
        assert_eq!(caught.unwrap_err().to_string(), "panic: broken");
        assert_eq!(catch(Unit::Request, &"b", || 7).unwrap(), 7);
        let metrics = prometheus::TextEncoder::new().encode_to_string(&prometheus::gather());
        let count = "pintle_panics_total{unit=\"request\"} 1\n";
        assert!(metrics.unwrap().contains(count));
    });
}

#[test]
fn a_panic_on_a_blocking_thread_reaches_the_callers_scope() {
    check(&Outcome::Survives, async {
        let work = pin!(blocking(|| panic!("broken")));
        assert!(catch_async(Unit::PodSync, "a", work).await.is_err());
    });
}

#[test]
fn a_loop_is_restarted_until_it_returns() {
    check(&Outcome::Survives, async {
        let runs = AtomicU8::new(0);
        let run = || async { assert!(runs.fetch_add(1, Ordering::Relaxed) > 0) };
        restart("a", run).await;
        assert_eq!(runs.into_inner(), 2);
    });
}

#[test]
fn a_task_that_was_spawned_in_a_scope_aborts() {
    check(&Outcome::Aborts, async {
        let work = pin!(async { tokio::spawn(broken()).await });
        let _ = catch_async(Unit::Request, "a", work).await;
    });
}

#[test]
fn fatal_work_aborts_within_a_scope() {
    check(&Outcome::Aborts, async {
        let work = pin!(fatal_async(Box::pin(broken())));
        let _ = catch_async(Unit::Request, "a", work).await;
    });
}

#[test]
fn a_scope_ends_with_its_panic() {
    check(&Outcome::Aborts, async {
        let _ = catch(Unit::Request, &"a", || panic!("first"));
        broken().await;
    });
}
