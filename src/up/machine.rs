//! Host detection and preflight checks: the host name, the node IP, and the root, overlayfs and cgroup requirements.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::path::Path;

use anyhow::{Context, bail};

/// An address of the documentation's range (RFC 5737): nothing is sent there, only the route is looked up.
const ROUTE_PROBE: (Ipv4Addr, u16) = (Ipv4Addr::new(203, 0, 113, 1), 9);

/// The host name, in lower case.
pub(crate) fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .to_lowercase()
}

/// The address by which others reach this machine: that of its default route.
///
/// # Errors
/// There is no such route.
pub(crate) fn address() -> anyhow::Result<IpAddr> {
    let probe = || {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
        socket.connect(ROUTE_PROBE)?;
        socket.local_addr()
    };
    let found: std::io::Result<_> = probe();
    found
        .map(|address| address.ip())
        .context("failed to detect the node IP: this machine has no default route; pass --node-ip")
}

/// Checks that this machine can run pods.
///
/// # Errors
/// Describes the first unmet requirement.
pub(crate) fn check(embedded: bool) -> anyhow::Result<()> {
    if !rustix::process::geteuid().is_root() {
        bail!(
            "running pods requires root: run as root, or pass --no-node to run only the control plane"
        );
    }
    let kinds =
        std::fs::read_to_string("/proc/filesystems").context("failed to read /proc/filesystems")?;
    if embedded && !kinds.split_whitespace().any(|kind| kind == "overlay") {
        bail!("overlayfs is not available, and containers require it: run `modprobe overlay`");
    }
    let groups = Path::new("/sys/fs/cgroup");
    if !groups.join("memory").is_dir() && !groups.join("cgroup.controllers").is_file() {
        bail!("no cgroup file system at {}: mount one", groups.display());
    }
    Ok(())
}
