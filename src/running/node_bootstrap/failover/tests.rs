use std::collections::BTreeMap;
use std::convert::Infallible;

use bytes::Bytes;
use futures::AsyncReadExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};

use super::*;

#[derive(Clone, Copy, PartialEq)]
enum State {
    Ready,
    Killed,
    Paused,
    WithoutQuorum,
}

/// Servers in memory, which record the requests that reach them.
#[derive(Default)]
struct Cluster {
    states: Mutex<BTreeMap<String, State>>,
    seen: Mutex<Vec<String>>,
}

impl Cluster {
    fn set(&self, url: &str, state: State) {
        self.states.lock().insert(url.to_owned(), state);
    }

    fn count(&self, request: &str) -> usize {
        let seen = self.seen.lock();
        seen.iter().filter(|it| it.contains(request)).count()
    }

    fn open(self: &Arc<Self>) -> Open {
        let cluster = self.clone();
        Box::new(move |url| {
            let (cluster, url) = (cluster.clone(), url.to_owned());
            let service = tower::service_fn(move |request: Request<Body>| {
                let (cluster, url) = (cluster.clone(), url.clone());
                async move {
                    let state = cluster.states.lock().get(&url).copied();
                    let state = state.unwrap_or(State::Ready);
                    if state == State::Killed {
                        return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
                    }
                    let asks_epoch = request.uri().path().ends_with("/pintle-network");
                    let line = format!("{url} {} {}", request.method(), request.uri());
                    cluster.seen.lock().extend((!asks_epoch).then_some(line));
                    if state == State::Paused {
                        std::future::pending::<()>().await;
                    }
                    let body: UnsyncBoxBody<Bytes, Infallible> = match request.uri().path() {
                        "/watch" => StreamBody::new(futures::stream::pending()).boxed_unsync(),
                        _ if asks_epoch => {
                            let epoch = if url.starts_with("re") { "1" } else { "0" };
                            let is_copy = (url == "rehearsal").to_string();
                            let object = serde_json::json!({"metadata": {"annotations": {"pintle.io/epoch": epoch, "pintle.io/copy": is_copy}}});
                            Full::new(Bytes::from(object.to_string())).boxed_unsync()
                        }
                        _ => Full::new(Bytes::from(url)).boxed_unsync(),
                    };
                    let status = if state == State::Ready { 200 } else { 500 };
                    Ok(Response::builder().status(status).body(body).unwrap())
                }
            });
            Ok(Client::new(service, "default"))
        })
    }
}

fn start(urls: &[&str]) -> (Arc<Cluster>, Arc<Failover>, Client) {
    let cluster = Arc::new(Cluster::default());
    let urls = urls.iter().map(|url| (*url).to_owned());
    let failover = Failover::new(Known::new(urls.collect()));
    let connector = Connector::new(cluster.open());
    let (client, monitored) = (failover.client(&connector), failover.clone());
    tokio::spawn(async move { monitored.monitor(&connector).await });
    (cluster, failover, client)
}

fn request(method: Method, path: &str) -> Request<Vec<u8>> {
    let request = Request::builder().method(method).uri(path);
    request.body(Vec::new()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn watches_end_and_requests_move_after_each_kind_of_failure() {
    for state in [State::Killed, State::Paused, State::WithoutQuorum] {
        let (cluster, _, client) = start(&["a", "b", "c"]);
        let watch = client.request_stream(request(Method::GET, "/watch")).await;
        cluster.set("a", state);
        cluster.set("b", State::Paused);
        let (mut watch, mut bytes) = (Box::pin(watch.unwrap()), Vec::new());
        // The clock is simulated.
        let ended = timeout(Duration::from_secs(2), watch.read_to_end(&mut bytes)).await;
        assert_eq!(ended.unwrap().unwrap(), 0);
        let server = client.request_text(request(Method::POST, "/x")).await;
        assert_eq!(server.unwrap(), "c");
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_is_resent_only_if_it_cannot_have_arrived() {
    let (cluster, _, client) = start(&["a", "b"]);
    cluster.set("a", State::Paused);
    let (read, write) = tokio::join!(
        client.request_text(request(Method::GET, "/x")),
        client.request_text(request(Method::POST, "/x"))
    );
    assert_eq!(read.unwrap(), "b");
    assert!(write.is_err());
    assert_eq!(cluster.count("POST"), 1);

    cluster.set("a", State::Ready);
    cluster.set("b", State::Killed);
    let write = client.request_text(request(Method::POST, "/y")).await;
    assert_eq!(write.unwrap(), "a");
}

#[tokio::test(start_paused = true)]
async fn nothing_is_interrupted_while_no_server_is_ready() {
    let (cluster, failover, _client) = start(&["a", "b"]);
    cluster.set("a", State::WithoutQuorum);
    cluster.set("b", State::WithoutQuorum);
    let (_, epoch) = failover.current();
    sleep(Duration::from_secs(30)).await;
    assert!(cluster.count("b GET /readyz") > 0 && !epoch.is_cancelled());
}

#[tokio::test(start_paused = true)]
async fn a_single_server_is_not_probed_until_a_request_fails() {
    let (cluster, failover, client) = start(&["name"]);
    failover.learn(&["a".to_owned()], &["a".to_owned()]);
    sleep(Duration::from_secs(30)).await;
    assert_eq!(cluster.count("/readyz"), 0);
    cluster.set("name", State::Killed);
    let server = client.request_text(request(Method::GET, "/x")).await;
    assert_eq!(server.unwrap(), "a");
}

#[tokio::test(start_paused = true)]
async fn a_recovered_server_is_followed_only_while_no_other_is_ready() {
    let (cluster, failover, _client) = start(&["a", "recovered", "b"]);
    let set = |url: &str, state| cluster.states.lock().insert(url.to_owned(), state);
    set("a", State::Killed);
    set("b", State::Killed);
    sleep(Duration::from_secs(5)).await;
    set("b", State::Ready);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(failover.current().0, "b");

    set("b", State::Killed);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(failover.current().0, "recovered");
    assert_eq!(failover.subscribe().borrow().epoch, 1);
}

#[tokio::test(start_paused = true)]
async fn a_node_does_not_move_to_a_rehearsal() {
    let (cluster, failover, _client) = start(&["a", "rehearsal"]);
    cluster.set("a", State::WithoutQuorum);
    sleep(Duration::from_secs(600)).await;
    assert!(cluster.count("rehearsal GET /readyz") > 0);
    assert_eq!(failover.current().0, "a");
}

#[tokio::test]
async fn a_larger_cluster_is_probed_less_often() {
    for (nodes, expected) in [
        ("3", PROBE_INTERVAL),
        ("many", PROBE_INTERVAL),
        ("1000", Duration::from_secs(5)),
        ("4000000000", MAX_PROBE_INTERVAL),
    ] {
        let service = tower::service_fn(move |_: Request<Body>| {
            let response = Response::builder().header(NODE_COUNT_HEADER, nodes);
            std::future::ready(response.body(Body::empty()))
        });
        let client = Client::new(service, "default");
        assert_eq!(probe(Ok(client)).await, Some(expected), "{nodes}");
    }
}
