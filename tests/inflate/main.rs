//! Inflates each list, map, string and count of every kind that a namespace's editor may write, and sends the objects
//! to a node with 1 GiB of memory. `cargo xtask test inflate` runs it, as root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stdout,
    reason = "measurements and failed cases are printed"
)]

mod api;
mod case;
mod cgroup;
mod clients;
mod crowd;
mod devices;
mod kinds;
mod node;
mod object;
mod run;
mod trial;

use harness::netns;

#[test]
fn no_inflated_object_takes_the_node() {
    if netns::is_isolated() {
        return run::run();
    }
    clients::build();
    assert!(netns::reexec_test().status().unwrap().success());
}

#[test]
fn twenty_clients_with_the_worst_inputs_stop_no_lease() {
    if netns::is_isolated() {
        return crowd::run();
    }
    clients::build();
    assert!(netns::reexec_test().status().unwrap().success());
}
