//! A node's credentials in `pki/`.
//!
//! A client's certificate and key are read from its kubeconfig, which is replaced in one step; the `.crt` and `.key`
//! beside it are copies. `kubelet.kubeconfig` is written last, and marks a directory that has joined.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::connection::KeyPair;
use super::csr::Kind;

/// Whether a node has joined with this data directory.
pub(crate) fn exist(data_dir: &Path) -> bool {
    path(data_dir, Kind::Kubelet, "kubeconfig").exists()
}

/// The path of one of a certificate's files.
pub(crate) fn path(data_dir: &Path, kind: Kind, extension: &str) -> PathBuf {
    data_dir.join(format!("pki/{}.{extension}", kind.stem()))
}

pub(crate) fn ca_path(data_dir: &Path) -> PathBuf {
    data_dir.join("pki/ca.crt")
}

pub(crate) fn load(data_dir: &Path, kind: Kind) -> anyhow::Result<KeyPair> {
    if kind == Kind::Serving {
        return load_files(data_dir, kind);
    }
    let field = |name| {
        let text = kubeconfig_field(data_dir, kind, &format!("/users/0/user/{name}"))?;
        anyhow::Ok(String::from_utf8(STANDARD.decode(text)?)?)
    };
    Ok(KeyPair {
        cert: field("client-certificate-data")?,
        // A kubeconfig has it in SEC 1, and a request for a certificate needs PKCS #8.
        key: pki::to_pkcs8(&field("client-key-data")?)?,
    })
}

/// Writes a client's damaged kubeconfig again from the copies beside it. The error is that of the kubeconfig.
pub(crate) fn repair(data_dir: &Path, kind: Kind, url: Option<&str>) -> anyhow::Result<()> {
    let Err(damage) = load(data_dir, kind).and_then(|pair| pair.info()) else {
        return Ok(());
    };
    let ca = read(&ca_path(data_dir))?;
    let copy = load_files(data_dir, kind).ok();
    let Some((pair, url)) = copy.filter(|it| it.tls_client(&ca).is_ok()).zip(url) else {
        return Err(damage);
    };
    tracing::warn!("{damage:#}, writing it again");
    save(data_dir, kind, &pair, url, &ca)
}

/// The URL in the kubelet's kubeconfig.
pub(super) fn url(data_dir: &Path) -> anyhow::Result<String> {
    let url = kubeconfig_field(data_dir, Kind::Kubelet, "/clusters/0/cluster/server")?;
    Ok(url.trim_end_matches('/').to_owned())
}

pub(crate) fn save(
    data_dir: &Path,
    kind: Kind,
    pair: &KeyPair,
    url: &str,
    ca: &str,
) -> anyhow::Result<()> {
    let user = pair.info()?.common_name;
    write(&path(data_dir, kind, "key"), &pair.key)?;
    write(&path(data_dir, kind, "crt"), &pair.cert)?;
    if kind == Kind::Serving {
        return Ok(());
    }
    let text = pki::kubeconfig(url, ca, &pair.cert, &pair.key, &user);
    write(&path(data_dir, kind, "kubeconfig"), &text)
}

pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))
}

pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    osutil::fs::create_private_dir(osutil::fs::parent(path))
        .and_then(|()| osutil::fs::write_private(path, text.as_bytes()))
        .with_context(|| format!("failed to write {}", path.display()))
}

fn load_files(data_dir: &Path, kind: Kind) -> anyhow::Result<KeyPair> {
    Ok(KeyPair {
        cert: read(&path(data_dir, kind, "crt"))?,
        key: read(&path(data_dir, kind, "key"))?,
    })
}

fn kubeconfig_field(data_dir: &Path, kind: Kind, pointer: &str) -> anyhow::Result<String> {
    let path = path(data_dir, kind, "kubeconfig");
    let file = gocompat::yaml::read(read(&path)?.as_bytes()).map_or(Value::Null, |it| it.value);
    let field = file.pointer(pointer).and_then(Value::as_str);
    let field = field.with_context(|| format!("{} is damaged", path.display()))?;
    Ok(field.to_owned())
}
