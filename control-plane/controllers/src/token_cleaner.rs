//! Token cleaner: deletes the Secrets of expired bootstrap tokens.
//!
//! Source of the rules: Kubernetes, `pkg/controller/bootstrap`.

use std::time::Duration;

use async_trait::async_trait;
use credentials::bootstrap::{NAMESPACE, SECRET_TYPE, expiration};
use jiff::Timestamp;
use kube::Client;
use reconcile::call::{self, Propagation, delete_options, text};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::resync;
use crate::work::work;

pub(crate) const NAME: &str = "token-cleaner-controller";

/// The longest wait before a token is checked again, since the wall clock may be set meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(3600);

/// The token cleaner.
#[derive(Clone, Copy, Debug)]
pub struct TokenCleaner;

#[async_trait]
impl Controller for TokenCleaner {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue: Queue<Key> = Queue::default().named("token_cleaner");
        let secrets = Resource::core("secrets", "Secret", true);
        let store = Store::default();
        let following = informer::follow(
            informer::metadata_api(&client, &secrets, NAMESPACE),
            informer::config().fields(&format!("type={SECRET_TYPE}")),
            store.clone(),
            |_| (),
            |change: Change<()>| {
                if let Change::Applied(key, _) = change {
                    queue.add(key);
                }
            },
        );
        let keys = || resync::keys(&store, |()| true);
        let working = work(&stop, &queue, 1, NAME, keys, |key: Key| {
            let (client, path) = (&client, secrets.object(&key.namespace, &key.name));
            async move {
                match expire(client, &path).await {
                    Err(error) if error.is_not_found() => Ok(Next::Done),
                    next => next,
                }
            }
        });
        tokio::select! {
            () = following => Ok(()),
            stopped = working => stopped,
        }
    }
}

async fn expire(client: &Client, path: &str) -> Result<Next, Error> {
    let secret = call::get(client, path).await?;
    let Some(expiry) = expiration(&secret).filter(|_| secret["type"] == SECRET_TYPE) else {
        return Ok(Next::Done);
    };
    if let Ok(left) = Duration::try_from(Timestamp::now().duration_until(expiry)) {
        return Ok(Next::After(left.min(MAX_WAIT)));
    }
    let (uid, version) = (
        text(&secret, "/metadata/uid"),
        text(&secret, "/metadata/resourceVersion"),
    );
    let options = delete_options(Propagation::Background, uid, version);
    call::delete(client, path, &options).await?;
    Ok(Next::Done)
}
