//! An operator on controller-runtime, whose envtest starts our binaries as it would start upstream's.

use std::os::unix::fs::symlink;
use std::process::Command;

use crate::go::RUN_TIMEOUT;

mod long {
    use super::*;

    #[test]
    fn envtest_runs_with_our_binaries() {
        let program = harness::build::go("tests/kube/envtest");
        let manual = include_str!("../../docs/applications/extending.md");
        let line = manual
            .lines()
            .find(|it| it.starts_with("pintle install"))
            .unwrap();
        let project = tempfile::tempdir().unwrap();
        symlink(
            harness::binary("pintle").unwrap(),
            project.path().join("pintle"),
        )
        .unwrap();
        // The operator stands in for `go test`.
        symlink(program, project.path().join("go")).unwrap();
        let mut run = Command::new("/bin/sh");
        run.args(["-c", line])
            .current_dir(project.path())
            .env("PATH", project.path());
        let printed = harness::succeed(&mut run, RUN_TIMEOUT);
        let passed: Vec<&str> = printed
            .lines()
            .filter(|line| line.starts_with("ok "))
            .collect();
        assert_eq!(
            passed,
            ["ok reconciled", "ok changed", "ok deleted", "ok stop"],
            "{printed}"
        );
    }
}
