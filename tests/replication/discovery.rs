//! Bootstrapping through a discovery service, which is another etcd cluster.

use harness::{Server, peers};

use crate::SERIAL;
use crate::command::etcdctl;
use crate::member::{Member, url};

#[test]
fn members_bootstrap_through_a_discovery_service() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let service = Server::start(peers::etcd().unwrap(), &[]).unwrap();
    let endpoint = service.endpoint();
    let flags = ["--discovery-token=one", "--discovery-endpoints", &endpoint];
    let start = |name: &str| Member::start(dir.path(), name, &url(), &flags);
    let mut early = start("early");
    assert!(
        early.await_log("discovery: size key not found"),
        "{}",
        early.log()
    );
    assert_eq!(early.process.wait().code(), Some(1));
    let size = "/_etcd/registry/one/_config/size";
    assert!(etcdctl(&["--endpoints", &endpoint, "put", size, "3"]).0);
    let first = start("first");
    assert!(
        first.await_log("waiting for peers from discovery service"),
        "{}",
        first.log()
    );
    let others = ["second", "third"].map(&start);
    for member in [&first, &others[0], &others[1]] {
        assert!(
            member.await_log("ready to serve client requests"),
            "{}",
            member.log()
        );
    }
    let (_, list) = etcdctl(&["--endpoints", &first.client, "member", "list"]);
    for name in ["first", "second", "third"] {
        assert!(list.contains(&format!(", started, {name}, ")), "{list}");
    }
    let mut late = start("late");
    assert!(
        late.await_log("discovery: cluster is full"),
        "{}",
        late.log()
    );
    assert_eq!(late.process.wait().code(), Some(1));
}
