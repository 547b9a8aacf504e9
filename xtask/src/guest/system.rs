//! The guest's operating system: a kernel, an initramfs and a root disk, made of Debian's packages.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;

use super::{pack, remove_tree};
use crate::run_visibly;

/// The names of the system's files in the guest's directory.
pub(super) const KERNEL: &str = "vmlinuz";
pub(super) const INITRD: &str = "initrd.img";
pub(super) const DISK: &str = "root.img";

pub(super) const SUITE: &str = "trixie";

/// The system itself, then what the tests run.
const PACKAGES: &str = "linux-image-cloud-amd64,initramfs-tools,zstd,systemd,systemd-sysv,systemd-resolved,dbus,udev,\
    kmod,apparmor,busybox-static,ca-certificates,containerd,containernetworking-plugins,curl,e2fsprogs,gcc,git,iproute2,\
    iptables,jq,libc6-dev,libcap2-bin,nfs-kernel-server,nftables,openssl,procps,runc,\
    runsc,slirp4netns,strace,sudo,uidmap,wget,xz-utils";

/// The guest boots into this unit instead of `multi-user.target`, so installed services stay stopped.
const JOB_SERVICE: &str = "\
[Unit]
Wants=basic.target dbus.service systemd-resolved.service
After=basic.target dbus.service systemd-resolved.service
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate

[Service]
ExecStart=/bin/bash /usr/local/lib/init.sh
Environment=HOME=/root TERM=dumb
KillMode=process
OOMPolicy=continue
TasksMax=infinity
";

/// Files that are written after the packages are installed.
const FILES: [(&str, &str); 4] = [
    ("etc/hostname", "guest\n"),
    ("etc/hosts", "127.0.0.1 localhost guest\n"),
    ("etc/systemd/system/job.service", JOB_SERVICE),
    ("usr/local/lib/init.sh", include_str!("init.sh")),
];

/// An initramfs with only the drivers of the root disk is built and loaded much faster.
const SMALL_INITRAMFS: &str = r#"--setup-hook=cd "$1" && mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d &&
    echo MODULES=list >etc/initramfs-tools/conf.d/guest &&
    printf '%s\n' virtio_pci virtio_blk ext4 >usr/share/initramfs-tools/modules.d/guest"#;

/// Builds the system in `directory`, unless it holds one of the same description.
pub(super) fn build(directory: &Path, extra_packages: &[String]) -> anyhow::Result<()> {
    let extra = extra_packages.iter().map(String::as_str);
    let packages = extra.fold(PACKAGES.to_owned(), |all, package| all + "," + package);
    let description = format!("{SUITE}\n{packages}\n{SMALL_INITRAMFS}\n{FILES:?}\n");
    let stamp = directory.join("stamp");
    if fs::read_to_string(&stamp).is_ok_and(|built| built == description) {
        return Ok(());
    }
    fs::write(&stamp, "").with_context(|| format!("failed to write {}", stamp.display()))?;
    let root = directory.join("root");
    remove_tree(&root)?;
    run_visibly(&mut bootstrap(&root, &packages))?;
    configure(&root).context("failed to configure the guest")?;
    // Debian keeps relative links to the newest kernel and its initramfs in the root directory.
    for name in [KERNEL, INITRD] {
        fs::copy(root.join(name), directory.join(name))
            .with_context(|| format!("failed to copy the guest's {name}"))?;
    }
    pack(&root, &directory.join(DISK))?;
    Ok(fs::write(&stamp, description)?)
}

/// Gives the files of a system that has SELinux's policy their labels. Under emulation that would take minutes.
pub(super) fn label(directory: &Path) -> anyhow::Result<()> {
    let script = format!(
        "mkdir -p root && mount -o loop {DISK} root && \
         chroot root setfiles -F -m /etc/selinux/default/contexts/files/file_contexts / && umount root"
    );
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", &script]);
    run_visibly(command.current_dir(directory))
}

fn bootstrap(root: &Path, packages: &str) -> Command {
    // With a mount namespace of its own, a killed mmdebstrap leaves no /dev or /sys below the directory.
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "mmdebstrap", "--mode=root", "--variant=apt"])
        .args(["--dpkgopt=force-unsafe-io", SMALL_INITRAMFS])
        .args(
            ["doc", "man", "locale"]
                .map(|name| format!("--dpkgopt=path-exclude=/usr/share/{name}/*")),
        )
        .arg(format!("--include={packages}"))
        .arg(SUITE)
        .arg(root);
    command
}

fn configure(root: &Path) -> std::io::Result<()> {
    for (path, content) in FILES {
        fs::write(root.join(path), content)?;
    }
    let resolv_conf = root.join("etc/resolv.conf");
    if resolv_conf.symlink_metadata().is_ok() {
        fs::remove_file(&resolv_conf)?;
    }
    symlink("../run/systemd/resolve/stub-resolv.conf", resolv_conf)
}
