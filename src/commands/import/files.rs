//! The cluster's files of an imported cluster: kubeadm's CAs and keys, and the records of its settings.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context, anyhow, bail, ensure};
use reconcile::call::{array, text};
use serde_json::Value;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

use super::contents::{AUTHENTICATION, Contents};
use super::settings::Settings;
use crate::state::settings::imported::{API_NAMES, ISSUERS};

/// Contents by their paths below `pki/`.
pub(super) type Files = BTreeMap<String, String>;

const KEPT: [&str; 5] = [
    "ca.crt",
    "ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "sa.key",
];
/// A cluster with an external etcd lacks this CA's key.
const STORE_CA: [&str; 2] = ["etcd/ca.crt", "etcd/ca.key"];
/// The names that every server's certificate has anyway.
const STANDARD_NAMES: [&str; 4] = [
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
];

/// Reads the CAs and the service account key. Keys are converted to PKCS #8, which Kubernetes reads too.
pub(super) fn keys(pki_dir: &Path) -> anyhow::Result<Files> {
    let has_store_ca = STORE_CA.iter().all(|name| pki_dir.join(name).exists());
    let mut files = Files::new();
    for name in KEPT
        .into_iter()
        .chain(STORE_CA.into_iter().filter(|_| has_store_ca))
    {
        let path = pki_dir.join(name);
        let mut pem = read(&path)
            .context("--pki-dir must hold the cluster's CAs with their keys, and sa.key")?;
        if name.ends_with(".key") {
            pem = pki::to_pkcs8(&pem).map_err(|error| anyhow!("{}: {error}", path.display()))?;
        }
        files.insert(name.to_owned(), pem);
    }
    Ok(files)
}

/// Checks that the CA is one that the snapshot's API server trusted.
pub(super) fn check_ca(files: &Files, contents: &Contents, pki_dir: &Path) -> anyhow::Result<()> {
    let public_keys = |pem: &str| {
        let key = |block: Pem| Some(block.parse_x509().ok()?.public_key().raw.to_vec());
        Vec::from_iter(blocks(pem).filter_map(key))
    };
    let trusted = public_keys(text(
        &contents.object(AUTHENTICATION),
        "/data/client-ca-file",
    ));
    let own = public_keys(&files["ca.crt"]);
    ensure!(
        trusted.is_empty() || own.iter().any(|key| trusted.contains(key)),
        "{} is not the CA of the cluster in the snapshot: pass that cluster's --pki-dir",
        pki_dir.join("ca.crt").display()
    );
    Ok(())
}

/// Adds the records of the settings, the API server's names and the EncryptionConfiguration.
pub(super) fn add_settings(
    files: &mut Files,
    settings: &mut Settings,
    contents: &Contents,
    pki_dir: &Path,
) -> anyhow::Result<()> {
    let service = settings.services.api_server().to_string();
    let certificate = read(&pki_dir.join("apiserver.crt")).unwrap_or_else(|error| {
        let warning = format!("the API server's old names are not imported: {error:#}");
        settings.warnings.push(warning);
        String::new()
    });
    let mut names = names(&certificate);
    names.retain(|name| !STANDARD_NAMES.contains(&&**name) && *name != service);
    for (name, lines) in [
        ("service-cidr", vec![settings.services.to_string()]),
        ("cluster-cidr", vec![settings.pods.record_text()]),
        (ISSUERS, settings.issuers.clone()),
        (API_NAMES, names),
    ] {
        files.insert(name.to_owned(), lines.join("\n") + "\n");
    }
    let used = contents.encryption_keys();
    let Some(path) = &settings.encryption else {
        ensure!(
            used.is_empty(),
            "the snapshot has encrypted objects: pass --encryption-provider-config"
        );
        return Ok(());
    };
    let config = read(path).context("pass the cluster's --encryption-provider-config")?;
    // A parser's error may quote a key.
    let parsed = gocompat::yaml::read(config.as_bytes()).map_or(Value::Null, |it| it.value);
    let shown = path.display();
    ensure!(
        text(&parsed, "/kind").starts_with("EncryptionConfig"),
        "{shown} is not an EncryptionConfiguration"
    );
    let configured = encryption_keys(&parsed);
    if used
        .iter()
        .copied()
        .chain(configured.iter().map(|it| &**it))
        .any(|key| key.starts_with("kms:v1:"))
    {
        bail!("the cluster uses KMS v1, which Pintle does not support: migrate to KMS v2 first");
    }
    if let Some(key) = used
        .iter()
        .find(|key| !configured.iter().any(|it| it == *key))
    {
        bail!(
            "the snapshot has objects that are encrypted with the key {key:?}, which {shown} lacks"
        );
    }
    files.insert("encryption.yaml".to_owned(), config);
    Ok(())
}

/// Generates a CA for the store if the cluster has none.
pub(super) fn add_store_ca(files: &mut Files, scratch: &Path) -> anyhow::Result<()> {
    if !files.contains_key(STORE_CA[0]) {
        let ca = pki::ensure(
            &scratch.join("generated"),
            &pki::Names::default(),
            SystemTime::now(),
        )?
        .store_ca;
        files.extend(
            STORE_CA
                .map(str::to_owned)
                .into_iter()
                .zip([ca.cert_pem, ca.key_pem]),
        );
    }
    Ok(())
}

/// The keys of an EncryptionConfiguration, named as stored values name them.
fn encryption_keys(config: &Value) -> Vec<String> {
    let providers = array(config, "/resources")
        .iter()
        .flat_map(|it| array(it, "/providers"));
    let mut keys = Vec::new();
    for (kind, provider) in providers.filter_map(Value::as_object).flatten() {
        if kind == "kms" {
            let version = provider["apiVersion"].as_str().unwrap_or("v1");
            keys.push(format!("kms:{version}:{}", text(provider, "/name")));
        }
        for key in array(provider, "/keys") {
            // A stored value's key name is read up to its first colon.
            let name = text(key, "/name").split(':').next().unwrap_or_default();
            keys.push(format!("{kind}:v1:{name}"));
        }
    }
    keys
}

/// The DNS names and addresses of the first certificate.
fn names(pem: &str) -> Vec<String> {
    let name = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(host) => Some((*host).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let short = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = short.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    };
    let names = blocks(pem).next().and_then(|block| {
        let certificate = block.parse_x509().ok()?;
        let names = certificate.subject_alternative_name().ok()??;
        Some(names.value.general_names.iter().filter_map(name).collect())
    });
    names.unwrap_or_default()
}

fn blocks(pem: &str) -> impl Iterator<Item = Pem> {
    Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok)
}

fn read(path: &Path) -> anyhow::Result<String> {
    osutil::fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))
}
