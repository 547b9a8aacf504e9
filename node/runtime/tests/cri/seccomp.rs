//! Tests that set-uid programs, file capabilities, and new and 32-bit calls work under the default seccomp profile.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use proto::cri::*;

use crate::node::{Node, secured};

/// Prints its effective user and capabilities, and the errors of `getxattrat` and of a call that does not exist.
const PROBE: &str = r#"
#include <errno.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>
int main(int count, char **arguments) {
    unsigned header[2] = {0x20080522, 0}, sets[6];
    syscall(SYS_capget, header, sets);
    if (count == 1) return printf("%d %x\n", geteuid(), sets[0]) < 0;
    syscall(464, -1, 0, 0, 0, 0, 0);
    int known = errno;
    syscall(600);
    return printf("%d %d\n", known, errno) < 0;
}"#;

/// Compiles a static program into the image's `/bin`.
pub(crate) fn compile(directory: &Path, name: &str, source: &str, flags: &[&str]) {
    let (bin, file) = (directory.join("files/bin"), directory.join("source"));
    fs::create_dir_all(&bin).unwrap();
    fs::write(&file, source).unwrap();
    let mut cc = Command::new("cc");
    cc.arg("-static").args(flags).arg(file);
    let output = cc.arg("-o").arg(bin.join(name)).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn filtered(script: &str, user: i64, no_new_privs: bool) -> ContainerConfig {
    let context = LinuxContainerSecurityContext {
        run_as_user: Some(Int64Value { value: user }),
        seccomp: Some(SecurityProfile::default()),
        no_new_privs,
        ..LinuxContainerSecurityContext::default()
    };
    secured(script, context)
}

#[tokio::test]
async fn the_default_profile_costs_no_privileges_and_grants_none() {
    let mut node = Node::start_with("", |directory| {
        compile(directory, "probe", PROBE, &["-xc"]);
        let bin = directory.join("files/bin");
        fs::copy(bin.join("probe"), bin.join("set-uid")).unwrap();
        fs::set_permissions(bin.join("set-uid"), fs::Permissions::from_mode(0o4755)).unwrap();
    })
    .await;
    // `cap_net_raw+ep`
    let capable = node.path("capable");
    fs::copy(node.path("files/bin/probe"), &capable).unwrap();
    let value = [0x0200_0001_u32, 0x2000, 0, 0, 0].map(u32::to_le_bytes);
    let flags = rustix::fs::XattrFlags::empty();
    rustix::fs::setxattr(&capable, "security.capability", &value.concat(), flags).unwrap();
    let pod = node.pod(node.pod_config("privileges")).await;
    let script = "probe; set-uid; /capable; true";
    for (user, no_new_privs, expected) in [
        (101, false, "101 0\n0 a80425fb\n101 2000\n"),
        (101, true, "101 0\n101 0\n101 0\n"),
        (0, false, "0 a80425fb\n0 a80425fb\n0 a80425fb\n"),
    ] {
        let mut config = filtered("exec sleep 1000", user, no_new_privs);
        config.mounts.push(Mount {
            host_path: capable.display().to_string(),
            container_path: "/capable".to_owned(),
            ..Mount::default()
        });
        let id = node.run(&pod, config.clone()).await;
        assert_eq!(node.exec(&id, script).await.1, expected, "exec as {user}");
        config.command[2] = script.to_owned();
        assert_eq!(node.output(&pod, config).await.1, expected, "as {user}");
    }
    let mut on_host = Command::new(node.path("files/bin/probe"));
    let on_host = on_host.arg("errors").output().unwrap().stdout;
    let (_, in_pod) = node.output(&pod, filtered("probe errors", 0, false)).await;
    assert_eq!(in_pod.as_bytes(), on_host);
    node.end().await;
}

#[cfg(target_arch = "x86_64")]
#[tokio::test]
async fn a_32_bit_program_runs_and_is_filtered() {
    // Exits with the error of `unshare(0)`.
    let source = ".globl _start\n_start: mov $310, %eax; xor %ebx, %ebx; int $0x80
        sub %eax, %ebx; mov $1, %eax; int $0x80\n";
    let flags = ["-m32", "-nostdlib", "-xassembler"];
    let mut node =
        Node::start_with("", |directory| compile(directory, "old", source, &flags)).await;
    let pod = node.pod(node.pod_config("old")).await;
    let (unconfined, _) = node.script(&pod, "old").await;
    let (confined, _) = node.output(&pod, filtered("old", 0, false)).await;
    // A kernel without 32-bit support fails both in the same way.
    let expected = if unconfined == 0 {
        libc::EPERM
    } else {
        unconfined
    };
    assert_eq!(confined, expected);
    node.end().await;
}
