//! An arm64 guest with 16 KiB pages, for the quick start. Debian's packages are only unpacked, since their scripts cannot
//! run on this machine. So it has no systemd, and runs from its initramfs.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use super::system::SUITE;
use super::{Options, remove_tree, run_to_end};
use crate::{peers, run_quietly, run_visibly};

/// Files that building and running the guest needs, and the Debian package each comes from.
const TOOLS: [(&str, &str); 3] = [
    ("/usr/bin/qemu-system-aarch64", "qemu-system-arm"),
    ("/usr/bin/cpio", "cpio"),
    ("/sbin/depmod", "kmod"),
];
const PACKAGES: &str = "linux-image-arm64-16k,base-files,bash,busybox-static,coreutils,dash,diffutils,dpkg,grep,\
    iproute2,kmod,kubectl,libc-bin,libgcc-s1,mount,sed,tar";
/// Run in the unpacked system: takes the kernel out, and keeps only the modules that need no hardware.
const TRIM: &str = "mv boot/vmlinuz-* ../vmlinuz
    rm -r boot usr/lib/linux-image-* usr/share/doc usr/share/locale usr/share/man var/cache var/lib/apt
    for modules in usr/lib/modules/*; do
      find $modules/kernel/drivers $modules/kernel/sound -type f ! -name 'veth.*' ! -name 'vxlan.*' -delete
      depmod --basedir . ${modules##*/}
    done
    touch var/lib/dpkg/status";
const PASSED: &str = "== the quick start has passed";

/// Boots the guest with the files of `job` in `/job`.
pub(super) fn run(directory: &Path, job: &Path, options: &Options) -> anyhow::Result<()> {
    peers::install(&TOOLS)?;
    let directory = directory.join("arm64");
    let root = directory.join("root");
    build(&directory, &root)?;
    remove_tree(&root.join("job"))?;
    fs::rename(job, root.join("job"))?;
    let init = root.join("init");
    fs::write(&init, include_str!("arm64-init.sh"))?;
    fs::set_permissions(&init, fs::Permissions::from_mode(0o755))?;
    shell(&root, "find . | cpio --quiet -o -H newc >../initrd.img")?;

    let mut qemu = Command::new("qemu-system-aarch64");
    qemu.args(["-nodefaults", "-no-reboot", "-display", "none"])
        .args(["-nic", "none", "-machine", "virt", "-m", "4096"])
        .args(["-cpu", "neoverse-n1", "-smp", &options.cpus.to_string()])
        .args(["-kernel", "vmlinuz", "-initrd", "initrd.img", "-append"])
        .arg("console=ttyAMA0 quiet panic=-1 mitigations=off init_on_alloc=0")
        .args(["-chardev", "stdio,id=console,logfile=console.log"])
        .args(["-serial", "chardev:console"]);
    run_to_end(qemu.current_dir(&directory), options)?;
    let console = fs::read(directory.join("console.log"))?;
    ensure!(
        String::from_utf8_lossy(&console).contains(PASSED),
        "the quick start failed in the guest"
    );
    Ok(())
}

/// Unpacks the system into `root`, unless it holds one of the same description.
fn build(directory: &Path, root: &Path) -> anyhow::Result<()> {
    let (stamp, description) = (directory.join("stamp"), [SUITE, PACKAGES, TRIM].join("\n"));
    if fs::read_to_string(&stamp).is_ok_and(|built| built == description) {
        return Ok(());
    }
    remove_tree(directory)?;
    fs::create_dir_all(directory)?;
    let mut unpack = Command::new("mmdebstrap");
    unpack.args(["--mode=root", "--variant=extract", "--architectures=arm64"]);
    unpack.args(["--skip=check/qemu", "--include", PACKAGES, SUITE]);
    run_visibly(unpack.arg(root))?;
    shell(root, TRIM).context("failed to configure the guest")?;
    Ok(fs::write(stamp, description)?)
}

fn shell(directory: &Path, script: &str) -> anyhow::Result<()> {
    let mut shell = Command::new("sh");
    run_quietly(shell.args(["-ec", script]).current_dir(directory)).map(drop)
}
