//! The server flags that choose a cluster's network settings.

use std::path::Path;

use anyhow::{bail, ensure};
use nftables::Prefix;

use super::{ADOPTED, NetworkSettings};
use crate::host::ip_family::{Family, PerFamily};
use crate::host::machine::Route;
use crate::state::data_dir::HERE;
use crate::state::settings::cluster_cidr::{self, ClusterCidr, MAX_MASK_SIZE, MAX_MASK_SIZE_IPV6};
use crate::state::settings::service_cidr::{self, ServiceCidr};
use crate::state::settings::wireguard::{self, OFF_FLAG_USED};

/// The flags that choose a cluster's addresses and encryption.
#[derive(clap::Args)]
pub(crate) struct NetworkFlags {
    /// IP families of pods and Services; an existing cluster can become dual [default: those of the ranges or of
    /// --node-ip, else ipv4, or ipv6 on a machine with only IPv6]
    #[arg(long, value_enum)]
    ip_family: Option<Stack>,
    /// Range for the cluster IPs of Services, or one per IP family, primary first; a cluster keeps its ranges
    /// [default: 10.96.0.0/12, fd00:10:96::/112]
    #[arg(long, value_name = "CIDR")]
    service_cidr: Option<ServiceCidr>,
    /// Range for the addresses of pods, or one per IP family, primary first; a cluster keeps its ranges [default:
    /// 10.244.0.0/16, or another /16 if this machine has a network there; fd00:10:244::/48]
    #[arg(long, value_name = "CIDR", value_parser = cluster_cidr::parse_ranges)]
    cluster_cidr: Option<PerFamily<Prefix>>,
    /// Prefix length of the IPv4 part of --cluster-cidr that each new node gets [default: 24]
    #[arg(long, value_name = "BITS", value_parser = clap::value_parser!(u8).range(8..=i64::from(MAX_MASK_SIZE)))]
    node_cidr_mask_size: Option<u8>,
    /// Prefix length of the IPv6 part of --cluster-cidr that each new node gets [default: 64]
    #[arg(long, value_name = "BITS", value_parser = clap::value_parser!(u8).range(32..=i64::from(MAX_MASK_SIZE_IPV6)))]
    node_cidr_mask_size_ipv6: Option<u8>,
    /// Encrypt pod traffic between all nodes with WireGuard; it stays on until a server starts with --wireguard=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    wireguard: Option<bool>,
}

/// What the choice depends on, apart from flags and records.
pub(crate) struct Host<'a> {
    /// The default families of a new cluster.
    pub(crate) families: PerFamily<Family>,
    /// The networks that a default pod CIDR avoids.
    pub(crate) routes: &'a [Route],
    /// Whether the process has restarted itself. Its `--wireguard` may have been overridden by another server then.
    pub(crate) is_restart: bool,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Stack {
    Ipv4,
    Ipv6,
    Dual,
}

