//! Among three servers, a full disk and a split membership are reported.

#[path = "../operate/problems/reported.rs"]
mod reported;

use harness::machines::{Machine, Network};
use harness::netns;

use reported::{await_event, await_problem};

const UP: [&str; 3] = ["up", "--no-node", "--disable=gateway-api"];

#[test]
fn a_server_with_a_full_disk_is_not_ready_and_a_separate_one_is_reported() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let store = one.data_dir().join("store").display().to_string();
    netns::script(&format!(
        "mkdir -p {store} && mount -t tmpfs -o size=512m disk {store}"
    ))
    .unwrap();
    one.start(&[&UP[..], &["--bind-address=0.0.0.0"]].concat());
    let token = one.pintle(&["token", "create", "--role=server"]);
    let mut others = [network.machine("two", 0), network.machine("three", 0)];
    for other in &mut others {
        other.spawn(&["join", UP[1], UP[2], "--token", token.trim()]);
    }
    others.iter_mut().for_each(Machine::wait_until_ready);
    let [two, mut three] = others;
    await_problem(&two, "");

    // Without its spare WAL segment, the store notices at once that it cannot reserve another.
    one.kill();
    netns::script(&format!(
        "rm {store}/member/wal/0000000000000001.wal
         mount -o remount,size=$(($(df -k --output=used {store} | tail -n 1) + 16384))k {store}"
    ))
    .unwrap();
    one.respawn();
    one.wait_until_ready();
    await_problem(
        &two,
        &format!("server one is unreachable, and last reported that the disk of {store} is full"),
    );
    await_event(&two, "DiskFull");
    let error = one
        .try_kubectl("get --raw /readyz/etcd-readiness")
        .unwrap_err();
    assert!(error.contains("store cannot write"), "{error}");
    assert_eq!(one.kubectl("get --raw /livez/etcd"), "ok");
    netns::script(&format!("mount -o remount,size=512m {store}")).unwrap();
    one.await_kubectl("get --raw /readyz", "ok");
    await_problem(&two, "");

    three.stop();
    let url = format!("https://{}:2379", three.address);
    let another_store = format!(
        "etcd --data-dir=another --listen-client-urls={url} --advertise-client-urls={url} \
         --cert-file=pintle-data/pki/etcd/server.crt --key-file=pintle-data/pki/etcd/server.key"
    );
    three.spawn(&Vec::from_iter(another_store.split(' ')));
    await_problem(
        &two,
        "the address of server three serves a separate cluster",
    );
    one.kill();
    netns::script(&format!("umount {store}")).unwrap();
}
