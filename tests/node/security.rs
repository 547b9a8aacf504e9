//! Who is refused by a cluster as it comes, and what of it is hidden from pods and from other users of the machine.

use harness::netns;

use crate::up::Up;

#[test]
fn strangers_pods_and_nodes_get_no_further_than_they_should() {
    let test = "security::strangers_pods_and_nodes_get_no_further_than_they_should";
    if !netns::alone(test).unwrap() {
        return;
    }
    let up = Up::start(&[]);
    up.run(include_str!("isolation.txt"));
    up.run(include_str!("security.txt"));
}
