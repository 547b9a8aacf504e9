//! The connection and the identities of each hollow node.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::config::AuthInfo;
use kube::{Client, Config};
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair};
use reconcile::client;
use reconcile::process::Failure;

use crate::flags::Flags;

/// The clients of one node, which share a connection.
#[derive(Clone)]
pub(crate) struct Clients {
    pub(crate) kubelet: Client,
    pub(crate) proxy: Client,
}

pub(crate) struct Connector {
    config: Config,
    ca: Option<Issuer<'static, KeyPair>>,
    /// The key of all nodes' certificates. It never leaves this process.
    key: KeyPair,
}

impl Connector {
    pub(crate) async fn new(flags: &Flags) -> Result<Self, Failure> {
        let mut config = client::config(client::read_kubeconfig(&flags.kubeconfig)?).await?;
        client::set_user_agent(&mut config, "kubelet");
        let load = |directory: &Path| {
            read_ca(directory).map_err(|error| {
                format!("failed to read the CA in {}: {error}", directory.display())
            })
        };
        Ok(Self {
            config,
            ca: flags.pki_dir.as_deref().map(load).transpose()?,
            key: KeyPair::generate()?,
        })
    }

    pub(crate) fn connect(&self, node: &str) -> Result<Clients, Failure> {
        let mut config = self.config.clone();
        if let Some(ca) = &self.ca {
            config.auth_info = issue(ca, &self.key, node)?;
        }
        let kubelet = client::bundle_watches(client::connect_multiplexed(config)?);
        let proxy = match self.ca {
            Some(_) => client::as_kube_proxy(kubelet.clone(), None),
            None => kubelet.clone(),
        };
        Ok(Clients { kubelet, proxy })
    }
}

fn read_ca(directory: &Path) -> Result<Issuer<'static, KeyPair>, Failure> {
    let read = |name| std::fs::read_to_string(directory.join(name));
    let key = KeyPair::from_pem(&pki::to_pkcs8(&read("ca.key")?)?)?;
    Ok(Issuer::from_ca_cert_pem(&read("ca.crt")?, key)?)
}

fn issue(ca: &Issuer<'_, KeyPair>, key: &KeyPair, node: &str) -> Result<AuthInfo, rcgen::Error> {
    let mut params = CertificateParams::default();
    params
        .distinguished_name
        .push(DnType::CommonName, format!("system:node:{node}"));
    params
        .distinguished_name
        .push(DnType::OrganizationName, "system:nodes");
    params
        .extended_key_usages
        .push(ExtendedKeyUsagePurpose::ClientAuth);
    // Pintle rejects a certificate from before the deletion of a Node with this name.
    params.not_before = std::time::SystemTime::now().into();
    Ok(AuthInfo {
        client_certificate_data: Some(STANDARD.encode(params.signed_by(key, ca)?.pem())),
        client_key_data: Some(STANDARD.encode(key.serialize_pem()).into()),
        ..AuthInfo::default()
    })
}
