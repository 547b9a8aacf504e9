//! The Service CIDR: its flag, its record in the data directory, and clashes with the host's own networks.
//!
//! Cluster IPs are in stored objects and in certificates, so a cluster keeps the CIDR of its first start.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::str::FromStr;
use std::{fmt, fs, io};

use anyhow::{Context, bail};
use nftables::Prefix;

use crate::machine::Route;

const DEFAULT: &str = "10.96.0.0/12";
/// Beside the certificates, so that a backup of those has it. Without it the default applies.
const RECORD: &str = "pki/service-cidr";

/// An IPv4 range for cluster IPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServiceCidr(pub(crate) Prefix);

impl ServiceCidr {
    /// The CIDR that the cluster in `data_dir` is to have. Nothing is written.
    ///
    /// # Errors
    /// The flag differs from the CIDR of an existing cluster.
    pub(crate) fn choose(data_dir: &Path, flag: Option<Self>) -> anyhow::Result<Self> {
        let recorded = Self::read(data_dir)?;
        let Some(wanted) = flag.filter(|wanted| *wanted != recorded) else {
            return Ok(recorded);
        };
        if crate::data_dir::is_server(data_dir) && data_dir.join("pki/ca.crt").exists() {
            bail!(
                "this cluster's Service CIDR is {recorded} and cannot be changed: omit --service-cidr, \
                 or delete the cluster with `pintle down --purge` first"
            );
        }
        Ok(wanted)
    }

    /// Records the result of [`Self::choose`].
    pub(crate) fn settle(self, data_dir: &Path) -> anyhow::Result<()> {
        match self == Self::read(data_dir)? {
            true => Ok(()),
            false => self.record(data_dir),
        }
    }

    /// The recorded CIDR, or the default.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(RECORD);
        let failed = || format!("failed to read {}", path.display());
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => DEFAULT.to_owned(),
            text => text.with_context(failed)?,
        };
        text.trim().parse().map(Self).with_context(failed)
    }

    /// Stores the CIDR in the data directory.
    pub(crate) fn record(self, data_dir: &Path) -> anyhow::Result<()> {
        let path = data_dir.join(RECORD);
        osutil::fs::create_private_dir(osutil::fs::parent(&path))
            .and_then(|()| osutil::fs::write_private(&path, format!("{self}\n").as_bytes()))
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// The cluster IP of the Service `kubernetes`.
    pub(crate) fn api_server(self) -> IpAddr {
        self.at(1)
    }

    /// The cluster IP of DNS, by kubeadm's convention.
    pub(crate) fn dns(self) -> IpAddr {
        self.at(10)
    }

    /// The host's networks that overlap.
    pub(crate) fn clashes(self, routes: &[Route]) -> Vec<&Route> {
        routes
            .iter()
            .filter(|route| route.overlaps(self.0))
            .collect()
    }

    fn at(self, offset: u32) -> IpAddr {
        match self.0.address() {
            IpAddr::V4(network) => Ipv4Addr::from(u32::from(network).saturating_add(offset)).into(),
            other => other,
        }
    }
}

impl FromStr for ServiceCidr {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let prefix = Prefix::from_str(text).map_err(|error| error.to_string())?;
        if prefix.is_ipv6() || !(12..=28).contains(&prefix.length()) {
            return Err("expected an IPv4 CIDR from /12 to /28".to_owned());
        }
        Ok(Self(prefix))
    }
}

impl fmt::Display for ServiceCidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
