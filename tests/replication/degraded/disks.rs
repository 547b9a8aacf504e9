//! A member whose disk is full or stalled sends its clients away if the others can serve, and only then.

use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use harness::{Cluster, Signal, wait_until};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;

use super::{lead_by_first, options, warns};
use crate::client;
use crate::secure::Running;
use crate::{SERIAL, load};

fn accepts_clients(cluster: &Cluster, member: usize) -> bool {
    TcpStream::connect(cluster.endpoint(member)).is_ok()
}

async fn put_eventually(cluster: &Cluster, member: usize) {
    let put = async || {
        load::put(&load::connection(&cluster.client_url(member)), "k", "v")
            .await
            .ok()
    };
    client::eventually("a put", put).await;
}

/// Holds every fdatasync of a member until strace ends.
fn stall(cluster: &Cluster, member: usize) -> Running {
    let pid = cluster.pid(member).unwrap();
    let mut strace = Command::new(harness::tool("strace", "install strace").unwrap());
    strace.args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync"]);
    strace.args([
        "-e",
        "inject=fdatasync:delay_enter=600s",
        "-p",
        &pid.to_string(),
    ]);
    Running(strace.spawn().unwrap())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_leader_with_a_stalled_disk_gives_up_its_renewals_and_clients() {
        let _serial = SERIAL.lock().await;
        let cluster = Cluster::start(options()).unwrap();
        lead_by_first(&cluster).await;
        let follower = load::connection(&cluster.client_url(1));
        let mut leases = LeaseClient::new(follower.clone());
        let grant = pb::LeaseGrantRequest { id: 1, ttl: 600 };
        leases.lease_grant(grant).await.unwrap();
        let mut strace = stall(&cluster, 0);
        // After a write that the leader cannot apply, its renewals wait until another member leads.
        client::eventually("the leader to send its clients away", async || {
            drop(load::put(&follower, "k", "v").await);
            let requests = tokio_stream::once(pb::LeaseKeepAliveRequest { id: 1 });
            let mut responses = leases.lease_keep_alive(requests).await.unwrap();
            let response = responses.get_mut().message().await.unwrap();
            assert_eq!(response.unwrap().ttl, 600);
            (!accepts_clients(&cluster, 0)).then_some(())
        })
        .await;
        let texts = ["closing client listeners", "stalled"];
        wait_until(|| warns(&cluster.log(0), &texts));
        harness::signal(&mut strace.0, Signal::TERM).unwrap();
        put_eventually(&cluster, 0).await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_member_with_a_full_disk_has_clients_only_while_it_is_needed() {
        let _serial = SERIAL.lock().await;
        // The disk of member 2 holds one WAL segment, but not the next.
        let dir = tempfile::tempdir().unwrap();
        let script = dir.path().join("etcd");
        let mut options = options();
        let text = format!(
            r#"#!/bin/sh
[ "$1" = --name=m2 ] || exec {etcd} "$@"
mkdir "${{2#*=}}"
exec unshare --mount sh -c 'mount -t tmpfs -o size=110m,mode=700 tmpfs "${{2#*=}}" && exec "$0" "$@"' {etcd} "$@"
"#,
            etcd = options.binary.display()
        );
        std::fs::write(&script, text).unwrap();
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
        options.binary = script;
        let mut cluster = Cluster::start(options).unwrap();
        wait_until(|| !accepts_clients(&cluster, 2));
        let texts = ["closing client listeners", "no space left"];
        wait_until(|| warns(&cluster.log(2), &texts));
        put_eventually(&cluster, 1).await;

        cluster.kill(0);
        let read = async || {
            let request = pb::RangeRequest {
                key: "k".into(),
                ..Default::default()
            };
            let mut kv = KvClient::new(load::connection(&cluster.client_url(2)));
            kv.range(request).await.ok()
        };
        assert_eq!(client::eventually("a read", read).await.get_ref().count, 1);

        cluster.launch(&[0]).unwrap();
        wait_until(|| !accepts_clients(&cluster, 2));
        let mut grow = Command::new("nsenter");
        grow.arg(format!("--target={}", cluster.pid(2).unwrap()));
        grow.args(["--mount", "mount", "-o", "remount,size=400m"]);
        assert!(grow.arg(cluster.data_dir(2)).status().unwrap().success());
        put_eventually(&cluster, 2).await;
    }
}
