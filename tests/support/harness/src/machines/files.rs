//! System directories that belong to one machine.

use std::process::Command;

use super::Machine;
use crate::Process;

/// Writes to the system's directories go to the working directory. As under systemd, mounts propagate to containers.
const SEPARATE: &str = r#"
for path in etc opt var/lib var/log; do
    mkdir -p "system/$path" "system/$path.work"
    mount -t overlay -o "lowerdir=/$path,upperdir=system/$path,workdir=system/$path.work" none "/$path"
done
mount -t tmpfs -o mode=755 none /run
mount --make-rshared /
echo separated
exec sleep infinity
"#;

impl Machine {
    /// Gives the machine its own `/etc`, `/opt`, `/run`, `/var/lib` and `/var/log`, for pods that use them.
    /// Doing so again empties `/run` and drops all mounts, as a boot does.
    pub fn separate_files(&mut self) {
        self.mounts = None;
        let mut holder = Command::new("unshare");
        holder.args(["--mount", "sh", "-ec", SEPARATE]);
        let log = self.directory.join("mounts.log");
        let mut holder = Process::start(holder.current_dir(&self.directory), log);
        holder.wait_for_line(&["separated"]);
        self.mounts = Some(holder);
    }

    /// The arguments with which nsenter gets there.
    pub(super) fn mount_namespace(&self) -> Vec<String> {
        let pid = self.mounts.as_ref().and_then(Process::pid);
        let enter = |pid| [format!("--target={pid}"), "--mount".into(), "--wd".into()];
        pid.into_iter().flat_map(enter).collect()
    }
}
