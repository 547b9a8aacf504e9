//! What the backup of a large volume with few changes stores, for how long it pauses the pod on a fast and a slow link, and
//! what an interrupted restore downloads. It prints the pauses, and asserts only the bytes.

use std::fs;
use std::path::Path;
use std::time::Instant;

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, Process, output, wait_until};
use rand::{RngCore as _, SeedableRng as _};
use serde_json::Value;

const FILES: usize = 2_000;
const FILE_BYTES: usize = 1_000_000;
const ROUNDS: usize = 3;

/// Fills every `step`th file, from `first` on, with bytes that neither compress nor repeat.
fn write_files(volume: &Path, first: usize, step: usize, random: &mut rand::rngs::StdRng) {
    let mut bytes = vec![0; FILE_BYTES];
    for number in (first..FILES).step_by(step) {
        random.fill_bytes(&mut bytes);
        let directory = volume.join((number / 50).to_string());
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join(number.to_string()), &bytes).unwrap();
    }
}

fn bytes_below(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata().unwrap() {
        found if found.is_dir() => bytes_below(&entry.path()),
        found => found.len(),
    };
    fs::read_dir(directory)
        .unwrap()
        .map(|it| size(it.unwrap()))
        .sum()
}

#[test]
fn a_backup_and_an_interrupted_restore_transfer_little_twice() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, mut node] = ["one", "node"].map(|it| network.machine(it, 0));
    fs::write(one.directory().join("password"), "secret").unwrap();
    one.start(&[
        "up",
        "--volume-backup-password-file=password",
        "--snapshot-interval=0",
        "--no-node",
        "--bind-address=0.0.0.0",
    ]);
    node.start(&["join", "--token", &one.token("node")]);
    node.import_image();
    one.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    one.apply(&format!(
        "---
{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}},
  spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 3Gi}}}}}}}}
---
{{apiVersion: v1, kind: Pod, metadata: {{name: writer}}, spec: {{
  terminationGracePeriodSeconds: 0, volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}],
  containers: [{{name: main, image: '{IMAGE}', volumeMounts: [{{name: data, mountPath: /data}}],
    command: [sh, -c, 'while sleep 0.1; do date >> /data/log; head -c 4000000 /dev/urandom > /data/busy.new; mv /data/busy.new /data/busy; sleep 1; done']}}]}}}}"
    ));
    one.await_kubectl("exec writer -- ls /data/log", "/data/log");
    let listed: Value =
        serde_json::from_str(&node.pintle(&["volume", "list", "-o", "json"])).unwrap();
    let volume = Path::new(listed[0]["path"].as_str().unwrap()).join("data");
    let save = || {
        let began = Instant::now();
        let printed = result(
            output(
                one.command(&one.program).args(["snapshot", "save"]),
                DEADLINE * 4,
            )
            .unwrap(),
        )
        .unwrap();
        let line = printed
            .lines()
            .find(|it| it.contains("default/data"))
            .unwrap();
        println!("{line}; the command took {:.1?}", began.elapsed());
        bytes_below(&one.data_dir().join("snapshots/restic"))
    };
    let mut random = rand::rngs::StdRng::seed_from_u64(1);
    write_files(&volume, 0, 1, &mut random);
    let mut stored = save();
    for round in 0..ROUNDS {
        write_files(&volume, round, 100, &mut random);
        let added = save() - stored;
        stored += added;
        let share = added as f64 / (FILES * FILE_BYTES) as f64;
        println!(
            "the repository grew by {:.2} % of the volume",
            share * 100.0
        );
        assert!((0.01..=0.05).contains(&share));
    }
    node.shell("tc qdisc add dev eth0 root tbf rate 8mbit burst 64kb latency 100ms");
    println!("at 8 Mbit/s:");
    for _ in 0..ROUNDS {
        save();
    }
    node.shell("tc qdisc delete dev eth0 root");

    one.kubectl("delete pod writer");
    wait_until(|| !node.pintle(&["volume", "list"]).contains("InUse"));
    let received = |node: &Machine| {
        let link: Value =
            serde_json::from_str(&node.shell("ip -json -stats link show eth0")).unwrap();
        link[0]["stats64"]["rx"]["bytes"].as_f64().unwrap() / (FILES * FILE_BYTES) as f64
    };
    let before = received(&node);
    let mut restore = one.command(&one.program);
    restore.args(["snapshot", "restore-volume", "default/data", "--replace"]);
    let mut restoring = Process::start(&mut restore, network.directory().join("restore.log"));
    for (share, ends_node) in [(0.2, false), (0.45, true), (0.7, false)] {
        wait_until(|| received(&node) - before > share);
        let victim = if ends_node { &mut node } else { &mut one };
        victim.kill();
        victim.respawn();
    }
    assert!(restoring.wait().success());
    let downloaded = received(&node) - before;
    println!("the restore downloaded {downloaded:.2} times the volume's size");
    assert!(downloaded < 1.3);
    assert!(bytes_below(&volume) >= (FILES * FILE_BYTES) as u64);
}
