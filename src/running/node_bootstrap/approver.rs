//! The approver of the CSRs of joining and renewing nodes; [`policy`] has its rules.
//!
//! It runs on every server. That is safe because it reads the cluster's current state for each CSR, and writes only
//! with preconditions.

mod policy;
mod reserved;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use apiserver::server::Server;
use async_trait::async_trait;
use controllers::token_cleaner::TokenCleaner;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use kube::{Api, Client};
use reconcile::informer::{self, Change, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, FailureLog, call, supervise};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::csr::{self, ADDRESS, Kind, LABEL, condition};
use super::{credentials, network, removal};
use crate::operations::join_token::objects::{self, ONE_TIME, USED_BY, annotation};
use crate::running::rbac;
use crate::state::data_dir::rotation::Rotation;
use policy::{Application, ClusterState};

/// The annotation with the UID of the CSR that used a one-time token, so that its approval can be retried.
const USED_FOR: &str = "pintle.io/used-for";
/// How long a name stays taken between the approval of a join and the registration of its Node.
const REGISTRATION_TIME: SignedDuration = SignedDuration::from_secs(30);
/// How long after the approval of its join a machine without a Node gets its other certificates.
const ENROLLMENT_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Prepares a server for joining nodes: publishes the pod CIDR, and starts the approver and the token cleaner.
pub(crate) async fn start(server: &Arc<Server>, data_dir: &Path, stop: &CancellationToken) {
    let client = rbac::client(server, "system:node-approver", &["system:masters"]);
    if let Err(error) = network::publish(&client, data_dir).await {
        tracing::warn!("{error:#}");
    }
    let data_dir = data_dir.to_owned();
    tokio::spawn(supervise(
        vec![Arc::new(Approver {
            server: server.clone(),
            data_dir,
        })],
        client,
        stop.clone(),
    ));
    let client = rbac::client(
        server,
        "system:serviceaccount:kube-system:token-cleaner",
        &[],
    );
    tokio::spawn(supervise(
        vec![Arc::new(TokenCleaner)],
        client,
        stop.clone(),
    ));
}

struct Approver {
    server: Arc<Server>,
    data_dir: PathBuf,
}

#[async_trait]
impl Controller for Approver {
    fn name(&self) -> &'static str {
        "node-csr-approver"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let (queue, failures) = (Queue::<String>::default(), FailureLog::default());
        let following = informer::follow(
            Api::<CertificateSigningRequest>::all(client.clone()),
            informer::config().labels(LABEL),
            Store::default(),
            |csr| csr.status.and_then(|it| it.conditions).is_none(),
            |change| match change {
                Change::Applied(key, is_pending) if *is_pending => queue.add(key.name),
                _ => {}
            },
        );
        let (client, failures) = (&client, &failures);
        let working = queue.run(1, |name: String| async move {
            let Err(error) = self.decide(client, &name).await else {
                failures.clear("decide CSR", &name);
                return Next::Done;
            };
            failures.transient("decide CSR", &name, format!("{error:#}"));
            Next::Retry
        });
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            () = following => Ok(()),
            never = working => match never {},
        }
    }
}

