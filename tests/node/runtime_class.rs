//! RuntimeClasses and `--default-runtime`, with runc and gVisor.

use harness::netns;

use crate::up::Up;

mod long {
    use super::*;

    #[test]
    fn a_runtime_class_selects_the_runtime() {
        if !netns::isolate().unwrap() {
            return;
        }
        // Debian 12's runsc cannot start its own network stack on a recent kernel.
        let up = Up::start(&[
            "--default-runtime=runc",
            "--runtime-handler=runsc=runsc --network=host",
        ]);
        up.run(include_str!("runtime_class.txt"));
        up.down().unwrap();
        let processes = netns::script("ps -e -o args").unwrap();
        for name in ["pintle-shim", "runsc", "sleep 100000"] {
            assert!(!processes.contains(name), "{processes}");
        }
    }
}
