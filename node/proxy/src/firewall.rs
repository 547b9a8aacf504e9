//! Host firewall integration: lets cluster traffic through Docker's `FORWARD` policy, ufw, firewalld and
//! hand-written default-deny rulesets.
//!
//! An accept in a table of our own cannot override a drop in another table, so the exception has to be made in the
//! host's firewall itself. [`policy`] defines what is allowed; [`placement`] puts it behind the administrator's
//! explicit rules and ahead of the default deny. A host without a default-deny chain is not changed.
//!
//! Firewalls are restarted and reloaded at any time, so the ruleset's generation is polled.

mod firewalld;
mod iptables;
mod nft;
mod placement;
mod policy;
mod survey;

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use nftables::{Family, FilterChain, Hook, Prefix, Table};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use iptables::Iptables;
pub use policy::LOCAL_CLUSTERS_BRIDGE;
use policy::{Direction, Owner, Policy};
pub use survey::{HostFirewall, survey};

/// How often the generation of the nftables ruleset is read: one netlink request.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Every so many polls, what has no generation is read: routes to other nodes, and legacy iptables.
const SLOW_POLLS: u64 = 5;
/// Consecutive failures before the first warning. One or two are normal while a firewall restarts.
const QUIET_FAILURES: u32 = 3;
/// Polls between attempts once a failure has been logged.
const BACKOFF_POLLS: u64 = 15;
/// Attempts between repeated warnings.
const WARN_EVERY: u32 = 20;
/// Pintle's tables, which are no firewalls.
const OWN_TABLES: [&str; 5] = [
    "pintle-policy",
    crate::table::NAME,
    crate::uplink::TABLE,
    crate::routes::VXLAN_DEVICE,
    crate::wireguard::TABLE,
];
/// How the names of Pintle's tables for floating addresses begin.
const ADDRESS_TABLES: &str = "pintle-addresses-";

/// The exceptions that one node needs in its host's firewall.
#[derive(Clone, Debug)]
pub struct Firewall {
    /// The bridge that local pods are attached to.
    pub interface: String,
    /// The pod CIDR of the whole cluster, for warnings.
    pub cluster_cidr: Prefix,
    /// A directory that is emptied at boot; it records what was added to firewalld.
    pub state_dir: PathBuf,
}

/// A firewall found on the host.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Backend {
    Iptables(Iptables),
    Firewalld,
    /// A native nftables table and its base chains.
    Nft(Table, Vec<FilterChain>),
}

impl Backend {
    fn is_ipv6_only(&self) -> bool {
        match self {
            Self::Iptables(Iptables { family, .. }) | Self::Nft(Table { family, .. }, _) => {
                *family == Family::Ip6
            }
            Self::Firewalld => false,
        }
    }
}

/// What the reconciler remembers between polls.
#[derive(Default)]
struct Progress {
    generation: Option<u32>,
    backends: Vec<Backend>,
    servers: BTreeSet<IpAddr>,
    /// The policy of the last successful reconcile.
    applied: Option<Policy>,
    /// Tables that a warning has been logged about.
    reported: BTreeSet<String>,
}