impl NetworkFlags {
    /// The settings that the cluster in `data_dir` is to have. Nothing is written.
    pub(crate) fn choose(
        &self,
        data_dir: &Path,
        host: &Host<'_>,
    ) -> anyhow::Result<NetworkSettings> {
        let mut old = NetworkSettings::read(data_dir)?;
        let has_ca = data_dir.join("pki/ca.crt").exists();
        let is_fixed = has_ca && crate::state::data_dir::is_server(data_dir);
        let is_new = !is_fixed && crate::state::data_dir::is_new_cluster(data_dir);
        let families = self.families(if is_new {
            host.families
        } else {
            old.families()
        })?;
        let default = |family: Family| {
            let range = old.services.0.get(family);
            let range = range.unwrap_or(service_cidr::default_range(family));
            match is_new && !has_ca {
                true => service_cidr::avoiding(range, self.cluster_cidr, host.routes),
                false => range,
            }
        };
        let mut services = self
            .service_cidr
            .unwrap_or_else(|| ServiceCidr(families.map(default)));
        let default = |family: Family| match old.pods.ranges.get(family) {
            Some(range) if has_ca => range,
            range => {
                let range = range.unwrap_or(cluster_cidr::default_range(family));
                cluster_cidr::avoiding(range, services, host.routes)
            }
        };
        let mut ranges = self.cluster_cidr.unwrap_or_else(|| families.map(default));
        if old.services.0.extends(services.0) && ranges == old.pods.ranges {
            // A start that added a family was interrupted between the two records.
            old.services = services;
        }
        if old.pods.ranges.extends(ranges)
            && old.services.0.extends(services.0)
            && data_dir.join(ADOPTED).exists()
        {
            (ranges, services) = (old.pods.ranges, old.services);
        }
        if is_fixed {
            ensure!(
                ranges.families() == old.families() || families.extends(old.families()),
                "this cluster's IP families are {} and cannot be changed to {families}: a cluster can only gain a \
                 secondary family; correct or omit --ip-family, --cluster-cidr and --service-cidr",
                old.families()
            );
            check_kept("Service", "--service-cidr", old.services.0, services.0)?;
            check_kept("pod", "--cluster-cidr", old.pods.ranges, ranges)?;
        }
        ensure!(
            self.node_cidr_mask_size.is_none() || ranges.get(Family::V4).is_some(),
            "--node-cidr-mask-size is for IPv4, which this cluster does not have: use --node-cidr-mask-size-ipv6"
        );
        ensure!(
            self.node_cidr_mask_size_ipv6.is_none() || ranges.get(Family::V6).is_some(),
            "--node-cidr-mask-size-ipv6 is for IPv6, which this cluster does not have: see --ip-family"
        );
        let pods = ClusterCidr {
            ranges,
            mask_size: self.node_cidr_mask_size.unwrap_or(old.pods.mask_size),
            mask_size_ipv6: self
                .node_cidr_mask_size_ipv6
                .unwrap_or(old.pods.mask_size_ipv6),
        };
        ensure!(
            (is_fixed && ranges == old.pods.ranges) || !pods.overlaps(services),
            "the Service CIDR {services} overlaps the pod CIDR {pods}: pass another --service-cidr or --cluster-cidr"
        );
        pods.check_mask_sizes()?;
        let wireguard = match self.wireguard.filter(|_| !host.is_restart) {
            // Another server may have turned it on while this one was down, and a new time would override that.
            Some(false) if !old.wireguard.is_enabled || data_dir.join(OFF_FLAG_USED).exists() => {
                old.wireguard
            }
            Some(is_enabled) => old.wireguard.changed_to(is_enabled),
            None => old.wireguard,
        };
        Ok(NetworkSettings {
            services,
            pods,
            wireguard,
        })
    }

    /// Records the result of [`Self::choose`].
    pub(crate) fn settle(&self, data_dir: &Path, chosen: NetworkSettings) -> anyhow::Result<()> {
        let (old, pods) = (NetworkSettings::read(data_dir)?, chosen.pods);
        let usual = old
            .pods
            .ranges
            .get(Family::V4)
            .unwrap_or(cluster_cidr::default_range(Family::V4));
        if self.cluster_cidr.is_none() && pods.ranges.get(Family::V4).is_some_and(|it| it != usual)
        {
            tracing::warn!(
                "this machine has a network within {usual}, so pods get addresses from {pods}; \
                 --cluster-cidr chooses the range of a new cluster"
            );
        }
        let (usual, services) = (old.services.0.get(Family::V4), chosen.services);
        if let Some(usual) = usual.filter(|it| {
            self.service_cidr.is_none() && services.0.get(Family::V4).is_some_and(|new| new != *it)
        }) {
            tracing::warn!(
                "this machine has a network within {usual}, so Services get addresses from {services}; \
                 --service-cidr chooses the range of a new cluster"
            );
        }
        if pods != old.pods {
            let (nodes, sizes) = (pods.max_nodes(), pods.mask_sizes());
            tracing::info!("the pod CIDR {pods} has ranges of {sizes} for {nodes} nodes");
        }
        if old.wireguard.is_enabled && !chosen.wireguard.is_enabled {
            tracing::warn!(
                "turning WireGuard off: pod traffic between nodes is no longer encrypted"
            );
        }
        if let Err(error) = self.check_matches(chosen) {
            tracing::warn!("ignoring a flag that another server has overridden: {error}");
        }
        chosen.record(data_dir)
    }

