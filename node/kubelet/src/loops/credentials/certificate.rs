//! A certificate with its key, and its files in the kubelet's certificate directory.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use kube::config::AuthInfo;
use reconcile::process::Failure;
use serde_json::json;
use x509_parser::extensions::GeneralName;

/// Which of the kubelet's certificates is meant.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Client,
    Server,
}

impl Purpose {
    /// The symlink to the file with the current certificate and key.
    pub(super) fn current(self, dir: &Path) -> PathBuf {
        dir.join(format!("{}current.pem", self.prefix()))
    }

    fn prefix(self) -> &'static str {
        match self {
            Self::Client => "kubelet-client-",
            Self::Server => "kubelet-server-",
        }
    }
}

/// A certificate chain and its private key.
pub(super) struct Certificate {
    chain: String,
    key: String,
    pub(super) not_before: Timestamp,
    pub(super) not_after: Timestamp,
    /// The host names and IP addresses that it is for.
    pub(super) names: BTreeSet<String>,
}

impl Certificate {
    /// Takes the certificates of one PEM text and the key of another. Both may be the same text.
    pub(super) fn parse(chain: &str, key: &str) -> Result<Self, Failure> {
        let chain = blocks(chain, "CERTIFICATE");
        let key = blocks(key, "PRIVATE KEY");
        if chain.is_empty() || key.is_empty() {
            return Err("expected a PEM certificate and a private key".into());
        }
        let (_, pem) = x509_parser::pem::parse_x509_pem(chain.as_bytes())
            .map_err(|error| error.to_string())?;
        let parsed = pem.parse_x509().map_err(|error| error.to_string())?;
        let (validity, names) = (parsed.validity(), parsed.subject_alternative_name()?);
        let names = names.iter().flat_map(|it| &it.value.general_names);
        Ok(Self {
            names: names.filter_map(host).collect(),
            chain,
            key,
            not_before: Timestamp::from_second(validity.not_before.timestamp())?,
            not_after: Timestamp::from_second(validity.not_after.timestamp())?,
        })
    }

    /// The certificate of a kubeconfig's user, embedded or in files.
    pub(super) fn of_kubeconfig(user: &AuthInfo) -> Result<Self, Failure> {
        // Only serialization reveals the key.
        let user = serde_json::to_value(user)?;
        let read = |field: &str| -> Result<String, Failure> {
            match (user[format!("{field}-data")].as_str(), user[field].as_str()) {
                (Some(data), _) => Ok(String::from_utf8(STANDARD.decode(data)?)?),
                (None, Some(path)) => Ok(fs::read_to_string(path)?),
                (None, None) => Err(format!("the user has no {field}").into()),
            }
        };
        Self::parse(&read("client-certificate")?, &read("client-key")?)
    }

    /// Reads the current certificate of a directory.
    pub(super) fn load(dir: &Path, purpose: Purpose) -> Result<Self, Failure> {
        let pem = fs::read_to_string(purpose.current(dir))?;
        Self::parse(&pem, &pem)
    }

    /// Makes this the current certificate of a directory, atomically, and removes the previous one.
    pub(super) fn store(&self, dir: &Path, purpose: Purpose) -> Result<(), Failure> {
        let prefix = purpose.prefix();
        let name = format!(
            "{prefix}{}.pem",
            Timestamp::now().strftime("%Y-%m-%d-%H-%M-%S")
        );
        let (file, current) = (dir.join(name), purpose.current(dir));
        let previous = fs::read_link(&current).ok();
        let write = || {
            osutil::fs::create_private_dir(dir)?;
            osutil::fs::write_private(&file, format!("{}{}", self.chain, self.key).as_bytes())?;
            let link = dir.join(format!("{prefix}updated.pem"));
            // A crash may have left it.
            let _ = fs::remove_file(&link);
            std::os::unix::fs::symlink(&file, &link)?;
            fs::rename(&link, &current)?;
            osutil::fs::sync_name(&current)
        };
        write().map_err(|error| format!("failed to write {}: {error}", current.display()))?;
        let is_ours = |path: &Path| {
            path.to_string_lossy()
                .starts_with(&*dir.join(prefix).to_string_lossy())
        };
        if let Some(previous) = previous.filter(|previous| *previous != file && is_ours(previous)) {
            // A leftover only takes space.
            let _ = fs::remove_file(previous);
        }
        Ok(())
    }

    /// The credentials of a client that presents this certificate.
    pub(super) fn auth_info(&self) -> serde_json::Result<AuthInfo> {
        serde_json::from_value(json!({
            "client-certificate-data": STANDARD.encode(&self.chain),
            "client-key-data": STANDARD.encode(&self.key),
        }))
    }

    /// When to renew: after 70% to 90% of the lifetime, for a `jitter` from 0 to 1, so that nodes do not renew together.
    pub(super) fn renewal_time(&self, jitter: f64) -> Timestamp {
        let lifetime = self.not_after.duration_since(self.not_before);
        let time = self
            .not_before
            .checked_add(lifetime.mul_f64(0.7 + 0.2 * jitter));
        time.unwrap_or(self.not_after)
    }
}

/// The PEM blocks whose label ends with `label`. They may be indented.
fn blocks(pem: &str, label: &str) -> String {
    let lines: Vec<&str> = pem.lines().map(str::trim).collect();
    api::pem::blocks(&lines.join("\n"))
        .into_iter()
        .filter(|block| block.label.ends_with(label))
        .map(|block| block.text)
        .collect()
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(&[a, b, c, d]) => Some(IpAddr::from([a, b, c, d]).to_string()),
        GeneralName::IPAddress(bytes) => {
            Some(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_string())
        }
        _ => None,
    }
}
