//! Each test runs informers of Secrets against scripted bundles, on a paused clock.

use std::collections::VecDeque;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use parking_lot::Mutex;
use serde_json::json;
use tokio::task::JoinHandle;

use super::*;
use crate::client::as_kube_proxy;
use crate::informer::{self, Change, Store};
use crate::mock::{self, Reply};

struct Node {
    client: Client,
    /// The server's requests and the informers' changes.
    log: Arc<Mutex<Vec<String>>>,
}

impl Node {
    /// Its server has empty lists and silent watches, and gives these replies to bundles.
    fn new(replies: impl IntoIterator<Item = Reply>) -> Self {
        let mut replies: VecDeque<Reply> = replies.into_iter().collect();
        let log = Arc::new(Mutex::new(Vec::new()));
        let requests = log.clone();
        let server = mock::client(move |request| {
            let query = request.uri().query().unwrap();
            let objects: Vec<&str> = query.split("&object=secrets/n/").skip(1).collect();
            let (entry, reply) = if !objects.is_empty() {
                (format!("bundle {}", objects.join(" ")), replies.pop_front())
            } else if query.contains("watch=true") {
                ("watch".to_owned(), None)
            } else {
                let list = json!({"metadata": {"resourceVersion": "1"}, "items": []});
                ("list".to_owned(), Some(Reply::Body(200, list.to_string())))
            };
            requests.lock().push(entry);
            reply.unwrap_or(Reply::Stalled(String::new()))
        });
        Self {
            client: bundle_watches(server),
            log,
        }
    }

    fn follow(&self, name: &str) -> JoinHandle<()> {
        let api = Api::<Secret>::namespaced(self.client.clone(), "n");
        let config = informer::config().fields(&format!("metadata.name={name}"));
        let log = self.log.clone();
        let record = move |change| match change {
            Change::Applied(key, _) => log.lock().push(format!("+{}", key.name)),
            Change::Deleted(key, _) => log.lock().push(format!("-{}", key.name)),
            Change::Synced => {}
        };
        tokio::spawn(informer::follow(
            api,
            config,
            Store::default(),
            drop,
            record,
        ))
    }

    async fn log_after(&self, seconds: u64) -> Vec<String> {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        std::mem::take(&mut self.log.lock())
    }
}

fn line(prefix: &str, kind: &str, name: &str) -> String {
    let object = json!({"metadata": {"namespace": "n", "name": name}});
    format!("{prefix} {}\n", json!({"type": kind, "object": object}))
}

#[tokio::test(start_paused = true)]
async fn a_reconnect_is_one_request_with_the_states_that_were_delivered() {
    let node = Node::new([
        Reply::Reset(line("1 f1", "MODIFIED", "b")),
        Reply::Refused,
        Reply::Body(200, r#"0 f2 {"type":"MODI"#.to_owned()),
        Reply::Stalled(line("1 0", "DELETED", "b")),
    ]);
    node.follow("a");
    node.follow("b");
    let again = "bundle a b/f1";
    let expected = [
        "list",
        "list",
        "bundle a b",
        "+b",
        again,
        again,
        again,
        "-b",
    ];
    assert_eq!(node.log_after(20).await, expected);

    // Silent bundles are replaced, and the informers do not notice.
    let mut later = node.log_after(3600).await;
    later.dedup();
    assert_eq!(later, ["bundle a b/0"]);
}

#[tokio::test(start_paused = true)]
async fn a_request_has_only_the_objects_that_are_still_wanted() {
    let node = Node::new([]);
    let first = node.follow("a");
    assert_eq!(node.log_after(1).await, ["list", "bundle a"]);
    first.abort();
    let second = node.follow("b");
    assert_eq!(node.log_after(1).await, ["list", "bundle b"]);
    second.abort();
    assert_eq!(node.log_after(3600).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn only_the_informer_of_a_denied_object_lists_again() {
    let denial = json!({"type": "ERROR", "object": mock::status(403)});
    let node = Node::new([Reply::Stalled(format!("0 - {denial}\n"))]);
    node.follow("a");
    node.follow("b");
    assert_eq!(
        node.log_after(20).await[2..],
        ["bundle a b", "list", "bundle b a"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_server_without_bundles_gets_watches() {
    for refusal in [
        Reply::status(403),
        Reply::Body(404, "no such page".to_owned()),
    ] {
        let node = Node::new([refusal]);
        node.follow("a");
        assert_eq!(
            node.log_after(5).await,
            ["list", "bundle a", "list", "watch"]
        );
        node.follow("b");
        assert_eq!(node.log_after(5).await, ["list", "watch"]);
    }
}

#[tokio::test(start_paused = true)]
async fn other_selectors_and_users_are_not_bundled() {
    let mut node = Node::new([]);
    node.follow("a,type=Opaque");
    assert_eq!(node.log_after(5).await, ["list", "watch"]);
    node.client = as_kube_proxy(node.client, None);
    node.follow("a");
    assert_eq!(node.log_after(5).await, ["list", "watch"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_bundle_is_followed_by_another() {
    let node = Node::new([]);
    for number in 0..30 {
        node.follow(&format!("{number:0253}"));
    }
    let log = node.log_after(5).await;
    let mut sizes: Vec<usize> = log[30..].iter().map(|it| it.matches(' ').count()).collect();
    sizes.sort_unstable();
    assert_eq!(sizes, [6, 24]);
}
