use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::*;

/// A new cgroup in the v2 hierarchy, which hosts with cgroup v1 also mount.
struct Cgroup(PathBuf);

impl Cgroup {
    fn new() -> Self {
        let mut mounts = crate::mount::table().unwrap().into_iter();
        let root = mounts.find(|mount| mount.fs_type == "cgroup2").unwrap();
        let path = root
            .point
            .join(format!("pintle-sys-{}", std::process::id()));
        fs::create_dir(&path).unwrap();
        Self(path)
    }

    fn allows(&self, script: &str) -> bool {
        let output = Command::new("sh")
            .args(["-ec", &format!("echo 0 >\"$0/cgroup.procs\"; {script}")])
            .arg(&self.0)
            .env("LC_ALL", "C")
            .output()
            .unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        let is_denied = errors.contains("Operation not permitted");
        assert_ne!(output.status.success(), is_denied, "{script}: {errors}");
        !is_denied
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.0);
    }
}

#[test]
fn the_kernel_allows_only_what_a_rule_matches() {
    let rule = |kind, major, minor, access| Rule {
        kind,
        major,
        minor,
        access,
    };
    let cgroup = Cgroup::new();
    assert!(cgroup.allows(": </dev/full"));
    let rules = [
        rule(Kind::Character, Some(1), Some(3), READ | WRITE),
        rule(Kind::Character, Some(1), Some(5), READ),
        rule(Kind::Block, Some(1), Some(7), READ),
        rule(Kind::Character, Some(2), Some(9), READ),
        rule(Kind::Block, None, None, MKNOD),
    ];
    attach(&cgroup.0, &rules).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let mknod = |kind: &str| format!("mknod '{}/{kind}' {kind} 1 3", directory.path().display());
    for (script, expected) in [
        (": <>/dev/null", true),
        (": </dev/zero", true),
        (": >/dev/zero", false),
        (": <>/dev/zero", false),
        (": </dev/full", false),
        (": </dev/urandom", false),
        (&mknod("b"), true),
        (&mknod("c"), false),
    ] {
        assert_eq!(cgroup.allows(script), expected, "{script}");
    }
}
