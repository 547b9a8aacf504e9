//! Debian's packages that tests need. No package is ever removed, and the gate's start no service.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

use crate::{needs, run_quietly, run_visibly};

/// Tools that the gate installs: a file, and the package that has it.
const TOOLS: [(&str, &str); 30] = [
    ("/etc/ssl/certs/ca-certificates.crt", "ca-certificates"),
    ("/usr/bin/age", "age"),
    ("/usr/bin/curl", "curl"),
    ("/usr/bin/dig", "bind9-dnsutils"),
    ("/usr/bin/faketime", "faketime"),
    ("/usr/bin/git", "git"),
    ("/usr/bin/jq", "jq"),
    ("/usr/bin/make", "make"),
    ("/usr/bin/mmdebstrap", "mmdebstrap"),
    ("/usr/bin/newuidmap", "uidmap"),
    ("/usr/bin/openssl", "openssl"),
    ("/usr/bin/pgrep", "procps"),
    ("/usr/bin/protoc", "protobuf-compiler"),
    ("/usr/bin/readelf", "binutils"),
    ("/usr/bin/restic", "restic"),
    ("/usr/bin/shellcheck", "shellcheck"),
    ("/usr/bin/slirp4netns", "slirp4netns"),
    ("/usr/bin/strace", "strace"),
    ("/usr/bin/sudo", "sudo"),
    ("/usr/bin/unzip", "unzip"),
    ("/usr/bin/wireguard-go", "wireguard-go"),
    ("/usr/bin/xz", "xz-utils"),
    ("/usr/include/google/protobuf", "libprotobuf-dev"),
    ("/usr/lib/cni/bridge", "containernetworking-plugins"),
    ("/usr/sbin/dnsmasq", "dnsmasq-base"),
    ("/usr/sbin/ip", "iproute2"),
    ("/usr/sbin/iptables", "iptables"),
    ("/usr/sbin/mkfs.ext4", "e2fsprogs"),
    ("/usr/sbin/mkfs.xfs", "xfsprogs"),
    ("/usr/sbin/nft", "nftables"),
];

/// Packages that are only unpacked, with their programs. Installed, they would start services, or displace Docker's
/// runtime and the busybox of the initramfs.
const UNPACKED: [(&str, &[&str]); 7] = [
    ("busybox-static", &["busybox"]),
    (
        "containerd",
        &["containerd", "containerd-shim-runc-v2", "ctr"],
    ),
    ("etcd-client", &["etcdctl"]),
    ("etcd-server", &["etcd"]),
    ("nginx", &["nginx"]),
    ("runc", &["runc"]),
    ("runsc", &["runsc"]),
];

/// Where the unpacked programs are.
pub(crate) fn programs_dir(workspace: &Path) -> PathBuf {
    workspace.join("target/peers/bin/debian")
}

/// The packages that [`provide`] would install.
pub(crate) fn to_install() -> Vec<&'static str> {
    let has_venv = run_quietly(Command::new("python3").args(["-c", "import ensurepip"])).is_ok();
    let mut packages = missing(&TOOLS);
    packages.extend((!has_venv).then_some("python3-venv"));
    packages
}

/// The packages that it would unpack.
pub(crate) fn to_unpack(workspace: &Path) -> Vec<&'static str> {
    let directory = programs_dir(workspace);
    let lacking = UNPACKED
        .iter()
        .filter(|(_, programs)| programs.iter().any(|it| !directory.join(it).is_file()));
    lacking.map(|(package, _)| *package).collect()
}

/// Gets what the gate lacks.
pub(crate) fn provide(workspace: &Path) -> anyhow::Result<()> {
    let (tools, servers) = (to_install(), to_unpack(workspace));
    if tools.is_empty() && servers.is_empty() {
        return Ok(());
    }
    update(&[&tools[..], &servers].concat())?;
    apt_install(&tools)?;
    if tools.contains(&"procps") {
        // It enables a boot script that sets sysctls.
        run_visibly(Command::new("update-rc.d").args(["-f", "procps", "remove"]))?;
    }
    let wanted = UNPACKED
        .iter()
        .filter(|(package, _)| servers.contains(package));
    for (package, programs) in wanted {
        unpack(package, programs, &programs_dir(workspace))
            .with_context(|| format!("failed to unpack {package}"))?;
    }
    Ok(())
}

/// Takes files with the package that each comes from, and installs the packages whose files are missing.
pub(crate) fn install(packages: &[(&str, &str)]) -> anyhow::Result<()> {
    let missing = missing(packages);
    if missing.is_empty() {
        return Ok(());
    }
    update(&missing)?;
    apt_install(&missing)
}

fn missing<'a>(packages: &[(&str, &'a str)]) -> Vec<&'a str> {
    let lacking = packages
        .iter()
        .filter(|(file, _)| !Path::new(file).exists());
    lacking.map(|(_, package)| *package).collect()
}

/// The lists may be older than the packages on the mirror.
fn update(wanted: &[&str]) -> anyhow::Result<()> {
    needs::require(
        &format!("getting Debian's {}", wanted.join(", ")),
        &["root", "apt-get"],
    )?;
    run_visibly(Command::new("apt-get").arg("update"))
}

fn apt_install(packages: &[&str]) -> anyhow::Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let mut apt = Command::new("apt-get");
    // Some packages recommend much that tests do not need: wireguard-tools would bring a kernel.
    apt.args(["install", "--yes", "--no-remove", "--no-install-recommends"]);
    run_visibly(apt.args(packages).env("DEBIAN_FRONTEND", "noninteractive"))
}

fn unpack(package: &str, programs: &[&str], directory: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(directory)?;
    let scratch = tempfile::tempdir_in(directory)?;
    let script = r#"apt-get download "$0" && dpkg-deb --extract ./*.deb ."#;
    run_quietly(
        Command::new("sh")
            .args(["-c", script, package])
            .current_dir(&scratch),
    )?;
    for program in programs {
        let mut candidates = ["bin", "usr/bin", "usr/sbin"]
            .into_iter()
            .map(|it| scratch.path().join(it).join(program));
        let file = candidates.find(|it| it.is_file() && !it.is_symlink());
        fs::rename(
            file.with_context(|| format!("it has no {program}"))?,
            directory.join(program),
        )?;
    }
    Ok(())
}
