//! Namespace controller: deletes the content of terminating namespaces and finalizes them once they are empty.
//!
//! Source of the rules: Kubernetes, `pkg/controller/namespace`. Unlike in Kubernetes, the conditions name the pods
//! that block the deletion of everything else.

pub(crate) mod conditions;
mod content;
mod wake;

use std::time::Duration;

use async_trait::async_trait;
use kube::Client;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::object::now;
use crate::resync;
use conditions::Outcome;
use content::RemainingContent;
use reconcile::call::{self, array, text};
use reconcile::discovery::{self, Resource};
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog};
use wake::Remaining;

/// The finalizer that keeps a namespace until this controller has emptied it.
const FINALIZER: &str = "kubernetes";
/// The maximum backoff after failures.
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// Namespaces that are emptied at the same time; upstream's default of `--concurrent-namespace-syncs`.
const WORKERS: usize = 10;
/// The capacity of the queue of namespaces whose remaining content is to be watched.
const WATCHED: usize = 64;

/// The namespace controller.
#[derive(Clone, Copy, Debug)]
pub struct Namespaces {
    /// How long after its deletion a namespace is emptied. Servers that do not know of the deletion yet may
    /// still create objects in it meanwhile; upstream waits 5 s. `kubectl delete -f` relies on it too: it
    /// fails if the objects that follow a Namespace in the file are already gone.
    pub grace: Duration,
}

impl Default for Namespaces {
    fn default() -> Self {
        Self {
            grace: Duration::from_secs(5),
        }
    }
}

#[async_trait]
impl Controller for Namespaces {
    fn name(&self) -> &'static str {
        "namespace-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let failures = &FailureLog::default();
        let queue = Queue::new(MAX_BACKOFF).named("namespace");
        let resource = namespaces();
        let store = Store::default();
        let following = informer::follow(
            informer::metadata_api(&client, &resource, ""),
            informer::config(),
            store.clone(),
            |object| object.metadata.deletion_timestamp.is_some(),
            |change: Change<bool>| {
                if let Change::Applied(key, deleting) = change
                    && *deleting
                {
                    queue.add_after(key.name, self.grace);
                }
            },
        );
        let (watch_requests, requests) = mpsc::channel(WATCHED);
        let waking = wake::run(client.clone(), requests, &queue);
        let working = async {
            store.synced().await;
            let handle = |name: String| {
                let (client, store, watch_requests) = (&client, &store, &watch_requests);
                async move {
                    let key = Key {
                        name: name.clone(),
                        ..Key::default()
                    };
                    if store.get(&key).is_none() {
                        return Next::Done;
                    }
                    let next = empty(client, &name).await.map(|left| match left {
                        RemainingContent { seconds: 0, .. } => Next::Done,
                        RemainingContent { seconds, resources } => {
                            let seconds = u64::try_from(seconds / 2 + 1).unwrap_or(1);
                            let time = Duration::from_secs(seconds);
                            let namespace = name.clone();
                            // If the queue is full, the namespace is reconciled after the delay anyway.
                            let _ = watch_requests.try_send(Remaining {
                                namespace,
                                resources,
                                time,
                            });
                            Next::After(time)
                        }
                    });
                    crate::work::outcome(failures, self.name(), &name, next)
                }
            };
            let keys = || resync::names(resync::keys(&store, |deleting| *deleting));
            resync::run(&queue, WORKERS, keys, handle).await
        };
        until(&stop, async {
            tokio::select! {
                () = following => Ok(()),
                () = waking => Ok(()),
                never = working => match never {},
            }
        })
        .await
    }
}

