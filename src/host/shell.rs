//! Commands that messages offer for pasting into a shell.

use std::path::Path;

pub(crate) use osutil::shell::path;

/// The directories in sudo's `secure_path` on every distribution; RHEL's lacks `/usr/local/bin`.
const SUDO_PATH: [&str; 4] = ["/usr/bin", "/usr/sbin", "/bin", "/sbin"];

/// How to run this program with sudo, which does not search the user's `PATH`.
pub(crate) fn sudo_pintle() -> String {
    let is_found = |own: &Path| {
        let found = SUDO_PATH.map(|dir| Path::new(dir).join("pintle"));
        found.iter().any(|it| it == own)
    };
    match std::env::current_exe() {
        // After an upgrade on disk, the path is gone.
        Ok(own) if own.exists() && !is_found(&own) => format!("sudo {}", path(&own)),
        _ => "sudo pintle".to_owned(),
    }
}

/// Whether another user has started this process with sudo.
pub(crate) fn is_under_sudo() -> bool {
    rustix::process::geteuid().is_root() && std::env::var("SUDO_UID").is_ok_and(|uid| uid != "0")
}
