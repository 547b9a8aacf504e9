//! `cargo xtask guest`: the node's tests in a qemu guest with systemd, cgroup v2 and AppArmor.
//!
//! ```text
//! /dev/vda  Debian, built once; writes are discarded     ttyS0  the kernel's console ─▶ console.log
//! /dev/vdb  the job: a script, and the files it needs    ttyS1  the job's output     ─▶ stdout
//!                                                        ttyS2  its exit status      ─▶ status
//! ```
//!
//! The guest has no network card, and shares no directory with this machine.

mod arm64;
mod hosts;
mod job;
mod quick_start;
mod system;

use std::fs;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};

use crate::partition::Partition;
use crate::process::{self, Process};
use crate::results::{self, Test};
use crate::{peers, say};
use job::{Job, Target};

/// Files that building and running the guest needs, and the Debian package each comes from.
const PACKAGES: [(&str, &str); 4] = [
    ("/usr/bin/qemu-system-x86_64", "qemu-system-x86"),
    ("/usr/bin/mmdebstrap", "mmdebstrap"),
    ("/sbin/mkfs.ext4", "e2fsprogs"),
    ("/usr/bin/strip", "binutils"),
];

/// Most of these only save time under emulation. AppArmor is enabled, but Debian's own profiles are not loaded.
/// /tmp stays on the disk, because tests create device nodes there and Debian mounts its tmpfs with `nodev`.
/// The kernel's check of its timer panics if a busy host withholds the CPU.
const KERNEL_ARGUMENTS: &str = "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off \
    no_timer_check init_on_alloc=0 systemd.unit=job.service systemd.default_timeout_start_sec=600 systemd.mask=apparmor.service \
    systemd.mask=tmp.mount systemd.mask=ldconfig.service systemd.mask=systemd-journal-catalog-update.service";

/// Without the features that are slow to emulate: copying memory byte by byte, and a fifth level of page tables.
const CPU: &str = "max,erms=off,fsrm=off,la57=off";

/// All CPUs take turns on one thread. With a thread each, a CPU can go on running a breakpoint that the kernel has
/// removed from its own code, as it does when the first cgroup gets a CPU quota. The kernel then panics with `Oops: int3`.
const EMULATION: &str = "tcg,thread=single";

/// The options of `cargo xtask guest`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run only the tests whose name contains one of these
    filters: Vec<String>,
    /// The test binaries to run
    #[arg(long, value_delimiter = ',', default_value = "cri,node")]
    test: Vec<Target>,
    /// Run only this part of the selected tests
    #[arg(long, value_name = "K/N", default_value = "1/1", conflicts_with_all = ["command", "quick_start"])]
    partition: Partition,
    /// Run this bash command instead of the tests
    #[arg(long, conflicts_with_all = ["filters", "test"])]
    command: Option<String>,
    /// Package this binary for x86-64 or arm64, and run README's quick start with it instead of the tests
    #[arg(long, value_name = "BINARY", conflicts_with_all = ["filters", "test", "command", "copy"])]
    quick_start: Option<PathBuf>,
    /// Run this binary as a service on other kinds of host instead of the tests
    #[arg(long, value_name = "BINARY", conflicts_with_all = ["filters", "test", "partition", "command", "quick_start", "copy"])]
    hosts: Option<PathBuf>,
    /// The hosts to boot
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "apparmor,selinux",
        requires = "hosts"
    )]
    host: Vec<hosts::Host>,
    /// Copy this file or directory to the same path in the guest; can be repeated
    #[arg(long, value_name = "PATH")]
    copy: Vec<PathBuf>,
    /// More Debian packages for the guest, which is rebuilt when they change; their services do not start by themselves
    #[arg(long, value_delimiter = ',')]
    packages: Vec<String>,
    /// Where the guest is kept [default: target/guest]
    #[arg(long, value_name = "DIR")]
    directory: Option<PathBuf>,
    /// Use KVM instead of software emulation
    #[arg(long)]
    kvm: bool,
    /// Number of the guest's CPUs
    #[arg(long, default_value = "2")]
    cpus: NonZeroU16,
    /// Minutes after which the guest is killed
    #[arg(long, value_name = "MINUTES", default_value_t = 180)]
    timeout: u32,
}

