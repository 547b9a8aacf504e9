//! Writes a pod's `/etc/hosts`, `/etc/hostname` and `/etc/resolv.conf`, which its containers share.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use proto::cri::DnsConfig;

use crate::mode;

/// Writes the files. `hosts` is a copy of the node's; the kubelet mounts its own over it unless the pod has
/// `hostNetwork`.
pub(super) fn write(directory: &Path, hostname: &str, dns: Option<&DnsConfig>) -> io::Result<()> {
    mode::write(&directory.join("hostname"), format!("{hostname}\n"))?;
    let hosts = fs::read("/etc/hosts").unwrap_or_default();
    mode::write(&directory.join("hosts"), hosts)?;
    let names = match dns {
        Some(dns) if *dns != DnsConfig::default() => resolv_conf(dns)?.into_bytes(),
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

fn resolv_conf(dns: &DnsConfig) -> io::Result<String> {
    let mut lines = String::new();
    if !dns.searches.is_empty() {
        lines += &line("search", &dns.searches)?;
    }
    for server in &dns.servers {
        lines += &line("nameserver", std::slice::from_ref(server))?;
    }
    if !dns.options.is_empty() {
        lines += &line("options", &dns.options)?;
    }
    Ok(lines)
}

/// The API server does not check options. A final line break, as of a YAML block, is dropped.
fn line(keyword: &str, values: &[String]) -> io::Result<String> {
    let values: Vec<&str> = values.iter().map(|it| it.trim()).collect();
    if let Some(value) = values.iter().find(|it| it.contains(['\n', '\r', '\0'])) {
        let message = format!("invalid DNS {keyword} value {value:?}: it must be one line");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(format!("{keyword} {}\n", values.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_cannot_add_a_line() {
        let with = |option: &str| {
            let options = vec![option.to_owned(), "rotate".to_owned()];
            resolv_conf(&DnsConfig {
                options,
                ..DnsConfig::default()
            })
        };
        assert_eq!(with("ndots:2\n").unwrap(), "options ndots:2 rotate\n");
        let error = with("ndots:2\nnameserver 192.0.2.1").unwrap_err();
        assert!(
            error.to_string().ends_with("it must be one line"),
            "{error}"
        );
    }
}
