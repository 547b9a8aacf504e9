//! Pods leak no resources, whether they are deleted or their processes die while the server is down.

use harness::netns;

use crate::up::Up;

mod long {
    use super::*;

    #[test]
    fn pods_that_are_gone_leave_nothing() {
        if !netns::isolate().unwrap() {
            return;
        }
        let mut up = Up::start(&[]);
        up.run(include_str!("leaks.txt"));
        up.kill();
        // Killing a shim ends its pod's processes and network interfaces.
        netns::script("kill -9 $(pgrep -f '^/proc/self/exe pintle-shim')").unwrap();
        up.restart();
        up.run(include_str!("vanished.txt"));
    }
}