/// Builds the guest if necessary, and runs the job in it.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    ensure!(
        cfg!(target_arch = "x86_64"),
        "the guest needs an x86-64 host"
    );
    ensure!(peers::is_root()?, "building the guest needs root");
    peers::install(&PACKAGES)?;
    let directory = options.directory.clone();
    let directory = std::path::absolute(directory.unwrap_or(workspace.join("target/guest")))?;
    fs::create_dir_all(&directory)
        .with_context(|| format!("failed to create {}", directory.display()))?;
    let lock = fs::File::create(directory.join("lock"))?;
    lock.try_lock().with_context(|| {
        format!(
            "failed to lock {}: is another guest running?",
            directory.display()
        )
    })?;

    if let Some(binary) = &options.quick_start {
        quick_start::run(workspace, &directory, binary, options)?;
        return Test::of("the quick start", true).announce();
    }
    if let Some(binary) = &options.hosts {
        return hosts::run(workspace, &directory, binary, options);
    }
    let mut job = match &options.command {
        Some(command) => Job::command(command),
        None => Job::tests(
            workspace,
            &options.test,
            &options.filters,
            options.partition,
        )?,
    };
    for path in &options.copy {
        job.copy(path)?;
    }
    run_job(&directory, &job, &options.packages, options)
}

fn run_job(
    directory: &Path,
    job: &Job,
    packages: &[String],
    options: &Options,
) -> anyhow::Result<()> {
    system::build(directory, packages)?;
    process::catch_interrupts()?;
    let outcome = job
        .write(directory)
        .and_then(|()| boot(directory, job, options));
    // It is not there if writing it failed.
    let _ = fs::remove_file(directory.join(job::DISK));
    outcome
}

/// Boots the guest, which runs the job and powers off.
fn boot(directory: &Path, job: &Job, options: &Options) -> anyhow::Result<()> {
    let console = directory.join("console.log");
    say(&format!(
        "== booting the guest; its console is {}",
        console.display()
    ))?;
    run_to_end(&mut qemu(directory, job, options), options)?;
    match fs::read_to_string(directory.join("status"))?.trim() {
        "0" => Ok(()),
        "" => {
            // The next boot replaces the file.
            say(&String::from_utf8_lossy(&fs::read(&console)?))?;
            bail!("the guest stopped before the job ended; its console is above")
        }
        code => bail!("the job failed in the guest (exit status: {code})"),
    }
}

/// Runs qemu until its guest has powered off.
fn run_to_end(qemu: &mut Command, options: &Options) -> anyhow::Result<()> {
    process::catch_interrupts()?;
    results::announce_start()?;
    let mut guest = Process::start(qemu)?;
    let timeout = Duration::from_secs(u64::from(options.timeout) * 60);
    let status = process::wait_for("the guest", timeout, || guest.status())?;
    ensure!(status.success(), "qemu failed ({status})");
    Ok(())
}

fn qemu(directory: &Path, job: &Job, options: &Options) -> Command {
    let accelerator = if options.kvm { "kvm" } else { EMULATION };
    let drive = |file: &str| format!("file={file},format=raw,if=virtio,snapshot=on");
    let kernel_arguments = format!("{KERNEL_ARGUMENTS} {}", job.kernel_arguments);
    let mut qemu = Command::new("qemu-system-x86_64");
    qemu.args([
        "-nodefaults",
        "-no-reboot",
        "-display",
        "none",
        "-nic",
        "none",
    ])
    .args(["-accel", accelerator, "-cpu", CPU, "-m", "4096"])
    .args(["-smp", &options.cpus.to_string()])
    .args(["-kernel", system::KERNEL, "-initrd", system::INITRD])
    .args(["-append", &kernel_arguments])
    .args(["-drive", &drive(system::DISK), "-drive", &drive(job::DISK)])
    .args([
        "-serial",
        "file:console.log",
        "-serial",
        "stdio",
        "-serial",
        "file:status",
    ])
    // Relative names, because a comma in a path would end qemu's option.
    .current_dir(directory);
    qemu
}

/// Writes the disk image `disk` with the files of `tree`, and removes the tree. The image is a sparse file.
fn pack(tree: &Path, disk: &Path) -> anyhow::Result<()> {
    fs::File::create(disk).with_context(|| format!("failed to create {}", disk.display()))?;
    let mut mkfs = Command::new("/sbin/mkfs.ext4");
    mkfs.args(["-q", "-O", "^has_journal", "-d"]);
    crate::run_quietly(mkfs.arg(tree).arg(disk).arg("16G"))?;
    remove_tree(tree)
}

/// Removes a directory, if it exists.
fn remove_tree(tree: &Path) -> anyhow::Result<()> {
    if tree.exists() {
        fs::remove_dir_all(tree).with_context(|| format!("failed to remove {}", tree.display()))?;
    }
    Ok(())
}
