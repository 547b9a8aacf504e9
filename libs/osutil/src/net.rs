//! IPv6 forwarding on a host that has its default route from router advertisements.
//!
//! When forwarding is turned on, the kernel deletes those routes and ignores further advertisements, except on
//! interfaces whose `accept_ra` is 2.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::{fs, io};

const CONF: &str = "/proc/sys/net/ipv6/conf";
/// The name prefixes of interfaces that lead to containers.
const POD_INTERFACES: [&str; 7] = [
    "pintle", "cni", "cali", "cilium", "lxc", "flannel", "docker",
];

/// Turns IPv6 forwarding on, unless it is. Uplinks that accept router advertisements go on to do so, as do later ones.
///
/// # Errors
///
/// If a sysctl cannot be set; `NotFound` if the kernel has no IPv6.
pub fn enable_ipv6_forwarding() -> io::Result<()> {
    enable(Path::new(CONF))
}

/// The interfaces, and `default`, whose `accept_ra` [`enable_ipv6_forwarding`] would raise.
///
/// # Errors
///
/// If they cannot be listed.
pub fn autoconfigured_interfaces() -> io::Result<Vec<String>> {
    autoconfigured(Path::new(CONF))
}

/// Undoes [`enable_ipv6_forwarding`], given the [`autoconfigured_interfaces`] from before it.
///
/// # Errors
///
/// If a sysctl cannot be set.
pub fn disable_ipv6_forwarding<'a>(
    interfaces: impl IntoIterator<Item = &'a str>,
) -> io::Result<()> {
    let conf = Path::new(CONF);
    fs::write(conf.join("all/forwarding"), "0")?;
    let mut raised = interfaces
        .into_iter()
        .filter(|name| has(conf, name, "accept_ra", "2"));
    raised.try_for_each(|name| set_accept_ra(conf, name, "1"))
}

fn enable(conf: &Path) -> io::Result<()> {
    let forwarding = conf.join("all/forwarding");
    if fs::read_to_string(&forwarding)?.trim() != "0" {
        return Ok(());
    }
    for name in autoconfigured(conf)? {
        set_accept_ra(conf, &name, "2")?;
    }
    fs::write(forwarding, "1")
}

fn autoconfigured(conf: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(conf)? {
        names.extend(entry?.file_name().into_string().ok());
    }
    names.retain(|name| {
        !leads_to_pods(name)
            && has(conf, name, "accept_ra", "1")
            && has(conf, name, "forwarding", "0")
    });
    Ok(names)
}

/// Runtimes give a veth a random suffix; `veth0` may be the uplink of a host that is itself a container.
fn leads_to_pods(name: &str) -> bool {
    let is_random = |it: &str| it.len() >= 7 && it.bytes().all(|byte| byte.is_ascii_hexdigit());
    POD_INTERFACES.iter().any(|it| name.starts_with(it))
        || name.strip_prefix("veth").is_some_and(is_random)
}

fn has(conf: &Path, interface: &str, key: &str, value: &str) -> bool {
    fs::read_to_string(conf.join(interface).join(key)).is_ok_and(|it| it.trim() == value)
}

fn set_accept_ra(conf: &Path, interface: &str, value: &str) -> io::Result<()> {
    match fs::write(conf.join(interface).join("accept_ra"), value) {
        // The interface is gone.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        written => written,
    }
}
