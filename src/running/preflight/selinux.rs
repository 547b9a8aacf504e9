//! The check of a node on which SELinux is enforcing. Pintle sets no labels, so pods run in its own domain.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::Check;

pub(super) const NAME: &str = "selinux";

/// The domains that Fedora's and Debian's policies do not restrict: of root's shell, of services without a policy, and of
/// container runtimes and their privileged containers.
const UNCONFINED: [&str; 5] = [
    "unconfined_t",
    "unconfined_service_t",
    "initrc_t",
    "container_runtime_t",
    "spc_t",
];

/// `None` unless SELinux is enforcing.
pub(super) fn check() -> Option<Check> {
    let is_enforcing = match fs::read("/sys/fs/selinux/enforce") {
        Ok(mode) => mode.starts_with(b"1"),
        // Only SELinux itself denies that.
        Err(error) => error.kind() == io::ErrorKind::PermissionDenied,
    };
    if !is_enforcing {
        return None;
    }
    let process = fs::read_to_string("/proc/self/attr/current").unwrap_or_default();
    let program = std::env::current_exe().unwrap_or_default();
    let mut message = describe(&process, &program, &label_of(&program));
    for runtime in ["runc", "crun"].into_iter().filter_map(confined_runtime) {
        message += &format!(
            "; the policy keeps {} from Pintle's files, so pods of its RuntimeClass do not start: copy it to \
             /usr/local/sbin, where it gets the type bin_t",
            runtime.display()
        );
    }
    Some(Check::warning(NAME, message))
}

/// `process` and `label` are the contexts of this process and of its `program`.
fn describe(process: &str, program: &Path, label: &str) -> String {
    let domain = type_of(process).unwrap_or("unknown");
    let mut message = if UNCONFINED.contains(&domain) {
        "SELinux is enforcing, but does not confine pods, which get no labels of their own: isolate untrusted ones \
         with hostUsers: false; it may keep mkfs from volumes of the type image: use the type quota or directory"
            .to_owned()
    } else {
        format!(
            "SELinux is enforcing, and may deny Pintle and its pods what they need in the domain {domain}: run it \
             with `pintle service install`, or as an unconfined user; `journalctl --grep avc:` lists denials"
        )
    };
    let is_program = |name: &str| ["bin_t", "usr_t"].contains(&name) || name.ends_with("_exec_t");
    if let Some(name) = type_of(label).filter(|it| !is_program(it)) {
        message += &format!(
            "; {} has the type {name}, and a service needs bin_t: put it in /usr/local/bin, and run `restorecon` on it",
            program.display()
        );
    }
    message
}

/// The OCI runtime of this name on the `PATH`, if Debian's policy runs it in a confined domain.
fn confined_runtime(name: &str) -> Option<PathBuf> {
    let program = which::which(name).ok()?;
    (type_of(&label_of(&program)) == Some("container_engine_exec_t")).then_some(program)
}

/// Empty if it cannot be read.
fn label_of(file: &Path) -> String {
    let mut label = [0; 256];
    let length = rustix::fs::getxattr(file, "security.selinux", &mut label[..]).unwrap_or(0);
    String::from_utf8_lossy(&label[..length]).into_owned()
}

/// The type in a context `user:role:type[:level]`.
fn type_of(context: &str) -> Option<&str> {
    context.trim_end_matches(['\0', '\n']).split(':').nth(2)
}
