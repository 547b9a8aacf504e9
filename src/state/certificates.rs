//! The certificates in the data directory of a server or node, and when they expire.

use std::path::Path;
use std::time::SystemTime;
use std::{fs, io};

use anyhow::Context;
use jiff::Timestamp;
use pki::CertificateInfo;
use sha2::{Digest as _, Sha256};

/// The expiry of one certificate.
#[derive(Clone, Debug, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Expiry {
    /// Its path below `pki/` without the extension, such as `etcd/peer`.
    pub(crate) name: String,
    #[serde(serialize_with = "as_text")]
    pub(crate) expires: Timestamp,
    /// Whether it is past the time of its renewal.
    pub(crate) is_due: bool,
}

/// Lists the certificates of a data directory, the first to expire first.
pub(crate) fn list(data_dir: &Path) -> anyhow::Result<Vec<Expiry>> {
    let mut all = Vec::new();
    for prefix in ["", "etcd/"] {
        let dir = data_dir.join("pki").join(prefix);
        let entries = match fs::read_dir(&dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.with_context(|| format!("failed to read {}", dir.display()))?,
        };
        for entry in entries {
            let entry = entry?;
            let file_name = entry.file_name();
            let Some(stem) = file_name.to_str().and_then(|it| it.strip_suffix(".crt")) else {
                continue;
            };
            let info = read(&entry.path())?;
            all.push(Expiry {
                name: format!("{prefix}{stem}"),
                expires: info.not_after().try_into()?,
                is_due: info.renewal_time() <= SystemTime::now(),
            });
        }
    }
    all.sort_by(|one, other| (one.expires, &one.name).cmp(&(other.expires, &other.name)));
    Ok(all)
}

/// Parses the first certificate of a PEM file.
pub(crate) fn read(path: &Path) -> anyhow::Result<CertificateInfo> {
    let failed = || format!("failed to read {}", path.display());
    let pem = fs::read_to_string(path).with_context(failed)?;
    let info = CertificateInfo::of(&pem).map_err(anyhow::Error::msg);
    info.with_context(failed)
}

fn as_text<S: serde::Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(time)
}

/// The cluster ID: the beginning of the SHA-256 of the first CA's public key. It outlasts renewals and restores, and
/// later CAs have it in their names.
pub(crate) fn cluster_id(ca: &str) -> Option<String> {
    let info = CertificateInfo::of(ca).ok()?;
    let is_hex =
        |text: &str, length| text.len() == length && text.bytes().all(|it| it.is_ascii_hexdigit());
    match *Vec::from_iter(info.common_name.split('-')) {
        ["pintle", id, rotation] if is_hex(id, 12) && is_hex(rotation, 8) => Some(id.to_owned()),
        _ => Some(format!("{:x}", Sha256::digest(&info.public_key))[..12].to_owned()),
    }
}

/// The name of the cluster CA that a rotation generates.
pub(crate) fn successor_name(cluster_id: &str, rotation: &str) -> String {
    format!("pintle-{cluster_id}-{rotation}")
}