impl Approver {
    async fn decide(&self, client: &Client, name: &str) -> anyhow::Result<()> {
        let path = format!("{}/{name}", csr::PATH);
        let mut csr = match call::get(client, &path).await {
            Err(error) if error.is_not_found() => return Ok(()),
            csr => csr?,
        };
        if !call::array(&csr, "/status/conditions").is_empty() {
            return Ok(());
        }
        let refusal = match Application::parse(&csr) {
            Ok(application) => self.review(client, &csr, &application).await?,
            Err(denial) => Some(denial.to_string()),
        };
        let (kind, message) = match &refusal {
            Some(refusal) => ("Denied", refusal.as_str()),
            None => ("Approved", "The node may have this certificate."),
        };
        csr["status"]["conditions"] =
            json!([{"type": kind, "status": "True", "reason": "NodePolicy", "message": message}]);
        match call::replace(client, &format!("{path}/approval"), &csr).await {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Returns the reason for a denial, if there is one. Otherwise a one-time token is used up.
    async fn review(
        &self,
        client: &Client,
        csr: &Value,
        application: &Application,
    ) -> anyhow::Result<Option<String>> {
        let (node, mut token) = (&application.node, None);
        let record = removal::update((&self.server, client), node, None).await?;
        if let Some(id) = &application.token {
            let secret = match call::get(client, &objects::token_path(id)).await {
                Err(error) if error.is_not_found() => {
                    return Ok(Some(format!("the token {id} has expired or been revoked")));
                }
                secret => secret?,
            };
            if let Some(name) = annotation(&secret, USED_BY)
                && annotation(&secret, USED_FOR) != csr["metadata"]["uid"].as_str()
            {
                return Ok(Some(format!(
                    "the one-time token {id} has already been used by {name}: create a new one"
                )));
            }
            if !record.outlast().await {
                return Ok(Some(format!(
                    "the removal of {node} is dated in the future: check the servers' clocks, and delete the \
                     ConfigMap kube-system/{}",
                    removal::name(node)
                )));
            }
            token = Some((id, secret));
        } else if !is_member(client, csr, node, record.removed).await? {
            return Ok(Some(format!(
                "the node {node} is not registered: restart `pintle join`, with a new --token if it was removed"
            )));
        } else if application.kind != Kind::Serving {
            if application.kind == Kind::Proxy {
                let key = Some(&*application.public_key);
                removal::update((&self.server, client), node, key).await?;
            }
            // A node fetches a renewed CA along with its certificates.
            if let Err(error) = objects::publish_ca(client).await {
                tracing::warn!("{error:#}");
            }
            return Ok(None);
        }
        let reserved = reserved::names(client, &self.data_dir).await?;
        let state = ClusterState {
            ca: credentials::read(&credentials::ca_path(&self.data_dir))?,
            rotation: Rotation::read(&self.data_dir)?,
            ranges: reserved::ranges(client, &self.data_dir, &reserved).await?,
            reserved,
            nodes: call::list(client, "/api/v1/nodes").await?,
            joining: match token {
                Some(_) => joining(client, Timestamp::now() - REGISTRATION_TIME).await?,
                None => HashMap::new(),
            },
            removed: record.removed,
        };
        if let Err(denial) = application.check(&state) {
            return Ok(Some(denial.to_string()));
        }
        if let Some((id, mut secret)) = token
            && annotation(&secret, ONE_TIME).is_some()
            && annotation(&secret, USED_BY).is_none()
        {
            let annotations = &mut secret["metadata"]["annotations"];
            annotations[USED_BY] = application.node.clone().into();
            annotations[USED_FOR] = csr["metadata"]["uid"].clone();
            let marked = call::replace(client, &objects::token_path(id), &secret).await;
            marked.map_err(|error| anyhow!("failed to mark the token {id} as used: {error}"))?;
        }
        Ok(None)
    }
}

/// Whether the node that made a CSR has a Node or has just joined, and was not removed since.
async fn is_member(
    client: &Client,
    csr: &Value,
    node: &str,
    removed: Option<Timestamp>,
) -> anyhow::Result<bool> {
    let removed = removed.unwrap_or(Timestamp::UNIX_EPOCH);
    if call::text(csr, "/metadata/creationTimestamp").parse::<Timestamp>()? <= removed {
        return Ok(false);
    }
    let since = removed.max(Timestamp::now() - ENROLLMENT_TIME);
    Ok(call::find(client, "/api/v1/nodes", node).await?.is_some()
        || joining(client, since).await?.contains_key(node))
}

/// The names that were given to joining machines after `since`, with the machines' addresses.
async fn joining(client: &Client, since: Timestamp) -> anyhow::Result<HashMap<String, String>> {
    let path = format!(
        "{}?labelSelector={LABEL}%3D{}",
        csr::PATH,
        Kind::Kubelet.stem()
    );
    let recent = |csr: &Value| {
        let approved = call::text(condition(csr, "Approved")?, "/lastUpdateTime");
        approved.parse().ok().filter(|at: &Timestamp| *at > since)?;
        let application = Application::parse(csr)
            .ok()
            .filter(|it| it.token.is_some())?;
        Some((application.node, annotation(csr, ADDRESS)?.to_owned()))
    };
    let all = call::list(client, &path).await?;
    Ok(all.iter().filter_map(recent).collect())
}
