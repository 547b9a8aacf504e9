//! CertificateSigningRequest (CSR) controllers: auto-approve kubelet CSRs, sign approved CSRs and delete old ones.
//!
//! Source of the rules: Kubernetes, `pkg/controller/certificates`.

pub mod rules;
pub(crate) mod sign;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::certificates::v1::{
    CertificateSigningRequest, CertificateSigningRequestCondition,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{Client, ResourceExt};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, call};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::resync;
use crate::shared_informer::Grace;
use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use rules::Request;
pub(crate) use sign::Signer;

const NAME: &str = "certificatesigningrequest-controller";
/// How long a CSR is kept after it was approved, denied or has failed.
const DECIDED_TTL: Duration = Duration::from_secs(60 * 60);
/// How long a pending CSR is kept.
const PENDING_TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// The controller that approves, signs and cleans up CSRs.
#[derive(Debug)]
pub(crate) struct Certificates {
    informers: SharedInformers,
    signer: Option<Signer>,
    approves: bool,
}

impl Certificates {
    /// Creates the controller on the shared informers. Without a signer requests are approved and end, but are not signed.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers, signer: Option<Signer>) -> Self {
        let informers = informers.clone();
        Self {
            informers,
            signer,
            approves: true,
        }
    }

    /// Sets whether the requests of kubelets are approved automatically.
    pub(crate) fn with_approval(self, approves: bool) -> Self {
        Self { approves, ..self }
    }

    async fn sync(&self, client: &Client, name: String) -> Result<Next, Error> {
        let Some(request) = self.informers.requests.find("", &name) else {
            return Ok(Next::Done);
        };
        let left = time_left(&request, Timestamp::now());
        if left.is_zero() {
            match self
                .informers
                .requests
                .delete(client, &*request, Grace::Own)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(()) | Err(_) => return Ok(Next::Done),
            }
        }
        let is = |kind| condition(&request, kind).is_some();
        let is_signed = request
            .status
            .as_ref()
            .is_some_and(|status| status.certificate.is_some());
        if !is_signed && !is("Denied") && !is("Failed") {
            if is("Approved") {
                self.sign(client, &request).await?;
            } else if self.approves {
                self.approve(client, &request).await?;
            }
        }
        Ok(Next::After(left))
    }

    /// Approves a kubelet's CSR if a SubjectAccessReview allows its requester.
    async fn approve(
        &self,
        client: &Client,
        request: &CertificateSigningRequest,
    ) -> Result<(), Error> {
        let spec = &request.spec;
        let usages = spec.usages.clone().unwrap_or_default();
        let parsed = Request::parse(&spec.request.0).map_err(malformed)?;
        if spec.signer_name != rules::KUBELET || parsed.check(rules::KUBELET, &usages).is_err() {
            return Ok(());
        }
        let is_self = spec.username.as_ref() == Some(&parsed.common_name);
        let own = "Auto approving self kubelet client certificate after SubjectAccessReview.";
        let other = "Auto approving kubelet client certificate after SubjectAccessReview.";
        for (subresource, message) in [("selfnodeclient", own), ("nodeclient", other)] {
            if subresource == "selfnodeclient" && !is_self {
                continue;
            }
            let review = json!({
                "apiVersion": "authorization.k8s.io/v1",
                "kind": "SubjectAccessReview",
                "spec": {
                    "user": spec.username, "uid": spec.uid, "groups": spec.groups, "extra": spec.extra,
                    "resourceAttributes": {
                        "group": "certificates.k8s.io", "resource": "certificatesigningrequests",
                        "verb": "create", "subresource": subresource, "version": "*",
                    },
                },
            });
            let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
            let review = call::create(client, path, &review).await?;
            if review["status"]["allowed"] != true {
                continue;
            }
            let approved = with_condition(request, "Approved", "AutoApproved", message);
            self.informers
                .requests
                .replace_subresource(client, &approved, "approval")
                .await?;
            return Ok(());
        }
        Ok(())
    }

    async fn sign(
        &self,
        client: &Client,
        request: &CertificateSigningRequest,
    ) -> Result<(), Error> {
        let Some(signer) = &self.signer else {
            return Ok(());
        };
        let spec = &request.spec;
        let ours = [rules::SERVING, rules::KUBELET, rules::CLIENT, rules::LEGACY];
        if !ours.contains(&spec.signer_name.as_str()) {
            return Ok(());
        }
        let usages = spec.usages.clone().unwrap_or_default();
        let parsed = Request::parse(&spec.request.0).map_err(malformed)?;
        let changed = match parsed.check(&spec.signer_name, &usages) {
            Err(why) => with_condition(
                request,
                "Failed",
                "SignerValidationFailure",
                &why.to_string(),
            ),
            Ok(()) => {
                let now = Timestamp::now();
                let seconds = spec.expiration_seconds;
                let certificate = signer.sign(&spec.request.0, &usages, seconds, now);
                let certificate = certificate.map_err(malformed)?;
                let mut changed = request.clone();
                let status = changed.status.get_or_insert_default();
                status.certificate = Some(ByteString(certificate.into_bytes()));
                changed
            }
        };
        self.informers
            .requests
            .replace_status(client, &changed)
            .await?;
        Ok(())
    }
}

#[async_trait]
impl Controller for Certificates {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named("certificate"));
        let add = queue.clone();
        let requests = &self.informers.requests;
        let _requests = requests.listen(&client, move |change| add.add(change.key.name.clone()));
        requests.synced().await;
        let keys = || resync::names(requests.keys());
        work(&stop, &queue, WORKERS, NAME, keys, |name| {
            self.sync(&client, name)
        })
        .await
    }
}

fn condition<'a>(
    request: &'a CertificateSigningRequest,
    kind: &str,
) -> Option<&'a CertificateSigningRequestCondition> {
    let mut all = request.status.as_ref()?.conditions.iter().flatten();
    all.find(|condition| condition.type_ == kind)
}

fn with_condition(
    request: &CertificateSigningRequest,
    kind: &str,
    reason: &str,
    message: &str,
) -> CertificateSigningRequest {
    let mut changed = request.clone();
    let now = Some(Time(Timestamp::now()));
    let condition = CertificateSigningRequestCondition {
        last_transition_time: now.clone(),
        last_update_time: now,
        message: Some(message.to_owned()),
        reason: Some(reason.to_owned()),
        status: "True".to_owned(),
        type_: kind.to_owned(),
    };
    let status = changed.status.get_or_insert_default();
    status.conditions.get_or_insert_default().push(condition);
    changed
}

/// The time until a CSR is deleted.
fn time_left(request: &CertificateSigningRequest, now: Timestamp) -> Duration {
    let passed = |since: Option<&Time>| {
        let since = since.map_or(now, |time| time.0);
        Duration::try_from(since.duration_until(now)).unwrap_or_default()
    };
    let conditions = request
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_ref());
    let decided = conditions.into_iter().flatten();
    let decided = decided.map(|condition| passed(condition.last_update_time.as_ref()));
    match decided.max() {
        Some(passed) => DECIDED_TTL.saturating_sub(passed),
        None => PENDING_TTL.saturating_sub(passed(request.creation_timestamp().as_ref())),
    }
}

fn malformed(error: impl std::error::Error) -> Error {
    Error::Malformed(error.to_string())
}
