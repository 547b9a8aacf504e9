//! Pod certificate projections: generates a key, has its signer certify it by a PodCertificateRequest, and repeats that
//! when the signer asks for a refresh. Keys exist only in memory and in the pod's volume, from which a restarted
//! kubelet takes them back until it has a new certificate.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Pod, PodCertificateProjection};
use pki::StubRequest;
use reconcile::call::{self, text};
use reconcile::discovery::Resource;
use reconcile::events::EventType;
use reconcile::time::add;
use serde_json::{Value, json};

use crate::base::pod::PodExt;
use crate::base::references;
use crate::host::pod_dir;
use crate::state::shared::Shared;

/// A pending request is polled at half its age, within these bounds.
const MIN_POLL: SignedDuration = SignedDuration::from_millis(250);
const MAX_POLL: SignedDuration = SignedDuration::from_secs(10);
/// After this time a request that is still pending is replaced; it may have been deleted.
const REQUEST_TIMEOUT: SignedDuration = SignedDuration::from_mins(10);
/// The wait after a request was denied, or has failed.
const DENIAL_BACKOFF: SignedDuration = SignedDuration::from_mins(5);
/// The minimum time between refreshes, regardless of the signer and the clock.
const MIN_REFRESH: SignedDuration = SignedDuration::from_mins(1);
/// The largest file that is read back from a volume.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// A volume's name, and the index of a source in it.
type SourceId = (String, usize);

/// A private key and its certificate chain, both PEM.
#[derive(Clone)]
pub(crate) struct Credentials {
    pub(crate) key: String,
    pub(crate) chain: String,
}

/// The certificates of one pod.
#[derive(Clone, Default)]
pub(crate) struct PodCertificates {
    slots: BTreeMap<SourceId, Slot>,
}

#[derive(Clone, Default)]
struct Slot {
    issued: Option<Credentials>,
    pending: Option<Pending>,
    /// When to take the next step.
    due: Timestamp,
    /// Why the last step brought no certificate.
    cause: String,
}

#[derive(Clone)]
struct Pending {
    name: String,
    key: String,
    since: Timestamp,
}

/// Why a certificate was not obtained.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Key(#[from] pki::PkiError),
    #[error("the node is not registered yet")]
    NodeNotRegistered,
    #[error("failed to get the service account: {0}")]
    ServiceAccount(#[source] reconcile::Error),
    #[error("failed to create a PodCertificateRequest: {0}")]
    Create(#[source] reconcile::Error),
    #[error("PodCertificateRequest {name:?} is {condition} ({reason}): {message}")]
    NotIssued {
        name: String,
        condition: String,
        reason: String,
        message: String,
    },
}

impl fmt::Debug for PodCertificates {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_set().entries(self.slots.keys()).finish()
    }
}

impl PodCertificates {
    /// The certificate of a source, or why there is none.
    pub(crate) fn get(&self, volume: &str, index: usize) -> Result<&Credentials, &str> {
        let slot = self.slots.get(&(volume.to_owned(), index));
        let slot = slot.ok_or("the pod certificate is not issued yet")?;
        slot.issued.as_ref().ok_or(&slot.cause)
    }

    /// When [`Self::sync`] has something to do.
    pub(crate) fn due(&self) -> Option<Timestamp> {
        self.slots.values().map(|slot| slot.due).min()
    }

    /// Takes the steps that are due. A certificate is kept until its successor is issued.
    pub(crate) async fn sync(&mut self, shared: &Shared, pod: &Pod, now: Timestamp) {
        for (volume, index, source) in Vec::from_iter(references::projections(pod)) {
            let Some(source) = &source.pod_certificate else {
                continue;
            };
            let slot = self.slots.entry((volume.to_owned(), index));
            let slot = slot.or_insert_with(|| {
                let directory = pod_dir::path(&shared.config.root_dir, pod.uid());
                let directory = directory.join("volumes/kubernetes.io~projected");
                Slot {
                    issued: Credentials::read(&directory.join(volume), source),
                    ..Slot::default()
                }
            });
            if slot.due > now {
                continue;
            }
            if let Err(cause) = slot.step(shared, pod, source, now).await {
                shared
                    .failures
                    .warn("get a pod certificate", pod.full_name(), &cause);
                if slot.issued.is_some() {
                    let (events, reason) = (&shared.events, "FailedCertificateRefresh");
                    events.pod(pod, None, EventType::Warning, reason, cause.to_string());
                }
                slot.cause = cause.to_string();
            }
        }
    }
}

