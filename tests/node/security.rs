//! A default cluster's access control, and what it hides from pods and from other users of the host.

use harness::netns;

use crate::up::Up;

mod long {
    use super::*;

    #[test]
    fn anonymous_users_pods_and_nodes_are_confined() {
        if !netns::isolate().unwrap() {
            return;
        }
        let up = Up::start(&[]);
        up.run(include_str!("isolation.txt"));
        up.run(include_str!("security.txt"));
    }
}