/// Deletes what is in a namespace, and finalises it if nothing is left.
async fn empty(client: &Client, name: &str) -> Result<RemainingContent, Error> {
    let path = namespaces().object("", name);
    let Some(namespace) = mark_terminating(client, &path).await? else {
        return Ok(RemainingContent::default());
    };
    if array(&namespace, "/spec/finalizers").is_empty() {
        return Ok(RemainingContent::default());
    }
    let mut outcome = Outcome::default();
    let mut errors = Vec::new();
    let catalog = discovery::discover(client).await?;
    if let Some(failure) = catalog.failure() {
        outcome.discovery = Some((catalog.failures.len(), failure.clone()));
        errors.push(failure);
    }
    let uid = text(&namespace, "/metadata/uid").to_owned();
    let left = content::delete_all(client, &catalog, &namespace, &mut outcome, &mut errors);
    let Some(left) = left.await? else {
        return Ok(RemainingContent::default());
    };
    report(client, &path, namespace, &outcome).await;
    if !errors.is_empty() {
        return Err(Error::Several(aggregate(&errors)));
    }
    if left.seconds > 0 {
        return Ok(left);
    }
    finalize(client, &path, &uid).await?;
    Ok(RemainingContent::default())
}

/// The namespace with the phase `Terminating`; `None` if it is gone or is not to be deleted.
async fn mark_terminating(client: &Client, path: &str) -> Result<Option<Value>, Error> {
    let namespace = match call::get(client, path).await {
        Ok(namespace) => namespace,
        Err(error) if error.is_not_found() => return Ok(None),
        Err(error) => return Err(error),
    };
    if text(&namespace, "/metadata/deletionTimestamp").is_empty() {
        return Ok(None);
    }
    if text(&namespace, "/status/phase") == "Terminating" {
        return Ok(Some(namespace));
    }
    let uid = text(&namespace, "/metadata/uid").to_owned();
    let status = format!("{path}/status");
    let updated = call::edit_at(client, path, &status, |namespace| {
        same(namespace, &uid)?;
        let terminating = text(namespace, "/status/phase") == "Terminating";
        namespace["status"]["phase"] = json!("Terminating");
        Ok(!terminating)
    })
    .await?;
    Ok(updated.filter(|namespace| !text(namespace, "/metadata/deletionTimestamp").is_empty()))
}

/// Writes the conditions if they changed. A failure is no reason to stop: they are written next time.
async fn report(client: &Client, path: &str, mut namespace: Value, outcome: &Outcome) {
    if !namespace["status"].is_object() {
        namespace["status"] = json!({});
    }
    if !conditions::update(&mut namespace["status"], outcome, &now()) {
        return;
    }
    if let Err(error) = call::replace(client, &format!("{path}/status"), &namespace).await
        && !error.is_conflict()
    {
        tracing::warn!(path, %error, "failed to update the conditions of a namespace");
    }
}

/// Removes this controller's finalizer, which completes the deletion.
async fn finalize(client: &Client, path: &str, uid: &str) -> Result<(), Error> {
    let finalize = format!("{path}/finalize");
    call::edit_at(client, path, &finalize, |namespace| {
        same(namespace, uid)?;
        let finalizers = array(namespace, "/spec/finalizers");
        let rest: Vec<Value> = finalizers
            .iter()
            .filter(|finalizer| finalizer.as_str() != Some(FINALIZER))
            .cloned()
            .collect();
        let changed = rest.len() != finalizers.len();
        namespace["spec"]["finalizers"] = rest.into();
        Ok(changed)
    })
    .await?;
    Ok(())
}

fn same(namespace: &Value, uid: &str) -> Result<(), Error> {
    if text(namespace, "/metadata/uid") == uid {
        return Ok(());
    }
    Err(Error::Malformed(
        "namespace uid has changed across retries".to_owned(),
    ))
}

/// Formats an aggregate of errors as Kubernetes does.
fn aggregate(errors: &[String]) -> String {
    match errors {
        [one] => one.clone(),
        several => format!("[{}]", several.join(", ")),
    }
}

pub(crate) fn namespaces() -> Resource {
    Resource::core("namespaces", "Namespace", false)
}

/// The `status.phase` of an unstructured namespace or pod.
pub(crate) fn phase(fields: &Value) -> String {
    text(fields, "/status/phase").to_owned()
}