impl Firewall {
    /// Keeps the exceptions for the pod CIDRs `cluster` in place until `stop`. They stay afterwards, as the pods do.
    ///
    /// `machines` are allowed as the other nodes are. Nodes are known through the API server, which needs the servers'
    /// stores to reach each other first.
    pub async fn run(
        self,
        cluster: Vec<Prefix>,
        machines: watch::Receiver<BTreeSet<IpAddr>>,
        stop: CancellationToken,
    ) {
        let reconciling = async {
            let (mut progress, mut failures) = (Progress::default(), 0);
            for poll in 0_u64.. {
                if failures < QUIET_FAILURES || poll % BACKOFF_POLLS == 0 {
                    let current = machines.borrow().clone();
                    let slow = poll % SLOW_POLLS == 0 || current != progress.servers;
                    progress.servers = current;
                    match self.poll(&cluster, &mut progress, slow).await {
                        Ok(()) => failures = 0,
                        Err(error) => {
                            progress.generation = None;
                            failures += 1;
                            if failures % WARN_EVERY == QUIET_FAILURES {
                                tracing::warn!(%error, "failed to allow pod traffic in the host firewall");
                            }
                        }
                    }
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        stop.run_until_cancelled(reconciling).await;
    }

    /// Removes every exception that [`Firewall::run`] has made.
    ///
    /// # Errors
    ///
    /// If a firewall cannot be changed; the others are still tried.
    pub async fn clear(&self) -> io::Result<()> {
        let mut result = Ok(());
        for backend in detect().await?.into_iter().chain(legacy()) {
            match self.clear_backend(&backend).await {
                // Most clusters have never touched it.
                Err(error) if backend.is_ipv6_only() => {
                    tracing::warn!(%error, "failed to clear the IPv6 firewall")
                }
                cleared => result = result.and(cleared),
            }
        }
        result
    }

    async fn clear_backend(&self, backend: &Backend) -> io::Result<()> {
        let owner = Owner::of(&self.interface);
        match backend {
            Backend::Iptables(iptables) => iptables.clear(owner).await,
            Backend::Firewalld => firewalld::clear(&self.state_dir).await,
            Backend::Nft(table, _) => nft::clear(table, owner).await,
        }
    }

    async fn poll(
        &self,
        cluster: &[Prefix],
        progress: &mut Progress,
        slow: bool,
    ) -> io::Result<()> {
        // Read before the ruleset, so that a change during the reconcile triggers another.
        let generation = crate::netlink::blocking(nftables::generation).await;
        let generation = Some(generation.map_err(io::Error::other)?);
        let changed = generation != progress.generation;
        if !changed && !slow {
            return Ok(());
        }
        if changed {
            progress.backends = detect().await?;
            progress.generation = generation;
        }
        let legacy = legacy();
        if progress.backends.is_empty() && legacy.is_empty() {
            return Ok(());
        }
        let mut policy = Policy {
            interface: self.interface.clone(),
            cluster: cluster.to_vec(),
            peers: progress.servers.clone(),
            wireguard: None,
        };
        if policy.owner() == Owner::Node {
            policy.peers.extend(crate::routes::peers().await?);
            policy.wireguard = crate::wireguard::listener().await;
        }
        let rewrite = progress.applied.as_ref() != Some(&policy);
        let backends = progress.backends.iter().filter(|_| changed || rewrite);
        let mut result = Ok(());
        for backend in backends.chain(&legacy) {
            result = result.and(match backend {
                Backend::Iptables(Iptables { family, .. })
                | Backend::Nft(Table { family, .. }, _)
                    if !policy.concerns(*family) =>
                {
                    // It may have the rules of a WireGuard device that is gone.
                    if rewrite && let Err(error) = self.clear_backend(backend).await {
                        tracing::debug!(%error, "failed to clear the firewall of an unused IP family");
                    }
                    Ok(())
                }
                Backend::Iptables(iptables) => iptables.reconcile(&policy, rewrite).await,
                Backend::Firewalld => firewalld::reconcile(&policy, &self.state_dir).await,
                Backend::Nft(table, chains) if nft::is_host_firewall(table) => {
                    nft::reconcile(table, chains, &policy, rewrite).await
                }
                Backend::Nft(table, chains) => {
                    self.report(table, chains, &mut progress.reported).await;
                    Ok(())
                }
            });
        }
        result?;
        progress.applied = Some(policy);
        Ok(())
    }

    /// Warns once about a default-deny table of another program, such as a VPN's kill switch, which is never changed.
    async fn report(&self, table: &Table, chains: &[FilterChain], reported: &mut BTreeSet<String>) {
        let name = nft::name(table);
        if reported.contains(&name) || !nft::denies(table, chains, &self.interface).await {
            return;
        }
        tracing::warn!(
            table = name,
            "an nftables table drops traffic by default and is not managed by Pintle: pods may be unreachable \
             until its input and forward chains accept interface {} and {}",
            self.interface,
            self.cluster_cidr,
        );
        reported.insert(name);
    }
}

/// The firewalls that are built on nftables.
async fn detect() -> io::Result<Vec<Backend>> {
    let list = || -> Result<Vec<FilterChain>, nftables::Error> {
        let mut chains = nftables::filter_chains(Family::Ip)?;
        chains.extend(nftables::filter_chains(Family::Ip6)?);
        chains.extend(nftables::filter_chains(Family::Inet)?);
        Ok(chains)
    };
    let chains = tokio::task::spawn_blocking(list).await?;
    let mut chains = chains.map_err(io::Error::other)?;
    chains.retain(|chain| {
        matches!(chain.hook, Hook::Input | Hook::Forward | Hook::Output)
            && !OWN_TABLES.contains(&chain.table.name.as_str())
            && !chain.table.name.starts_with(ADDRESS_TABLES)
    });
    let tables = chains.chunk_by(|one, other| one.table == other.table);
    Ok(tables.filter_map(classify).collect())
}

/// Which program manages a table, judged by its base chains.
fn classify(chains: &[FilterChain]) -> Option<Backend> {
    let table = &chains.first()?.table;
    let is_builtin = |chain: &FilterChain| {
        Direction::of(chain.hook).is_some_and(|direction| direction.builtin() == chain.name)
    };
    let iptables = Iptables {
        family: table.family,
        is_legacy: false,
    };
    let by_iptables = table.family != Family::Inet && chains.iter().all(is_builtin);
    match table.name.as_str() {
        "firewalld" => Some(Backend::Firewalld),
        "mangle" | "raw" | "security" if by_iptables => None,
        "filter" if by_iptables && iptables.program().is_some() => {
            Some(Backend::Iptables(iptables))
        }
        _ => Some(Backend::Nft(table.clone(), chains.to_vec())),
    }
}

/// Legacy iptables, if its filter table is loaded. Running the program to find out would load it.
fn legacy() -> Vec<Backend> {
    let find = |(family, name): (Family, &str)| {
        let tables = std::fs::read_to_string(format!("/proc/net/{name}_tables_names")).ok()?;
        let loaded = tables.lines().any(|table| table == "filter");
        let iptables = Iptables {
            family,
            is_legacy: true,
        };
        (loaded && iptables.program().is_some()).then_some(Backend::Iptables(iptables))
    };
    [(Family::Ip, "ip"), (Family::Ip6, "ip6")]
        .into_iter()
        .filter_map(find)
        .collect()
}
