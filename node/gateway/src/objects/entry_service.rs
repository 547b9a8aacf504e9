//! The Service that the gateway keeps for each entry point.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;
use nginxcompat::permissions::{PORT_OWNERS, PortOwners};
use sha2::{Digest as _, Sha256};

use crate::addressing::EntryName;

pub(crate) const NAMESPACE: &str = "kube-system";
/// It tells the allocator of floating addresses that the gateway itself takes the Service's connections.
pub(crate) const LABEL: &str = "pintle.io/gateway-address";
/// The annotation with the name of the entry point.
pub(crate) const ENTRY_POINT: &str = "pintle.io/entry-point";
/// The annotation with the addresses that a Service or an IngressClass asks for.
pub(crate) const WANTED_ADDRESSES: &str = "pintle.io/load-balancer-ips";
const MAX_NAME_LENGTH: usize = 63;
const DIGEST_LENGTH: usize = 16;

#[derive(Clone, PartialEq)]
pub(crate) struct EntryService {
    pub(crate) entry: EntryName,
    pub(crate) object: Service,
}

impl EntryService {
    /// `None` for a user's Service, also for a copy of the gateway's under another name.
    pub(crate) fn of(mut object: Service) -> Option<Self> {
        let entry = EntryName::parse(object.annotations().get(ENTRY_POINT)?)?;
        let is_own = object.labels().contains_key(LABEL) && object.name_any() == name(&entry);
        object.metadata.managed_fields = None;
        is_own.then_some(Self { entry, object })
    }

    pub(crate) fn port_owners(&self) -> Option<PortOwners> {
        let text = self.object.annotations().get(PORT_OWNERS)?;
        serde_json::from_str(text).ok()
    }

    /// Its floating addresses. Those of another mode are forwarded by kube-proxy, and may be the nodes' own.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let status = self.object.status.as_ref();
        let listed = status.and_then(|it| it.load_balancer.as_ref()?.ingress.as_ref());
        listed
            .into_iter()
            .flatten()
            .filter(|it| it.ip_mode.as_deref() == Some("Proxy"))
            .filter_map(|it| it.ip.as_ref()?.parse().ok())
    }
}

/// The name of an entry point's Service. It ends with a digest if it would be invalid or ambiguous.
pub(crate) fn name(entry: &EntryName) -> String {
    let plain = match entry {
        EntryName::Shared => "pintle-gateway".to_owned(),
        EntryName::IngressClass(name) => format!("pintle-ingress-{name}"),
        EntryName::Gateway { namespace, name } => format!("pintle-gateway-{namespace}--{name}"),
    };
    let text = entry.to_string();
    if plain.len() <= MAX_NAME_LENGTH && !text.contains('.') && !text.contains("--") {
        return plain;
    }
    // No plain name has three hyphens in a row.
    let digest = Sha256::digest(text);
    let digest = digest
        .iter()
        .fold(0_u64, |sum, byte| sum << 8 | u64::from(*byte));
    let suffix = format!("---{digest:0DIGEST_LENGTH$x}");
    let mut prefix = plain.replace('.', "-");
    prefix.truncate(MAX_NAME_LENGTH - suffix.len());
    prefix + &suffix
}