    /// Remembers `--wireguard=false` for the next start. A full disk does not stop this one.
    pub(crate) fn remember(&self, data_dir: &Path) {
        if let Err(error) = wireguard::note_off_flag(data_dir, self.wireguard == Some(false)) {
            tracing::warn!("{error:#}");
        }
    }

    /// Says how to make an ignored `--wireguard=false` act, also on a server that cannot start with WireGuard.
    pub(crate) fn warn_if_stale(&self, data_dir: &Path) {
        let mark = data_dir.join(OFF_FLAG_USED);
        if self.wireguard == Some(false)
            && mark.exists()
            && wireguard::is_enabled(data_dir).unwrap_or_default()
        {
            tracing::warn!(
                "ignoring --wireguard=false, which is from before WireGuard was turned on: remove the flag, or, to \
                 turn WireGuard off, delete {} and restart",
                mark.display()
            );
        }
    }

    /// Checks that the flags change nothing, as those of a server that joins must.
    pub(crate) fn check_matches(&self, cluster: NetworkSettings) -> anyhow::Result<()> {
        let (services, pods, families) = (cluster.services, cluster.pods, cluster.families());
        ensure!(
            self.service_cidr.is_none_or(|flag| flag == services),
            "the cluster's Service CIDR is {services}: omit --service-cidr"
        );
        ensure!(
            self.cluster_cidr.is_none_or(|flag| flag == pods.ranges),
            "the cluster's pod CIDR is {pods}: omit --cluster-cidr"
        );
        ensure!(
            self.families(families)? == families,
            "the cluster's IP families are {families}: omit --ip-family"
        );
        for (suffix, flag, family) in [
            ("", self.node_cidr_mask_size, Family::V4),
            ("-ipv6", self.node_cidr_mask_size_ipv6, Family::V6),
        ] {
            ensure!(
                flag.is_none() || flag == pods.ranges.get(family).map(|it| pods.mask_size_in(it)),
                "the cluster's nodes get ranges of {}: omit --node-cidr-mask-size{suffix}",
                pods.mask_sizes()
            );
        }
        let is_enabled = cluster.wireguard.is_enabled;
        ensure!(
            self.wireguard.is_none_or(|flag| flag == is_enabled),
            "the cluster has --wireguard={is_enabled}: omit --wireguard"
        );
        Ok(())
    }

    /// The families that the flags agree on.
    fn families(&self, default: PerFamily<Family>) -> anyhow::Result<PerFamily<Family>> {
        let pods = self.cluster_cidr.map(|it| it.families());
        let of_ranges = match (pods, self.service_cidr.map(|it| it.0.families())) {
            (Some(pods), Some(services)) if pods != services => bail!(
                "--cluster-cidr is {pods} but --service-cidr is {services}: give both the same IP families, in the \
                 same order"
            ),
            (pods, services) => pods.or(services),
        };
        let given = of_ranges.unwrap_or(default);
        let families = match (self.ip_family, given.primary) {
            (None, _) => given,
            (Some(Stack::Ipv4), _) => PerFamily::single(Family::V4),
            (Some(Stack::Ipv6), _) => PerFamily::single(Family::V6),
            (Some(Stack::Dual), Family::V4) => PerFamily {
                secondary: Some(Family::V6),
                ..given
            },
            (Some(Stack::Dual), Family::V6) => PerFamily {
                secondary: Some(Family::V4),
                ..given
            },
        };
        ensure!(
            of_ranges.is_none() || given == families,
            "--ip-family means {families}, but the given ranges are {given}: give --cluster-cidr and --service-cidr \
             one range of each of these IP families"
        );
        Ok(families)
    }
}

fn check_kept(
    kind: &str,
    flag: &str,
    old: PerFamily<Prefix>,
    new: PerFamily<Prefix>,
) -> anyhow::Result<()> {
    ensure!(
        new == old || new.extends(old),
        "this cluster's {kind} CIDR is {old} and cannot be changed: omit {flag}, or delete the cluster with \
         `pintle down --purge{HERE}` first"
    );
    Ok(())
}
