//! ServiceAccount controller: ensures that every active namespace has the ServiceAccount `default`.
//!
//! Source of the rules: Kubernetes, `pkg/controller/serviceaccount/serviceaccounts_controller.go`.

use async_trait::async_trait;
use kube::Client;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::namespace::{namespaces, phase};
use crate::resync;
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Controller, Error, FailureLog, call};

/// The ServiceAccount of pods that specify none.
const NAME: &str = "default";
/// Upstream's default of `--concurrent-serviceaccount-token-syncs`.
const WORKERS: usize = 5;

/// The controller that creates `default` ServiceAccounts.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServiceAccounts;

#[async_trait]
impl Controller for ServiceAccounts {
    fn name(&self) -> &'static str {
        "serviceaccount-controller"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let failures = &FailureLog::default();
        let queue = Queue::default().named("serviceaccount");
        let (phases, accounts) = (Store::default(), Store::default());
        let resource = Resource::core("serviceaccounts", "ServiceAccount", true);
        let follow_namespaces = informer::follow(
            informer::object_api(&client, &namespaces(), ""),
            informer::config(),
            phases.clone(),
            |namespace| phase(&namespace.data),
            |change| {
                if let Change::Applied(key, _) = change {
                    queue.add(key.name);
                }
            },
        );
        let follow_accounts = informer::follow(
            informer::metadata_api(&client, &resource, ""),
            informer::config().fields(&format!("metadata.name={NAME}")),
            accounts.clone(),
            |_| (),
            |change| {
                if let Change::Deleted(key, _) = change {
                    queue.add(key.namespace);
                }
            },
        );
        let working = async {
            tokio::join!(phases.synced(), accounts.synced());
            let handle = |namespace: String| {
                let (client, phases, accounts, resource) = (&client, &phases, &accounts, &resource);
                async move {
                    let active = phases
                        .get(&Key {
                            name: namespace.clone(),
                            ..Key::default()
                        })
                        .is_some_and(|phase| *phase == "Active");
                    let account = Key {
                        namespace: namespace.clone(),
                        name: NAME.to_owned(),
                    };
                    if !active || accounts.get(&account).is_some() {
                        return Next::Done;
                    }
                    let next = create(client, resource, &namespace)
                        .await
                        .map(|()| Next::Done);
                    crate::work::outcome(failures, self.name(), &namespace, next)
                }
            };
            let keys = || resync::names(resync::keys(&phases, |phase| phase == "Active"));
            resync::run(&queue, WORKERS, keys, handle).await
        };
        until(&stop, async {
            tokio::select! {
                () = follow_namespaces => Ok(()),
                () = follow_accounts => Ok(()),
                never = working => match never {},
            }
        })
        .await
    }
}

async fn create(client: &Client, resource: &Resource, namespace: &str) -> Result<(), Error> {
    let account = json!({
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": NAME, "namespace": namespace},
    });
    match call::create(client, &resource.collection(namespace), &account).await {
        Ok(_) => Ok(()),
        // A deleted namespace is no failure either.
        Err(error)
            if error.is_already_exists()
                || error.is_namespace_terminating()
                || error.is_not_found() =>
        {
            Ok(())
        }
        Err(error) => Err(error),
    }
}
