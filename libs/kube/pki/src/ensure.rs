//! Cluster PKI bootstrap: creates or renews all of a cluster's certificates and keys.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rcgen::KeyPair;

use crate::leaf::{self, CertificateSpec};
use crate::{Names, Pair, PkiError, authority, files};

/// The key that signs ServiceAccount tokens.
#[derive(Clone, PartialEq, Eq)]
pub struct SigningKey {
    /// The private key's path.
    pub private: PathBuf,
    /// The public key's path.
    pub public: PathBuf,
    /// The private key in PKCS #8, PEM. A generated one is ECDSA on P-256.
    pub private_pem: String,
    /// The public key (SubjectPublicKeyInfo), PEM.
    pub public_pem: String,
}

/// The certificates and keys that [`ensure`] maintains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pki {
    /// The cluster CA.
    pub ca: Pair,
    /// The front proxy CA.
    pub front_proxy_ca: Pair,
    /// The etcd CA.
    pub store_ca: Pair,
    /// The API server's serving certificate.
    pub api_server: Pair,
    /// The API server's client certificate for kubelets.
    pub kubelet_client: Pair,
    /// The API server's client certificate for aggregated API servers.
    pub front_proxy_client: Pair,
    /// `kubernetes-admin` of `system:masters`.
    pub admin: Pair,
    /// `system:kube-controller-manager`.
    pub controller_manager: Pair,
    /// `system:kube-scheduler`.
    pub scheduler: Pair,
    /// `system:node:<node>` of `system:nodes`.
    pub kubelet: Pair,
    /// The kubelet's serving certificate.
    pub kubelet_server: Pair,
    /// The store's serving certificate.
    pub store_server: Pair,
    /// The store's peer certificate.
    pub store_peer: Pair,
    /// The API server's client certificate for the store.
    pub store_client: Pair,
    /// The key that signs ServiceAccount tokens.
    pub service_account: SigningKey,
}

/// Creates a cluster's missing certificates and keys in a directory, and renews those that are due at `now`. Leaf
/// certificates are renewed after two thirds of their year, or when `names` changed; CAs after two thirds of ten years,
/// with the same key. The ServiceAccount key is never replaced.
///
/// # Errors
/// An I/O error, a damaged or incomplete CA, or a name that is invalid in a certificate.
pub fn ensure(dir: &Path, names: &Names, now: SystemTime) -> Result<Pki, PkiError> {
    ensure_with_lifetime(dir, names, now, leaf::VALIDITY)
}

/// As [`ensure`], with another lifetime than a year for the certificates of servers and clients. One that lasts
/// longer is replaced.
///
/// # Errors
/// Those of [`ensure`].
pub fn ensure_with_lifetime(
    dir: &Path,
    names: &Names,
    now: SystemTime,
    lifetime: Duration,
) -> Result<Pki, PkiError> {
    files::create_directory(dir)?;
    files::create_directory(&dir.join("etcd"))?;
    let ca = authority::ensure(dir, "ca", "kubernetes", now)?;
    let proxies = authority::ensure(dir, "front-proxy-ca", "front-proxy-ca", now)?;
    let store = authority::ensure(dir, "etcd/ca", "etcd-ca", now)?;
    let client = |stem, common_name: &str, organization: &str| CertificateSpec {
        stem,
        common_name: common_name.into(),
        organization: (!organization.is_empty()).then(|| organization.into()),
        is_client: true,
        ..CertificateSpec::default()
    };
    let of_cluster = |spec: CertificateSpec| leaf::ensure(dir, &spec, &ca, now, lifetime);
    let of_store = |spec: CertificateSpec| leaf::ensure(dir, &spec, &store, now, lifetime);

    let (hosts, addresses) = names.of_api_server();
    let api_server = of_cluster(CertificateSpec {
        stem: "apiserver",
        common_name: "kube-apiserver".into(),
        hosts,
        addresses,
        is_server: true,
        ..CertificateSpec::default()
    })?;
    let node = format!("system:node:{}", names.node);
    let (hosts, addresses) = names.of_store();
    // Members are clients of each other, and of themselves for health checks.
    let member = |stem| CertificateSpec {
        stem,
        common_name: names.node.clone(),
        hosts: hosts.clone(),
        addresses: addresses.clone(),
        is_server: true,
        is_client: true,
        ..CertificateSpec::default()
    };
    let front_proxy = client("front-proxy-client", "front-proxy-client", "");
    Ok(Pki {
        api_server,
        kubelet_client: of_cluster(client(
            "apiserver-kubelet-client",
            "kube-apiserver-kubelet-client",
            "system:masters",
        ))?,
        front_proxy_client: leaf::ensure(dir, &front_proxy, &proxies, now, lifetime)?,
        admin: of_cluster(client("admin", "kubernetes-admin", "system:masters"))?,
        controller_manager: of_cluster(client(
            "controller-manager",
            "system:kube-controller-manager",
            "",
        ))?,
        scheduler: of_cluster(client("scheduler", "system:kube-scheduler", ""))?,
        kubelet: of_cluster(client("kubelet", &node, "system:nodes"))?,
        kubelet_server: of_cluster(CertificateSpec {
            stem: "kubelet-server",
            common_name: node.clone(),
            organization: Some("system:nodes".into()),
            hosts: hosts.clone(),
            addresses: addresses.clone(),
            is_server: true,
            ..CertificateSpec::default()
        })?,
        store_server: of_store(member("etcd/server"))?,
        store_peer: of_store(member("etcd/peer"))?,
        store_client: of_store(client(
            "apiserver-etcd-client",
            "kube-apiserver-etcd-client",
            "",
        ))?,
        service_account: signing_key(dir)?,
        ca: ca.pair,
        front_proxy_ca: proxies.pair,
        store_ca: store.pair,
    })
}

/// Loads or creates the ServiceAccount key. It is never replaced, so that issued tokens stay valid.
fn signing_key(dir: &Path) -> Result<SigningKey, PkiError> {
    let (private, public) = (dir.join("sa.key"), dir.join("sa.pub"));
    let pair = match files::read(&private)? {
        Some(pem) => crate::key::parse(&pem).map_err(|why| PkiError::malformed(&private, why))?,
        None => {
            let pair = KeyPair::generate().map_err(PkiError::make("sa.key"))?;
            files::write(&private, &pair.serialize_pem())?;
            pair
        }
    };
    let public_pem = pair.public_key_pem();
    if files::read(&public)?.as_ref() != Some(&public_pem) {
        files::write(&public, &public_pem)?;
    }
    Ok(SigningKey {
        private_pem: pair.serialize_pem(),
        private,
        public,
        public_pem,
    })
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("SigningKey");
        shown.field("public", &self.public).finish_non_exhaustive()
    }
}
