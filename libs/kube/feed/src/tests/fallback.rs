//! When either side stops sending requests.

use std::sync::atomic::{AtomicUsize, Ordering};

use kube::Client;
use kube::client::Body;
use tokio::time::timeout;

use super::*;

const LONG: Duration = Duration::from_secs(200);

/// A client that gets the same response to each request, and their number.
fn responding(code: u16, body: &'static str) -> (Client, Arc<AtomicUsize>) {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let service = tower::service_fn(move |_| {
        counter.fetch_add(1, Ordering::Relaxed);
        std::future::ready(
            http::Response::builder()
                .status(code)
                .body(Body::from(Bytes::from(body))),
        )
    });
    (Client::new(service, "default"), requests)
}

#[tokio::test(start_paused = true)]
async fn a_node_gives_up_only_if_watches_could_do_better() {
    for (code, gives_up) in [
        (403, true),
        (404, true),
        (200, true),
        (503, true),
        (401, false),
        (429, false),
    ] {
        let (client, requests) = responding(code, "<html>");
        let following = crate::follow(client, Mode::Verify, |_| panic!("nothing was sent"));
        assert_eq!(timeout(LONG, following).await.is_ok(), gives_up, "{code}");
        assert_eq!(
            requests.load(Ordering::Relaxed) == 1,
            matches!(code, 403 | 404)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_count_as_a_failure_to_deliver() {
    let requests = AtomicUsize::new(0);
    let service = tower::service_fn(move |_: http::Request<Body>| {
        // The server responds just before it stops, and again while it starts.
        let outcome = match requests.fetch_add(1, Ordering::Relaxed) {
            0 | 30 => {
                let response = http::Response::builder().status(503);
                Ok(response.body(Body::empty()).unwrap())
            }
            _ => Err(std::io::Error::other("connection refused")),
        };
        std::future::ready(outcome)
    });
    let following = crate::follow(Client::new(service, "default"), Mode::Verify, |_| {});
    assert!(timeout(LONG, following).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_server_reads_nothing_while_no_node_subscribes() {
    let (client, requests) = responding(503, "");
    let publisher = Arc::new(Publisher::default());
    tokio::spawn(publisher.clone().run(client));
    for _ in 0..2 {
        sleep(LONG).await;
        assert_eq!(requests.load(Ordering::Relaxed), 0);
        let stream = publisher.subscribe(&HeaderMap::new());
        sleep(DELIVERY_TIME).await;
        drop(stream);
        sleep(LONG).await;
        assert!(requests.swap(0, Ordering::Relaxed) > 0);
    }
}
