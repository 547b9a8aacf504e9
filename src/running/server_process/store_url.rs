//! The handshake by which a joining server learns where the store listens: it creates an empty ConfigMap, and a server
//! writes its store's URL, its [shared flags](crate::running::up_flags::shared_flags) and the digests of its keys into
//! it.
//!
//! A cluster's only server keeps its store on loopback, and opens its ports when it sees the first request.

use std::time::Duration;

use anyhow::Context;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use reconcile::informer::wait_for;
use reconcile::{Error, FailureLog, call};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::running::up_flags::shared_flags::SharedFlags;
use crate::state::key_digests::KeyDigests;
use crate::state::release::TooOld;

const COLLECTION: &str = "/api/v1/namespaces/kube-system/configmaps";
const NAME: &str = "pintle-store-url";
/// Long enough for a server with much data to restart.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What a running server returns.
pub(crate) struct Response {
    pub(crate) url: String,
    pub(crate) flags: SharedFlags,
    /// `None` if the server has failed to read them.
    pub(crate) keys: Option<KeyDigests>,
}

/// Requests the URL of a store member, and waits for it.
pub(crate) async fn request(client: &Client) -> anyhow::Result<Response> {
    let deadline = Instant::now() + TIMEOUT;
    // An interrupted join may have left an outdated response. Another join may be restarting the server.
    while let Err(error) = call::delete(client, &path(), &json!({})).await
        && !error.is_not_found()
    {
        if matches!(error.code(), Some(..500)) || Instant::now() >= deadline {
            return Err(error).context("failed to reach the API server");
        }
        sleep(POLL_INTERVAL).await;
    }
    let response = loop {
        // The server restarts meanwhile, so errors are expected.
        let polled = poll(client).await;
        match polled {
            Ok(Some(response)) => break Ok(response),
            _ if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            Ok(None) => break Err(anyhow::anyhow!("no response; see the server's log")),
            Err(error) => break Err(error.into()),
        }
    };
    withdraw(client).await;
    let map = response.context("failed to get the store's address from the server")?;
    let url = call::text(&map, "/data/url").to_owned();
    // Nothing else gives an old server away if it has no Node.
    let keys = map["data"]["keys"].as_str();
    let keys = keys.ok_or_else(|| TooOld(format!("the server at {url}")))?;
    Ok(Response {
        url,
        flags: serde_json::from_str(call::text(&map, "/data/flags")).unwrap_or_default(),
        keys: serde_json::from_str(keys).unwrap_or_default(),
    })
}

/// Completes when a request is waiting for its response.
pub(crate) async fn requested(client: &Client) {
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), "kube-system");
    wait_for(maps, NAME, |map| map?.data.is_none().then_some(())).await;
}

/// Responds to every request with `url`, `flags` and `keys`. Never returns.
pub(crate) async fn respond(
    client: &Client,
    url: &str,
    flags: &SharedFlags,
    keys: Option<KeyDigests>,
) {
    let flags = json!(flags).to_string();
    let keys = json!(keys).to_string();
    let failures = FailureLog::default();
    loop {
        requested(client).await;
        let edited = call::edit(client, &path(), |map| {
            let is_open = map["data"]["url"].is_null();
            map["data"] = json!({"url": url, "flags": flags, "keys": keys});
            Ok(is_open)
        })
        .await;
        if let Some(error) = edited.err().filter(|error| !error.is_not_found()) {
            failures.warn("respond to a joining server in ConfigMap", NAME, &error);
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Deletes the request. If that fails, the next join does it.
async fn withdraw(client: &Client) {
    let _ = call::delete(client, &path(), &json!({})).await;
}

/// The ConfigMap, once it has the response.
async fn poll(client: &Client) -> Result<Option<Value>, Error> {
    let Some(map) = call::find(client, COLLECTION, NAME).await? else {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": NAME}});
        return call::create(client, COLLECTION, &map).await.map(|_| None);
    };
    Ok(map["data"]["url"].is_string().then_some(map))
}

fn path() -> String {
    format!("{COLLECTION}/{NAME}")
}
