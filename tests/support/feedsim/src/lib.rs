//! Compares what a node's role makes of the feed and of watches, under random histories and faults.
//!
//! ```text
//! store ─┬─ watches ───────────────────────────────────▶ the role
//!        └─ two publishers ── faults ── the mirrors ───▶ the role again
//! ```
//! The roles' own unit tests call it, since their rules and records are private. Time is simulated.

mod objects;
mod servers;
mod store;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::client::Body;
use kube::{Api, Client};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use reconcile::{informer, shared_watches};
use tokio::time::sleep;

pub use objects::{NAMESPACES, NODES, SERVICES};
use servers::{Fault, Servers};
use store::Store;

const SEEDS: u64 = 2;
const ROUNDS: usize = 25;
const STEPS_PER_ROUND: usize = 12;
/// Longer than any backoff, and than a stream on a silent connection lasts.
const SETTLING_TIME: Duration = Duration::from_secs(70);

/// Runs a role twice for each seed. `start` starts it on a client, and returns a function that reads its output.
///
/// # Panics
///
/// If the outputs differ once the faults are over, or hardly depend on the history.
pub fn compare<Output, Read>(start: impl Fn(Client) -> Read)
where
    Output: Debug + PartialEq,
    Read: FnMut() -> Output,
{
    for seed in 0..SEEDS {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build();
        runtime.expect("a runtime").block_on(run(seed, &start));
    }
}

/// A client of a cluster without objects.
#[must_use]
pub fn empty_cluster() -> Client {
    const LIST: &str = r#"{"metadata": {"resourceVersion": "1"}, "items": []}"#;
    let respond = |request: http::Request<Body>| async move {
        let query = request.uri().query().unwrap_or_default();
        if query.contains("watch=true") {
            return std::future::pending().await;
        }
        http::Response::builder().body(Body::from(LIST.as_bytes().to_vec()))
    };
    Client::new(tower::service_fn(respond), "default")
}

/// Starts an informer of all Nodes.
pub fn follow_nodes<T: Send + Sync + 'static>(
    client: Client,
    extract: fn(Node) -> T,
) -> informer::Store<T> {
    let nodes = informer::Store::default();
    tokio::spawn(informer::follow(
        Api::all(client),
        informer::config(),
        nodes.clone(),
        extract,
        drop,
    ));
    nodes
}

async fn run<Output, Read>(seed: u64, start: impl Fn(Client) -> Read)
where
    Output: Debug + PartialEq,
    Read: FnMut() -> Output,
{
    let mut rng = StdRng::seed_from_u64(seed);
    let mut store = Store::new();
    let servers = Servers::start(store.client());
    let connection = servers.client();
    let (mirrors, collections) = feed::Mirrors::new(&connection, &connection);
    tokio::spawn(mirrors.run());
    let mut from_feed = start(shared_watches::client(&Arc::from(collections), connection));
    let mut from_watches = start(store.client());
    let mut outputs = BTreeSet::new();
    for round in 0..ROUNDS {
        for _ in 0..STEPS_PER_ROUND {
            step(&mut rng, &mut store, &servers);
            sleep(Duration::from_millis(objects::pick(
                &mut rng,
                &[0, 0, 1, 300],
            )))
            .await;
        }
        servers.heal();
        sleep(SETTLING_TIME).await;
        let expected = from_watches();
        assert_eq!(from_feed(), expected, "seed {seed}, round {round}");
        outputs.insert(format!("{expected:?}"));
        // The last server of a round may be an old one, which puts the fallback to the test.
        assert!(
            servers.is_node_on_best_source(),
            "seed {seed}, round {round}"
        );
        servers.upgrade();
        sleep(SETTLING_TIME).await;
    }
    assert!(outputs.len() > ROUNDS / 2, "only {} outputs", outputs.len());
}

fn step(rng: &mut StdRng, store: &mut Store, servers: &Servers) {
    match rng.random_range(0..50) {
        0 | 1 => store.back_up(),
        2 => store.restore(),
        3..12 => servers.inject(objects::pick(rng, &Fault::ALL)),
        12..16 => store.delete(&objects::random(rng)),
        _ => store.put(objects::random(rng)),
    }
}
