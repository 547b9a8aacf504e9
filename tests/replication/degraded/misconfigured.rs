//! A member without a quorum responds to probes, and logs the cause with its remedy.

use std::path::Path;

use harness::{Cluster, DEADLINE, eventually, peers, wait_until};

use super::{lead_by_first, options, warns};
use crate::client;
use crate::member::{Member, cluster, url};
use crate::secure::{Running, certificates};
use crate::{SERIAL, load};

fn eventually_warns(member: &Member, texts: &[&str]) {
    let found = eventually(DEADLINE, || warns(&member.log(), texts));
    assert!(found, "{texts:?} is not in\n{}", member.log());
}

mod long {
    use super::*;

    #[test]
    fn a_member_without_a_quorum_is_alive_but_not_ready() {
        let dir = tempfile::tempdir().unwrap();
        let (peers, metrics) = ([url(), url()], url());
        let initial = format!("--initial-cluster={}", cluster(&["a", "b"], &peers));
        let flags = [&*initial, &format!("--listen-metrics-urls={metrics}")];
        let a = Member::start(dir.path(), "a", &peers[0], &flags);
        let code = |path| {
            let response = harness::get(metrics.trim_start_matches("http://"), path);
            response.map_or(0, |(code, _)| code)
        };
        wait_until(|| code("/livez") == 200);
        let paths = [
            "/health?serializable=true",
            "/metrics",
            "/health",
            "/readyz",
        ];
        assert_eq!(paths.map(code), [200, 200, 503, 503]);
        eventually_warns(&a, &[&peers[1], "refused"]);
        let _b = Member::start(dir.path(), "b", &peers[1], &[&initial]);
        wait_until(|| code("/readyz") == 200);
    }

    #[test]
    fn a_peer_that_is_etcd_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let (peers, client) = ([url(), url()], url());
        let mut etcd = std::process::Command::new(peers::etcd().unwrap());
        etcd.args(["--name=b", "--log-outputs=/dev/null"])
            .arg(format!("--data-dir={}", dir.path().join("b").display()))
            .arg(format!("--listen-client-urls={client}"))
            .arg(format!("--advertise-client-urls={client}"))
            .arg(format!("--listen-peer-urls={}", peers[1]))
            .arg(format!("--initial-advertise-peer-urls={}", peers[1]))
            .arg(format!("--initial-cluster=b={}", peers[1]));
        let _etcd = Running(etcd.spawn().unwrap());
        let address = client.trim_start_matches("http://");
        wait_until(|| harness::get(address, "/version").is_ok());
        let initial = format!("--initial-cluster={}", cluster(&["a", "b"], &peers));
        for state in ["existing", "new"] {
            let state = format!("--initial-cluster-state={state}");
            let a = Member::start(dir.path(), "a", &peers[0], &[&initial, &state]);
            eventually_warns(&a, &[&peers[1], "all members must be Pintle"]);
        }
    }

    #[test]
    fn a_peer_certificate_from_another_ca_is_reported() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let peers = [(); 2].map(|()| url().replace("http", "https"));
        let initial = format!("--initial-cluster={}", cluster(&["a", "b"], &peers));
        let start = |dir: &Path, name, peer| {
            certificates(dir);
            let file =
                |flag: &str, name: &str| format!("--peer-{flag}={}", dir.join(name).display());
            let flags = [
                &*initial,
                &file("cert-file", "server.pem"),
                &file("key-file", "server-key.pem"),
                &file("trusted-ca-file", "ca.pem"),
            ];
            Member::start(dir, name, peer, &flags)
        };
        let a = start(dirs[0].path(), "a", &peers[0]);
        let _b = start(dirs[1].path(), "b", &peers[1]);
        eventually_warns(
            &a,
            &[&peers[1], "unknown authority", "--peer-trusted-ca-file"],
        );
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_wiped_member_stops_and_names_the_remedy() {
        let _serial = SERIAL.lock().await;
        // A long election timeout: a new leader would not know what the member has acknowledged.
        let mut cluster = Cluster::start(options().flags(["--election-timeout=3000"])).unwrap();
        lead_by_first(&cluster).await;
        let wiped = load::connection(&cluster.client_url(2));
        // With member 1 away, the write shows that the leader has member 2's acknowledgement.
        cluster.kill(1);
        load::put(&wiped, "k", "v").await.unwrap();
        cluster.launch(&[1]).unwrap();
        assert!(cluster.join(2, &[0, 1]).is_err());
        let remedy = ["was lost", "etcdctl member remove"];
        assert!(remedy.iter().all(|text| cluster.log(2).contains(text)));
        assert!(!cluster.log(2).contains("invariant violated"));
        client::healthy(&cluster, &[0, 1]).await;
    }
}
