//! Which certificates a node token or a node may get.
//!
//! | requester | certificate | condition |
//! |---|---|---|
//! | node token | kubelet client | the name and the address are free; or the name is that of the requester's certificate, which has expired or which a rotation has skipped |
//! | node | kubelet client | for its own name |
//! | node | kube-proxy client | |
//! | node | kubelet serving | for its own name and addresses, none of which is a server's or another Node's |
//!
//! No address may be in the range of pods or Services. The signer copies a request's subject and SANs byte by byte, so
//! anything unexpected in them is refused.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use controllers::certificates::rules;
use jiff::Timestamp;
use nftables::Prefix;
use pki::CertificateInfo;
use reconcile::call::{array, text};
use serde_json::Value;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer as _;

use crate::operations::join_token::format::Role;
use crate::operations::join_token::objects::{USER_PREFIX, annotation, group};
use crate::running::node_bootstrap::csr::{
    ADDRESS, Kind, NODE_PREFIX, NODES, PREVIOUS, PROXY_USER, SECONDARY_ADDRESS,
};
use crate::running::node_bootstrap::trust::SKIPPED;
use crate::state::data_dir::rotation::Rotation;

/// The state of the cluster that a decision depends on.
pub(super) struct ClusterState {
    /// The CA certificate, in PEM.
    pub(super) ca: String,
    /// The latest rotation of the cluster's keys.
    pub(super) rotation: Option<Rotation>,
    /// The servers' addresses and names; a name may be a wildcard.
    pub(super) reserved: BTreeSet<String>,
    pub(super) nodes: Vec<Value>,
    /// The addresses of machines that have been given a name and may not have registered yet.
    pub(super) joining: HashMap<String, String>,
    /// The address ranges of pods and Services.
    pub(super) ranges: Vec<Prefix>,
    /// When a node of the requested name was last removed.
    pub(super) removed: Option<Timestamp>,
}

/// A well-formed CSR from a user that may request its kind of certificate.
pub(super) struct Application {
    pub(super) kind: Kind,
    pub(super) node: String,
    /// The ID of the token, if the requester is one.
    pub(super) token: Option<String>,
    addresses: Vec<IpAddr>,
    pub(super) public_key: Vec<u8>,
    previous: Option<String>,
}

/// Why a CSR is denied, for the operator of the machine that has sent it.
#[derive(Debug, thiserror::Error)]
pub(super) enum Denial {
    #[error("the signer or the usages are not those of a node's certificate")]
    Kind,
    #[error("the request has unexpected fields")]
    Fields,
    #[error("{0} may not request this certificate")]
    Requester(String),
    #[error(
        "{0:?} is not a valid node name: pass --node-name with lower-case letters, digits, `-` and `.`"
    )]
    InvalidName(String),
    #[error("the node {0} may not request a certificate for other names")]
    OtherNames(String),
    #[error(
        "a node named {0} already exists: pass another --node-name, or, if this machine replaces it, run `kubectl delete node {0}` first"
    )]
    NodeExists(String),
    #[error("the machine at {address} is joining as {name}: pass another --node-name")]
    Joining { address: String, name: String },
    #[error("the name {0} belongs to a server or a Service: pass another --node-name")]
    ReservedName(String),
    #[error("the address {0} belongs to a server: pass another --node-ip")]
    ReservedAddress(IpAddr),
    #[error(
        "the address {0} is in the cluster's range {1} for pods or Services: pass another --node-ip"
    )]
    InRange(IpAddr, Prefix),
    #[error("{held} belongs to the node {node}, which is Ready: {}", remedy(.held))]
    HeldByReadyNode { held: String, node: String },
    #[error("{held} belongs to the node {node}: if that is gone, run `kubectl delete node {node}`; otherwise {}", remedy(.held))]
    Held { held: String, node: String },
}

