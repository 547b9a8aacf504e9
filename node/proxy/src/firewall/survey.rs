//! A read-only survey of the host's firewalls, for diagnostics.

use std::io;

use super::{Backend, detect, legacy, nft};
use crate::command;

/// A firewall that may drop a node's traffic.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HostFirewall {
    /// What it is, such as `firewalld` or `the nftables table inet filter`.
    pub name: String,
    /// Whether [`super::Firewall`] makes its exceptions there.
    pub is_managed: bool,
    /// Whether it sees no IPv4.
    pub is_ipv6_only: bool,
    /// The program that it needs for that, if it is not installed.
    pub missing_program: Option<&'static str>,
}

/// Finds the firewalls that matter to the pods on the bridge `interface`.
///
/// # Errors
///
/// If the kernel's ruleset cannot be listed.
pub async fn survey(interface: &str) -> io::Result<Vec<HostFirewall>> {
    let mut found = Vec::new();
    for backend in detect().await?.into_iter().chain(legacy()) {
        let is_ipv6_only = backend.is_ipv6_only();
        let (name, is_managed, program) = match backend {
            Backend::Iptables(it) => (it.name().to_owned(), true, None),
            Backend::Firewalld => ("firewalld".to_owned(), true, Some("busctl")),
            Backend::Nft(table, chains)
                if nft::denies(&table, &chains, interface).await
                    || nft::is_host_firewall(&table) && chains.iter().any(|chain| chain.drops) =>
            {
                let is_managed = nft::is_host_firewall(&table);
                let name = format!("the nftables table {}", nft::name(&table));
                (name, is_managed, is_managed.then_some("nft"))
            }
            Backend::Nft(..) => continue,
        };
        found.push(HostFirewall {
            name,
            is_managed,
            is_ipv6_only,
            missing_program: program.filter(|program| command::find(program).is_none()),
        });
    }
    Ok(found)
}
