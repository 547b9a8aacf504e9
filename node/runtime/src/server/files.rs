//! Writes a pod's `/etc/hosts`, `/etc/hostname` and `/etc/resolv.conf`, which its containers share.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use proto::cri::DnsConfig;

use crate::mode;

/// Writes them. Hosts are the machine's; a kubelet mounts its own over them where the pod has its own network.
pub(super) fn write(directory: &Path, hostname: &str, dns: Option<&DnsConfig>) -> io::Result<()> {
    mode::write(&directory.join("hostname"), format!("{hostname}\n"))?;
    let hosts = fs::read("/etc/hosts").unwrap_or_default();
    mode::write(&directory.join("hosts"), hosts)?;
    let names = match dns {
        Some(dns) if *dns != DnsConfig::default() => resolv_conf(dns).into_bytes(),
        _ => fs::read("/etc/resolv.conf").unwrap_or_default(),
    };
    mode::write(&directory.join("resolv.conf"), names)
}

/// Gives them to the root of the pod's user namespace.
pub(super) fn set_owner(directory: &Path, uid: u32, gid: u32) -> io::Result<()> {
    ["hostname", "hosts", "resolv.conf"]
        .iter()
        .try_for_each(|name| std::os::unix::fs::chown(directory.join(name), Some(uid), Some(gid)))
}

/// The bytes by which containers have enlarged them. `hosts` is left out: its size is the machine's, and pods have the
/// kubelet's.
pub(super) fn growth(directory: &Path) -> u64 {
    const USUAL_SIZE: u64 = 64 << 10;
    let size = |name| fs::metadata(directory.join(name)).map_or(0, |it| it.blocks() * 512);
    (size("hostname") + size("resolv.conf")).saturating_sub(USUAL_SIZE)
}

fn resolv_conf(dns: &DnsConfig) -> String {
    let mut lines = String::new();
    if !dns.searches.is_empty() {
        lines += &format!("search {}\n", dns.searches.join(" "));
    }
    for server in &dns.servers {
        lines += &format!("nameserver {server}\n");
    }
    if !dns.options.is_empty() {
        lines += &format!("options {}\n", dns.options.join(" "));
    }
    lines
}
