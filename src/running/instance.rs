//! A node obeys only the servers of the [instance](apiserver::instance::Instance) that it follows.

use std::time::Duration;

use apiserver::instance::{INSTANCE_HEADER, Instance};
use apiserver::storage::Route;
use http::{HeaderMap, Request, StatusCode};
use kube::Client;
use kube::client::Body;

use crate::operations::cluster_record;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Why a node does not carry out a server's request.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("this node follows another instance of the cluster: one of the two is a restored copy")]
    OtherInstance,
    #[error("this node failed to ask its server which instance of the cluster it follows: {0}")]
    Unknown(String),
}

/// The instance of a server's store. A restore gives that a new ID, and a recovery a new epoch; neither changes while
/// it runs. A server whose record is damaged has to start, and names none.
pub(crate) async fn of_store(store: Route, has_peers: bool) -> Option<Instance> {
    if has_peers {
        // A member that has just joined may not have applied the last recovery yet.
        let _ = cluster_record::read_with_quorum(store.clone()).await;
    }
    let stored = cluster_record::read(store).await.ok()?;
    let name = format!("{}-{:016x}", stored.record.epoch, stored.store_id);
    Some(Instance {
        name: name.try_into().ok()?,
        copied_at: if stored.record.is_copy {
            stored.created
        } else {
            0
        },
    })
}

/// Checks the sender of a request to the kubelet, whose `client` reaches the server that it follows. Scrapers and
/// servers up to release 0.1.3 name no instance.
pub(crate) async fn check(client: &Client, headers: &HeaderMap) -> Result<(), Refusal> {
    let Some(sender) = headers.get(INSTANCE_HEADER) else {
        return Ok(());
    };
    let unknown = |cause: &dyn std::fmt::Display| Refusal::Unknown(cause.to_string());
    let request = Request::get("/livez").body(Body::empty());
    let asking = client.send(request.map_err(|it| unknown(&it))?);
    let response = tokio::time::timeout(TIMEOUT, asking).await;
    let response = response
        .map_err(|it| unknown(&it))?
        .map_err(|it| unknown(&it))?;
    match (response.headers().get(INSTANCE_HEADER), response.status()) {
        (Some(followed), _) if followed != sender => Err(Refusal::OtherInstance),
        (Some(_), _) | (None, StatusCode::OK) => Ok(()),
        (None, status) => Err(unknown(&status)),
    }
}

#[tokio::test]
async fn only_the_followed_instance_and_those_who_name_none_are_obeyed() {
    let named = |name: &str| {
        let header = (INSTANCE_HEADER.parse().unwrap(), name.parse().unwrap());
        HeaderMap::from_iter((!name.is_empty()).then_some(header))
    };
    let outcome = async |sender: &str, followed: &str, status: StatusCode| {
        let followed = named(followed);
        let server = tower::service_fn(move |_: Request<Body>| {
            let mut response = http::Response::new(Body::empty());
            *response.status_mut() = status;
            *response.headers_mut() = followed.clone();
            std::future::ready(Ok::<_, kube::Error>(response))
        });
        check(&Client::new(server, "default"), &named(sender)).await
    };
    let (ok, busy) = (StatusCode::OK, StatusCode::TOO_MANY_REQUESTS);
    assert_eq!(outcome("0-a", "0-a", ok).await, Ok(()));
    assert_eq!(outcome("7-b", "0-a", ok).await, Err(Refusal::OtherInstance));
    assert_eq!(outcome("", "0-a", ok).await, Ok(()));
    assert_eq!(outcome("0-a", "", ok).await, Ok(()));
    assert!(outcome("0-a", "", busy).await.is_err());
}
