//! A node's three certificates, and how it requests them through CertificateSigningRequests (CSRs).

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use controllers::certificates::rules;
use kube::Client;
use pki::Request;
use reconcile::{Backoff, call};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::connection::KeyPair;
use super::discovery::when_authorized;
use crate::host::ip_family::PerFamily;

pub(super) const PATH: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// The label of the CSRs that Pintle's approver decides. It leaves all others alone.
pub(super) const LABEL: &str = "pintle.io/node-certificate";
/// The annotation with the node's address, so that a join is refused before a one-time token is used up.
pub(super) const ADDRESS: &str = "pintle.io/node-address";
/// The same for the secondary IP family.
pub(super) const SECONDARY_ADDRESS: &str = "pintle.io/node-secondary-address";
/// The annotation with an expired certificate for the CSR's key, by which a node proves that the name is its own.
pub(super) const PREVIOUS: &str = "pintle.io/previous-certificate";
pub(crate) const NODE_PREFIX: &str = "system:node:";
pub(super) const NODES: &str = "system:nodes";
pub(super) const PROXY_USER: &str = "system:kube-proxy";

/// How long to wait for a CSR to be approved and signed.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(60);
const FIRST_POLL: Duration = Duration::from_millis(10);
const SLOWEST_POLL: Duration = Duration::from_secs(1);

/// What a node's certificates are made out to.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) addresses: PerFamily<IpAddr>,
}

impl Identity {
    pub(super) fn user(&self) -> String {
        format!("{NODE_PREFIX}{}", self.name)
    }
}

/// One of a node's certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Kubelet,
    Proxy,
    Serving,
}

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::Kubelet, Self::Proxy, Self::Serving];

    /// The name of its files, without the extension.
    pub(super) fn stem(self) -> &'static str {
        match self {
            Self::Kubelet => "kubelet",
            Self::Proxy => "kube-proxy",
            Self::Serving => "kubelet-server",
        }
    }

    pub(super) fn signer(self) -> &'static str {
        match self {
            Self::Kubelet => rules::KUBELET,
            Self::Proxy => rules::CLIENT,
            Self::Serving => rules::SERVING,
        }
    }

    pub(super) fn usages(self) -> [&'static str; 2] {
        match self {
            Self::Kubelet | Self::Proxy => ["digital signature", "client auth"],
            Self::Serving => ["digital signature", "server auth"],
        }
    }

    /// A PKCS #10 request, for `key` or else a new key.
    pub(super) fn request(self, node: &Identity, key: Option<&str>) -> anyhow::Result<Request> {
        let user = node.user();
        let (names, addresses) = ([node.name.clone()], Vec::from_iter(node.addresses.values()));
        Ok(match self {
            Self::Kubelet => Request::with_key(key, &user, Some(NODES), &[], &[]),
            Self::Proxy => Request::with_key(key, PROXY_USER, None, &[], &[]),
            Self::Serving => Request::with_key(key, &user, Some(NODES), &names, &addresses),
        }?)
    }
}

/// Requests a node's certificates with one client.
pub(crate) struct Requester<'a> {
    pub(crate) client: &'a Client,
    pub(crate) node: &'a Identity,
    /// Whether the client is an administrator's, and approves its own CSRs.
    pub(crate) is_admin: bool,
}

impl Requester<'_> {
    /// Obtains a certificate: for the key of `previous`, or else for a new one.
    pub(crate) async fn obtain(
        &self,
        kind: Kind,
        previous: Option<&KeyPair>,
    ) -> anyhow::Result<KeyPair> {
        let request = kind.request(self.node, previous.map(|pair| &*pair.key))?;
        let mut object = json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
            "metadata": {"generateName": format!("{}-", kind.stem()), "annotations": {ADDRESS: self.node.addresses.primary}},
            "spec": {"request": STANDARD.encode(&request.pem), "signerName": kind.signer(), "usages": kind.usages()},
        });
        if let Some(address) = self.node.addresses.secondary {
            object["metadata"]["annotations"][SECONDARY_ADDRESS] = json!(address);
        }
        if !self.is_admin {
            object["metadata"]["labels"] = json!({LABEL: kind.stem()});
        }
        if let Some(previous) = previous.filter(|_| kind == Kind::Kubelet) {
            object["metadata"]["annotations"][PREVIOUS] = previous.cert.clone().into();
        }
        let created = when_authorized(|| call::create(self.client, PATH, &object)).await;
        let created = created.map_err(|error| anyhow!("failed to create a CSR: {error}"))?;
        let name = call::text(&created, "/metadata/name");
        if self.is_admin {
            self.approve(name).await?;
        }
        Ok(KeyPair {
            cert: self.certificate(name).await?,
            key: request.key_pem().to_owned(),
        })
    }

    async fn approve(&self, name: &str) -> anyhow::Result<()> {
        let path = format!("{PATH}/{name}/approval");
        let approving = call::edit(self.client, &path, |csr| {
            // The cluster approves some requests automatically.
            if condition(csr, "Approved").is_some() {
                return Ok(false);
            }
            csr["status"]["conditions"] = json!([{
                "type": "Approved", "status": "True", "reason": "NodeJoins",
                "message": "This CSR was approved by pintle join.",
            }]);
            Ok(true)
        });
        let approved = approving.await.map(drop);
        approved.with_context(|| format!("failed to approve CSR {name}"))
    }

    /// Waits for the outcome of a CSR.
    async fn certificate(&self, name: &str) -> anyhow::Result<String> {
        let deadline = Instant::now() + SIGNING_TIMEOUT;
        let mut backoff = Backoff::new(FIRST_POLL, SLOWEST_POLL);
        let path = format!("{PATH}/{name}");
        loop {
            tokio::time::sleep(backoff.next_delay()).await;
            let cause = match call::get(self.client, &path).await {
                Ok(csr) => {
                    if let Some(refusal) = condition(&csr, "Denied").or(condition(&csr, "Failed")) {
                        bail!("{}", call::text(refusal, "/message"));
                    }
                    if let Some(certificate) = csr["status"]["certificate"].as_str() {
                        return Ok(String::from_utf8(STANDARD.decode(certificate)?)?);
                    }
                    match condition(&csr, "Approved") {
                        Some(_) => "is the controller manager running?".to_owned(),
                        None => "it has not been approved".to_owned(),
                    }
                }
                Err(error) if matches!(error.code(), Some(401 | 403 | 404)) => {
                    bail!("failed to get CSR {name}: {error}")
                }
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                bail!("timed out waiting for CSR {name} to be signed: {cause}");
            }
        }
    }
}

/// A CSR's condition of one type.
pub(super) fn condition<'a>(csr: &'a Value, kind: &str) -> Option<&'a Value> {
    let conditions = call::array(csr, "/status/conditions");
    conditions.iter().find(|it| it["type"] == kind)
}
