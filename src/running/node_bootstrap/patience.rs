//! Lets a join outlast a restart of its server. A cluster's first server restarts when a second one joins, so machines
//! that join at once meet that at any of their requests.

use std::time::Duration;

use http::{Method, Request, StatusCode};
use kube::Client;
use kube::client::Body;
use tokio::time::{Instant, sleep};

use super::failover::is_refused;

const PATIENCE: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// For a server that has just responded. A write is resent only if the server cannot have seen it.
pub(crate) fn patient(client: Client) -> Client {
    let send = move |request: Request<Body>| {
        let client = client.clone();
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let (is_read, deadline) = (parts.method == Method::GET, Instant::now() + PATIENCE);
            loop {
                let request = Request::from_parts(parts.clone(), body.clone().into());
                let response = client.send(request).await;
                let may_resend = match &response {
                    Ok(it) => is_read && it.status() == StatusCode::SERVICE_UNAVAILABLE,
                    Err(error) => is_read || is_refused(error),
                };
                if !may_resend || Instant::now() >= deadline {
                    return response;
                }
                sleep(RETRY_INTERVAL).await;
            }
        }
    };
    Client::new(tower::service_fn(send), "default")
}

#[tokio::test(start_paused = true)]
async fn only_what_cannot_have_taken_effect_is_resent() {
    use std::io::ErrorKind::{ConnectionRefused, ConnectionReset};

    for (method, kind, failures, succeeds) in [
        (Method::GET, ConnectionReset, 3, true),
        (Method::POST, ConnectionRefused, 3, true),
        (Method::POST, ConnectionReset, 1, false),
        (Method::GET, ConnectionRefused, u32::MAX, false),
    ] {
        let mut attempts = 0;
        let server = tower::service_fn(move |_| {
            attempts += 1;
            std::future::ready(match attempts > failures {
                true => Ok(http::Response::new(Body::empty())),
                false => Err(std::io::Error::from(kind)),
            })
        });
        let request = Request::builder().method(&method).body(Body::empty());
        let client = patient(Client::new(server, "default"));
        let response = client.send(request.unwrap()).await;
        assert_eq!(response.is_ok(), succeeds, "{method} after {kind}");
    }
}
