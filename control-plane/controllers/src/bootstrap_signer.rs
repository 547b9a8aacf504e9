//! Bootstrap signer: keeps a signature by each bootstrap token in the ConfigMap `kube-public/cluster-info`, with which
//! `kubeadm join` verifies the cluster's CA.
//!
//! Source of the rules: Kubernetes, `pkg/controller/bootstrap`.

#[cfg(test)]
mod tests;

use async_trait::async_trait;
use credentials::bootstrap::{NAMESPACE, SECRET_TYPE, Token};
use jiff::Timestamp;
use kube::Client;
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, call};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::work::work;

pub(crate) const NAME: &str = "bootstrap-signer-controller";
const PUBLIC: &str = "kube-public";
const CLUSTER_INFO: &str = "cluster-info";
/// The token's ID follows, in the key of a signature.
const SIGNATURE_PREFIX: &str = "jws-kubeconfig-";

/// The bootstrap signer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BootstrapSigner;

#[async_trait]
impl Controller for BootstrapSigner {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue: Queue<()> = Queue::default().named("bootstrap_signer_queue");
        let tokens: Store<Option<Token>> = Store::default();
        let maps = Resource::core("configmaps", "ConfigMap", true);
        let follow_secrets = informer::follow(
            informer::object_api(
                &client,
                &Resource::core("secrets", "Secret", true),
                NAMESPACE,
            ),
            informer::config().fields(&format!("type={SECRET_TYPE}")),
            tokens.clone(),
            |secret| {
                Token::of(
                    secret.metadata.name.as_deref().unwrap_or_default(),
                    &secret.data,
                )
            },
            |_: Change<Option<Token>>| queue.add(()),
        );
        let follow_map = informer::follow(
            informer::metadata_api(&client, &maps, PUBLIC),
            informer::config().fields(&format!("metadata.name={CLUSTER_INFO}")),
            Store::default(),
            |_| (),
            |_: Change<()>| queue.add(()),
        );
        let path = maps.object(PUBLIC, CLUSTER_INFO);
        let keys = || vec![()];
        let working = work(&stop, &queue, 1, NAME, keys, |()| {
            sync(&client, &path, &tokens)
        });
        tokio::select! {
            () = follow_secrets => Ok(()),
            () = follow_map => Ok(()),
            stopped = working => stopped,
        }
    }
}

async fn sync(client: &Client, path: &str, tokens: &Store<Option<Token>>) -> Result<Next, Error> {
    // Before that, valid signatures would be removed.
    tokens.synced().await;
    call::edit(client, path, |map| {
        let all = tokens.all();
        let valid = all.iter().filter_map(|(_, token)| Option::as_ref(token));
        Ok(sign(map, valid, Timestamp::now()))
    })
    .await?;
    Ok(Next::Done)
}

/// Replaces the signatures in a ConfigMap with those of these tokens, and returns whether that changed it.
fn sign<'a>(map: &mut Value, tokens: impl Iterator<Item = &'a Token>, now: Timestamp) -> bool {
    let (Some(old), Some(content)) = (map["data"].as_object(), map["data"]["kubeconfig"].as_str())
    else {
        return false;
    };
    let mut data = old.clone();
    data.retain(|key, _| !key.starts_with(SIGNATURE_PREFIX));
    for token in tokens {
        if let Some(signature) = token.sign(content, now) {
            data.insert(
                format!("{SIGNATURE_PREFIX}{}", token.id()),
                signature.into(),
            );
        }
    }
    let is_changed = data != *old;
    map["data"] = data.into();
    is_changed
}
