//! Everyday tasks, run in sequence on one cluster.

use harness::{Registry, netns};

use crate::up::Up;

/// The kubectl versions that run the streaming script, if installed: the oldest still supported anywhere, the last that
/// defaults to SPDY, and that of the served API.
const KUBECTLS: [&str; 3] = ["kubectl.1.29", "kubectl.1.32", "kubectl"];

mod long {
    use super::*;

    #[test]
    fn images_scheduling_and_streams() {
        if !netns::isolate().unwrap() {
            return;
        }
        let up = Up::start(&[]);
        let registry = Registry::start(up.dir()).unwrap();
        let (address, files) = (registry.address(), registry.files().to_str().unwrap());
        let more = [("REGISTRY", address.as_str()), ("FILES", files)];
        up.run_with(include_str!("images.txt"), &more, "");
        up.run(include_str!("pending.txt"));

        let machines = std::env::var("PATH").unwrap();
        for kubectl in harness::peers::kubectls().unwrap() {
            let name = kubectl.file_name().unwrap().to_str().unwrap();
            if !KUBECTLS.contains(&name) {
                continue;
            }
            // The script's `kubectl` is this one.
            let dir = up.dir().join(format!("bin-{name}"));
            std::fs::create_dir(&dir).unwrap();
            std::os::unix::fs::symlink(&kubectl, dir.join("kubectl")).unwrap();
            let path = format!("{}:{machines}", dir.display());
            let version = name.strip_prefix("kubectl.").unwrap_or_default();
            up.run_with(include_str!("streams.txt"), &[("PATH", &path)], version);
        }
    }
}
