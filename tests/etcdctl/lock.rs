//! Our client and the real one compete for the same lock, and in the same election.

use harness::{DEADLINE, eventually, wait_until};

use crate::script::{Case, read};
use crate::side::{Live, Side};

/// A command line for the server of `side`.
fn at(side: &Side, line: &str) -> Case {
    read(&format!("! --endpoints={} {line}", side.server.endpoint())).remove(0)
}

fn has_printed(live: &Live, text: &str) -> bool {
    String::from_utf8_lossy(&live.seen.bytes()).contains(text)
}

#[test]
fn locks_pass_between_both_clients() {
    let (mut ours, real) = (Side::ours(), Side::real());
    let waiters = at(&real, "get lock/ --prefix --keys-only --write-out=json");
    let count = "\"count\":2";
    let first = real.spawn(&at(&real, "lock lock"));
    wait_until(|| has_printed(&first, "lock/"));
    let second = ours.spawn(&at(&real, "lock lock -- sh -c 'echo second'"));
    let queued = eventually(DEADLINE, || {
        String::from_utf8_lossy(&ours.run(&waiters).stdout).contains(count)
    });
    assert!(queued && !has_printed(&second, "second"));
    first.interrupt();
    wait_until(|| has_printed(&second, "second"));

    let (held, go) = (ours.path("held"), ours.path("go"));
    let hold =
        format!("lock lock -- sh -c 'touch {held}; while [ ! -e {go} ]; do sleep 0.05; done'");
    let _third = ours.spawn(&at(&real, &hold));
    // Until then, the only key may still be the second's.
    wait_until(|| std::fs::exists(&held).unwrap());
    let holds = eventually(DEADLINE, || {
        String::from_utf8_lossy(&ours.run(&waiters).stdout).contains("\"count\":1")
    });
    assert!(holds);
    let fourth = real.spawn(&at(&real, "lock lock"));
    let queued = eventually(DEADLINE, || {
        String::from_utf8_lossy(&ours.run(&waiters).stdout).contains(count)
    });
    assert!(queued && !has_printed(&fourth, "lock/"));
    std::fs::write(&go, "").unwrap();
    wait_until(|| has_printed(&fourth, "lock/"));
}

#[test]
fn our_observer_sees_leaders_of_both_clients() {
    let (ours, real) = (Side::ours(), Side::real());
    let observer = ours.spawn(&at(&real, "elect race -l"));
    let first = real.spawn(&at(&real, "elect race alpha"));
    wait_until(|| has_printed(&first, "alpha"));
    wait_until(|| has_printed(&observer, "alpha"));
    let second = ours.spawn(&at(&real, "elect race beta"));
    first.interrupt();
    wait_until(|| has_printed(&second, "beta"));
    wait_until(|| has_printed(&observer, "beta"));
}