impl Credentials {
    /// Reads what an earlier kubelet wrote to the volume. A part that the source does not project stays empty.
    fn read(volume: &Path, source: &PodCertificateProjection) -> Option<Self> {
        let volume = beneath::Root::volume(volume).ok()?;
        let read = |path: &String| String::from_utf8(volume.read(path, FILE_BYTES_MAX).ok()?).ok();
        if let Some(path) = &source.credential_bundle_path {
            let mut key = read(path)?;
            let chain = key.split_off(key.find("-----BEGIN CERTIFICATE-----")?);
            return Some(Self { key, chain });
        }
        let part = |path: &Option<String>| path.as_ref().map_or(Some(String::new()), read);
        Some(Self {
            key: part(&source.key_path)?,
            chain: part(&source.certificate_chain_path)?,
        })
    }
}

impl Slot {
    async fn step(
        &mut self,
        shared: &Shared,
        pod: &Pod,
        source: &PodCertificateProjection,
        now: Timestamp,
    ) -> Result<(), Error> {
        let is_recent = |it: &Pending| now.duration_since(it.since) < REQUEST_TIMEOUT;
        let Some(pending) = self.pending.take().filter(is_recent) else {
            self.due = add(now, MAX_POLL);
            self.pending = Some(request(shared, pod, source, now).await?);
            self.cause = format!(
                "waiting for signer {:?} to issue the certificate",
                source.signer_name
            );
            self.due = add(now, MIN_POLL);
            return Ok(());
        };
        let path = format!("{}/{}", requests(pod), pending.name);
        // Right after the creation, the Node authorizer may not know the request yet.
        let found = call::get(&shared.client, &path).await.unwrap_or_default();
        self.observe(pending, &found["status"], now)
    }

    /// Takes the outcome from the status of the pending request.
    fn observe(&mut self, pending: Pending, status: &Value, now: Timestamp) -> Result<(), Error> {
        let poll = (now.duration_since(pending.since) / 2).clamp(MIN_POLL, MAX_POLL);
        self.due = add(now, poll);
        let outcome = &status["conditions"][0];
        match text(outcome, "/type") {
            "Issued" => {
                let refresh = text(status, "/beginRefreshAt").parse().unwrap_or(now);
                self.due = refresh.max(add(now, MIN_REFRESH));
                let chain = text(status, "/certificateChain").to_owned();
                self.issued = Some(Credentials {
                    key: pending.key,
                    chain,
                });
            }
            kind @ ("Denied" | "Failed") => {
                self.due = add(now, DENIAL_BACKOFF);
                return Err(Error::NotIssued {
                    name: pending.name,
                    condition: kind.to_owned(),
                    reason: text(outcome, "/reason").to_owned(),
                    message: text(outcome, "/message").to_owned(),
                });
            }
            _ => self.pending = Some(pending),
        }
        Ok(())
    }
}

fn requests(pod: &Pod) -> String {
    format!(
        "/apis/certificates.k8s.io/v1/namespaces/{}/podcertificaterequests",
        pod.namespace()
    )
}

/// Generates a key, and creates its PodCertificateRequest.
async fn request(
    shared: &Shared,
    pod: &Pod,
    source: &PodCertificateProjection,
    now: Timestamp,
) -> Result<Pending, Error> {
    let stub = StubRequest::new(&source.key_type)?;
    let node = shared.node().ok_or(Error::NodeNotRegistered)?;
    let accounts = Resource::core("serviceaccounts", "ServiceAccount", true);
    let path = accounts.object(pod.namespace(), references::service_account(pod));
    let account = call::get_metadata(&shared.client, &path).await;
    let account = account.map_err(Error::ServiceAccount)?;
    let request: Value = json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "PodCertificateRequest",
        "metadata": {
            "generateName": "req-",
            "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()}],
        },
        "spec": {
            "signerName": source.signer_name,
            "podName": pod.name(),
            "podUID": pod.uid(),
            "serviceAccountName": references::service_account(pod),
            "serviceAccountUID": account["metadata"]["uid"],
            "nodeName": node.metadata.name,
            "nodeUID": node.metadata.uid,
            "maxExpirationSeconds": source.max_expiration_seconds,
            "stubPKCS10Request": BASE64_STANDARD.encode(stub.der),
            "unverifiedUserAnnotations": source.user_annotations,
        },
    });
    let created = call::create(&shared.client, &requests(pod), &request).await;
    let created = created.map_err(Error::Create)?;
    Ok(Pending {
        name: text(&created, "/metadata/name").to_owned(),
        key: stub.key_pem,
        since: now,
    })
}
