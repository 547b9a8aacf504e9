//! Root CA publisher: keeps the ConfigMap `kube-root-ca.crt`, with the API server's CA bundle, in every namespace.
//!
//! Source of the rules: Kubernetes, `pkg/controller/certificates/rootcacertpublisher`.

#[cfg(test)]
mod tests;

use async_trait::async_trait;
use kube::Client;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::namespace::{namespaces, phase};
use crate::resync;
use reconcile::call::{self, text};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog};

/// The name of the ConfigMap.
pub(crate) const NAME: &str = "kube-root-ca.crt";
const DESCRIPTION: &str = "kubernetes.io/description";
const DESCRIPTION_POINTER: &str = "/metadata/annotations/kubernetes.io~1description";
/// The description annotation, as in Kubernetes.
const DESCRIPTION_TEXT: &str = "Contains a CA bundle that can be used to verify the kube-apiserver when using \
    internal endpoints such as the internal service IP or kubernetes.default.svc. \
    No other usage is guaranteed across distributions of Kubernetes clusters.";
/// Upstream starts one worker.
const WORKERS: usize = 1;

/// The root CA publisher.
#[derive(Clone, Debug)]
pub struct RootCa {
    certificates: String,
}

impl RootCa {
    /// Publishes these certificates, in PEM.
    #[must_use]
    pub fn new(certificates: impl Into<String>) -> Self {
        Self {
            certificates: certificates.into(),
        }
    }
}

#[async_trait]
impl Controller for RootCa {
    fn name(&self) -> &'static str {
        "root-ca-certificate-publisher-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let failures = &FailureLog::default();
        let queue = Queue::default().named("root_ca_cert_publisher");
        let (phases, maps) = (Store::default(), Store::default());
        let resource = Resource::core("configmaps", "ConfigMap", true);
        let follow_namespaces = informer::follow(
            informer::object_api(&client, &namespaces(), ""),
            informer::config(),
            phases.clone(),
            |namespace| phase(&namespace.data),
            |change| {
                if let Change::Applied(key, phase) = change
                    && *phase == "Active"
                {
                    queue.add(key.name);
                }
            },
        );
        let follow_maps = informer::follow(
            informer::object_api(&client, &resource, ""),
            informer::config().fields(&format!("metadata.name={NAME}")),
            maps.clone(),
            |map| {
                let annotations = map.metadata.annotations.unwrap_or_default();
                json!({"data": map.data.get("data"), "metadata": {"annotations": annotations}})
            },
            |change| {
                if let Change::Applied(key, _) | Change::Deleted(key, _) = change {
                    queue.add(key.namespace);
                }
            },
        );
        let working = async {
            tokio::join!(phases.synced(), maps.synced());
            let handle = |namespace: String| {
                let (client, maps, resource) = (&client, &maps, &resource);
                async move {
                    let key = Key {
                        namespace: namespace.clone(),
                        name: NAME.to_owned(),
                    };
                    let known = maps.get(&key);
                    let kept = self.keep(client, resource, &key, known.as_deref()).await;
                    crate::work::outcome(
                        failures,
                        self.name(),
                        &namespace,
                        kept.map(|()| Next::Done),
                    )
                }
            };
            let keys = || resync::names(resync::keys(&phases, |phase| phase == "Active"));
            resync::run(&queue, WORKERS, keys, handle).await
        };
        until(&stop, async {
            tokio::select! {
                () = follow_namespaces => Ok(()),
                () = follow_maps => Ok(()),
                never = working => match never {},
            }
        })
        .await
    }
}

impl RootCa {
    async fn keep(
        &self,
        client: &Client,
        resource: &Resource,
        key: &Key,
        known: Option<&Value>,
    ) -> Result<(), Error> {
        if known.is_some_and(|map| is_up_to_date(map, &self.certificates)) {
            return Ok(());
        }
        if known.is_some() {
            // The controller's role does not allow `get`.
            let live = call::find(client, &resource.collection(&key.namespace), &key.name).await?;
            if let Some(mut map) = live
                && correct(&mut map, &self.certificates)
            {
                call::replace(client, &resource.object(&key.namespace, &key.name), &map).await?;
            }
            return Ok(());
        }
        let mut map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": key.name, "namespace": key.namespace},
        });
        correct(&mut map, &self.certificates);
        match call::create(client, &resource.collection(&key.namespace), &map).await {
            Ok(_) => Ok(()),
            // The informer is about to report the ConfigMap, or the namespace is terminating or deleted.
            Err(error)
                if error.is_already_exists()
                    || error.is_not_found()
                    || error.is_namespace_terminating() =>
            {
                Ok(())
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether a ConfigMap has exactly these certificates, and any description.
fn is_up_to_date(map: &Value, certificates: &str) -> bool {
    map.get("data") == Some(&json!({"ca.crt": certificates}))
        && !text(map, DESCRIPTION_POINTER).is_empty()
}

/// Repairs a ConfigMap, and returns whether it changed.
fn correct(map: &mut Value, certificates: &str) -> bool {
    if is_up_to_date(map, certificates) {
        return false;
    }
    map["data"] = json!({"ca.crt": certificates});
    map["metadata"]["annotations"][DESCRIPTION] = DESCRIPTION_TEXT.into();
    true
}
