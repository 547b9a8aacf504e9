//! Encryption of Secrets at rest: the key file of a new cluster, and the check that encrypted data has one.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use apiserver::storage::Route;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use proto::etcdserverpb::RangeRequest;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};

/// The beginning of every encrypted value in the store.
pub(crate) const PREFIX: &[u8] = b"k8s:enc:";
const FILE: &str = "pki/encryption.yaml";

/// Generates the EncryptionConfiguration if the cluster is new.
pub(crate) fn settle(data_dir: &Path) -> anyhow::Result<()> {
    if !crate::state::data_dir::is_new_cluster(data_dir) || data_dir.join(FILE).exists() {
        return Ok(());
    }
    let path = data_dir.join(FILE);
    osutil::fs::create_private_dir(osutil::fs::parent(&path))
        .and_then(|()| osutil::fs::write_private(&path, generate().as_bytes()))
        .with_context(|| format!("failed to write {}", path.display()))
}

/// The cluster's EncryptionConfiguration file, if it has one.
pub(crate) fn file(data_dir: &Path) -> Option<PathBuf> {
    Some(data_dir.join(FILE)).filter(|path| path.symlink_metadata().is_ok())
}

/// Checks, for a server without an EncryptionConfiguration, that the last Secret written is not encrypted.
pub(crate) async fn check_not_needed(data_dir: &Path, store: Route) -> anyhow::Result<()> {
    let request = RangeRequest {
        key: "/registry/secrets/".into(),
        range_end: "/registry/secrets0".into(),
        sort_target: SortTarget::Mod.into(),
        sort_order: SortOrder::Descend.into(),
        limit: 1,
        ..RangeRequest::default()
    };
    // A store that fails is reported by the API server.
    let Ok(response) = KvClient::new(store).range(request).await else {
        return Ok(());
    };
    let secrets = response.into_inner().kvs;
    if secrets.iter().any(|it| it.value.starts_with(PREFIX)) {
        bail!(
            "the cluster's Secrets are encrypted, but their key file {} is missing: copy it from another server, or \
             from a snapshot with `tar -xf SNAPSHOT -C {} {FILE}`",
            data_dir.join(FILE).display(),
            osutil::shell::path(data_dir)
        );
    }
    Ok(())
}

/// Uses secretbox because, unlike AES-GCM with random nonces, its key does not wear out.
fn generate() -> String {
    let secret = BASE64_STANDARD.encode(rand::random::<[u8; 32]>());
    // Stored values name their key, so that the file of another cluster is recognizable.
    let name = rand::random::<u32>();
    format!(
        "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - secretbox:
          keys:
            - name: key-{name:08x}
              secret: {secret}
      - identity: {{}}
"
    )
}
