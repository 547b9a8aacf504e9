//! Settings that a cluster brought along in `pintle import`: lists among the cluster's files, one item on each line.

use std::path::Path;
use std::{fs, io};

use anyhow::Context;

/// Further names and addresses in the API server's certificate.
pub(crate) const API_NAMES: &str = "api-names";
/// The issuers of service account tokens; the first is that of new tokens.
pub(crate) const ISSUERS: &str = "service-account-issuers";
/// The issuer of a cluster that has no list.
pub(crate) const DEFAULT_ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

/// Reads a list. A cluster without the file has an empty one.
pub(crate) fn list(data_dir: &Path, name: &str) -> anyhow::Result<Vec<String>> {
    let path = data_dir.join("pki").join(name);
    let text = match fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        text => text.with_context(|| format!("failed to read {}", path.display()))?,
    };
    Ok(text.split_whitespace().map(str::to_owned).collect())
}

/// The `--service-account-issuer` flags of the cluster's API servers.
pub(crate) fn issuer_flags(data_dir: &Path) -> anyhow::Result<Vec<String>> {
    let mut issuers = list(data_dir, ISSUERS)?;
    if issuers.is_empty() {
        issuers.push(DEFAULT_ISSUER.to_owned());
    }
    let flag = |issuer| format!("--service-account-issuer={issuer}");
    Ok(issuers.into_iter().map(flag).collect())
}