impl Application {
    /// Checks all that does not depend on the cluster's state.
    pub(super) fn parse(csr: &Value) -> Result<Self, Denial> {
        let spec = &csr["spec"];
        let mut kinds = Kind::ALL.into_iter();
        let kind = kinds
            .find(|it| spec["signerName"] == it.signer() && *array(spec, "/usages") == it.usages());
        let kind = kind.ok_or(Denial::Kind)?;
        let pem = STANDARD.decode(text(spec, "/request")).unwrap_or_default();
        let content = Content::parse(&pem).ok_or(Denial::Fields)?;
        let (user, groups) = (text(spec, "/username"), array(spec, "/groups"));
        let of = |prefix, group: &str| {
            let name = user.strip_prefix(prefix);
            name.filter(|_| groups.iter().any(|it| it == group))
        };
        let token = of(USER_PREFIX, &group(Role::Node));
        let node = match token {
            Some(_) if kind == Kind::Kubelet => content.common_name.strip_prefix(NODE_PREFIX),
            _ => of(NODE_PREFIX, NODES),
        };
        let node = node.ok_or_else(|| Denial::Requester(user.to_owned()))?;
        if !is_node_name(node) {
            return Err(Denial::InvalidName(node.to_owned()));
        }
        let subject = match kind {
            Kind::Proxy => (PROXY_USER.to_owned(), None),
            _ => (format!("{NODE_PREFIX}{node}"), Some(NODES)),
        };
        let has_right_names = match kind {
            // One address per family; a node name that is an IP address is a further one.
            Kind::Serving => {
                content.hosts.iter().all(|it| it == node)
                    && content.addresses.len() <= 2 + usize::from(node.parse::<IpAddr>().is_ok())
            }
            _ => content.hosts.is_empty() && content.addresses.is_empty(),
        };
        if subject != (content.common_name.clone(), content.organization.as_deref())
            || !has_right_names
        {
            return Err(Denial::OtherNames(node.to_owned()));
        }
        let mut addresses = content.addresses;
        if token.is_some() {
            addresses.extend(
                [ADDRESS, SECONDARY_ADDRESS]
                    .into_iter()
                    .filter_map(|key| annotation(csr, key)?.parse::<IpAddr>().ok()),
            );
        }
        Ok(Self {
            kind,
            node: node.to_owned(),
            token: token.map(str::to_owned),
            addresses,
            public_key: content.public_key,
            previous: annotation(csr, PREVIOUS).map(str::to_owned),
        })
    }

    /// Checks the name and the addresses of a join or of a serving certificate.
    pub(super) fn check(&self, state: &ClusterState) -> Result<(), Denial> {
        let name = &self.node;
        let is_own = |node: &&Value| text(node, "/metadata/name") == name;
        let taken = match state.nodes.iter().find(is_own) {
            _ if self.token.is_none() => None,
            Some(node) => (!self.owns(node, state)).then(|| Denial::NodeExists(name.clone())),
            None => {
                let other = state.joining.get(name);
                let other = other
                    .filter(|other| !self.addresses.iter().any(|it| it.to_string() == **other));
                other.map(|other| Denial::Joining {
                    address: other.clone(),
                    name: name.clone(),
                })
            }
        };
        if let Some(denial) = taken {
            return Err(denial);
        }
        let wildcard = name.split_once('.').map(|(_, rest)| format!("*.{rest}"));
        if state.reserved.contains(name)
            || wildcard.is_some_and(|it| state.reserved.contains(&it))
            || name.ends_with(".svc")
            || name.contains(".svc.")
        {
            return Err(Denial::ReservedName(name.clone()));
        }
        let mut claims = vec![name.clone()];
        for address in self.addresses.iter().map(IpAddr::to_canonical) {
            if address.is_loopback() || state.reserved.contains(&address.to_string()) {
                return Err(Denial::ReservedAddress(address));
            }
            if let Some(range) = state.ranges.iter().find(|it| it.contains(address)) {
                return Err(Denial::InRange(address, *range));
            }
            claims.push(address.to_string());
        }
        for node in state.nodes.iter().filter(|node| !is_own(node)) {
            let mut held = array(node, "/status/addresses")
                .iter()
                .map(|it| text(it, "/address"));
            if let Some(held) =
                held.find(|held| claims.iter().any(|it| it.eq_ignore_ascii_case(held)))
            {
                return Err(conflict(held, node));
            }
        }
        Ok(())
    }

    /// Whether the request is signed with the key of a certificate that was valid for this very Node object.
    fn owns(&self, node: &Value, state: &ClusterState) -> bool {
        let previous = self.previous.as_deref().unwrap_or_default();
        let created = text(node, "/metadata/creationTimestamp").parse::<Timestamp>();
        let (Ok(info), Ok(created)) = (CertificateInfo::of(previous), created) else {
            return false;
        };
        // A retired CA may be in other hands, so it counts only for the nodes that have no later certificate.
        let retired = pki::certificates(annotation(node, SKIPPED).unwrap_or_default());
        let retired = retired.filter(|ca| state.rotation.iter().any(|it| it.descends_from(ca)));
        let mut cas = pki::certificates(&state.ca).chain(retired);
        cas.any(|ca| pki::is_signed(previous, ca))
            && state
                .removed
                .is_none_or(|removed| info.issued() > SystemTime::from(removed))
            && info.common_name.strip_prefix(NODE_PREFIX) == Some(&self.node)
            && info.public_key == self.public_key
            && info.not_after() > SystemTime::from(created)
    }
}

/// The denial of a name or address that `node` has.
fn conflict(held: &str, node: &Value) -> Denial {
    let mut conditions = array(node, "/status/conditions").iter();
    let (held, node) = (held.to_owned(), text(node, "/metadata/name").to_owned());
    match conditions.any(|it| it["type"] == "Ready" && it["status"] == "True") {
        true => Denial::HeldByReadyNode { held, node },
        false => Denial::Held { held, node },
    }
}

/// Machines behind different NATs often have the same address.
fn remedy(held: &str) -> &'static str {
    match held.parse::<IpAddr>() {
        Ok(_) => {
            "give this machine another address, also behind another NAT, and pass it as --node-ip"
        }
        Err(_) => "pass another --node-name",
    }
}

/// All that a PKCS #10 request may have.
struct Content {
    common_name: String,
    organization: Option<String>,
    hosts: Vec<String>,
    addresses: Vec<IpAddr>,
    public_key: Vec<u8>,
}

impl Content {
    fn parse(pem: &[u8]) -> Option<Self> {
        let der = rules::decode(pem).ok()?;
        let (_, request) = X509CertificationRequest::from_der(&der).ok()?;
        request.verify_signature().ok()?;
        let info = &request.certification_request_info;
        let subject = &info.subject;
        let organization = subject.iter_organization().next().map(|it| it.as_str());
        let mut content = Self {
            common_name: subject.iter_common_name().next()?.as_str().ok()?.to_owned(),
            organization: organization.transpose().ok()?.map(str::to_owned),
            hosts: Vec::new(),
            addresses: Vec::new(),
            public_key: info.subject_pki.raw.to_vec(),
        };
        let expected = 1 + usize::from(content.organization.is_some());
        if subject.iter_attributes().count() != expected || info.attributes().len() > 1 {
            return None;
        }
        for extension in request.requested_extensions().into_iter().flatten() {
            let ParsedExtension::SubjectAlternativeName(names) = extension else {
                return None;
            };
            for name in &names.general_names {
                match *name {
                    GeneralName::DNSName(host) => content.hosts.push(host.to_owned()),
                    GeneralName::IPAddress(bytes) => {
                        let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
                        let address = v4.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from));
                        content.addresses.push(address.ok()?);
                    }
                    _ => return None,
                }
            }
        }
        Some(content)
    }
}

/// Whether a name is an RFC 1123 subdomain, as that of a Node must be.
fn is_node_name(name: &str) -> bool {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    let is_label = |label: &str| {
        !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed)
    };
    name.len() <= 253 && name.split('.').all(is_label)
}
