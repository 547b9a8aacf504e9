//! A member's scheduled snapshots.

use std::collections::BTreeSet;
use std::fs;

use age::secrecy::ExposeSecret as _;
use harness::{bucket, wait_until};

use crate::command::capture;
use crate::stores::{Kind, Store, failed};

fn metric(store: &Store, name: &str) -> f64 {
    let (_, page) = harness::get(&store.cluster.endpoint(0), "/metrics").unwrap();
    let value = page.lines().find_map(|line| line.strip_prefix(name));
    value.map_or(0.0, |it| it.trim().parse().unwrap())
}

#[test]
fn an_erased_cluster_returns_from_its_snapshot_in_the_bucket() {
    let dir = tempfile::tempdir().unwrap();
    let d = dir.path().display();
    let (endpoint, bucket) = bucket::start();
    let key = age::x25519::Identity::generate();
    fs::write(dir.path().join("key"), key.to_string().expose_secret()).unwrap();
    fs::write(dir.path().join("credentials"), bucket::CREDENTIALS).unwrap();
    let flags = format!(
        "--snapshot-interval=1s --snapshot-retention=2 --snapshot-recipient={} \
         --s3-bucket=backups --s3-endpoint={endpoint} --s3-credentials-file={d}/credentials",
        key.to_public()
    );
    let mut store = Store::new(Kind::Pintle, 3, &flags);
    store.launch();
    store.ok("put greeting confidential");
    store.ok("user add root:secret");
    store.ok("auth enable");
    store.credentials = "--user=root:secret".to_owned();
    let content = store.content();
    let names = || BTreeSet::from_iter(bucket.lock().objects.keys().cloned());
    let mut seen = names();
    let earlier = seen.len();
    wait_until(|| {
        seen.extend(names());
        seen.len() >= earlier + 12 && names().len() == 3 * 2
    });
    let local = store.cluster.data_dir(0).join("snapshots");
    wait_until(|| fs::read_dir(&local).unwrap().count() == 2);
    assert!(
        metric(
            &store,
            "pintle_snapshot_last_success_timestamp_seconds{storage=\"s3\"}"
        ) > 0.0
    );

    bucket.lock().failure = Some((403, "AccessDenied"));
    bucket.lock().failing = ("PUT", usize::MAX);
    wait_until(|| metric(&store, "pintle_snapshot_failures_total") > 0.0);
    assert!(store.cluster.log(0).contains("AccessDenied"));
    for member in 0..3 {
        store.cluster.kill(member);
        fs::remove_dir_all(store.cluster.data_dir(member)).unwrap();
    }

    let kept = names();
    let object = bucket.lock().objects[kept.last().unwrap()].clone();
    assert!(!String::from_utf8_lossy(&object).contains("confidential"));
    let file = dir.path().join("snapshot");
    fs::write(&file, &object[..object.len() - 1]).unwrap();
    let etcdutl = harness::binary("etcdutl").unwrap();
    let status = |flag: &str| {
        capture(
            &etcdutl,
            &["snapshot", "status", file.to_str().unwrap(), flag],
        )
    };
    let identity = format!("--identity={d}/key");
    failed(status("--identity="), "pass the file with its private key");
    failed(status(&identity), "damaged or truncated");
    fs::write(&file, object).unwrap();
    assert!(status(&identity).0);
    bucket.lock().failing.1 = 0;
    store.restore(&file, &identity);
    assert_eq!(store.content(), content);
    // The restored members have not taken the earlier snapshots, and so do not delete them.
    wait_until(|| {
        seen.extend(names());
        names().difference(&kept).count() == 3 * 2
    });
    assert!(names().is_superset(&kept));
}

#[test]
fn flags_that_would_leak_or_take_no_snapshots_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let data = format!("--data-dir={}", dir.path().display());
    for (flags, text) in [
        (
            "--snapshot-interval=1h --s3-bucket=backups",
            "unless they are encrypted",
        ),
        ("--s3-bucket=backups", "without --snapshot-interval"),
        (
            "--snapshot-interval=1h --snapshot-recipient=age1",
            "expected an age public key",
        ),
        (
            "--snapshot-interval=1h --snapshot-retention=0",
            "between 1 and",
        ),
        ("--snapshot-interval=-1h", "at least 1s"),
        ("--snapshot-interval=1h --s3-prefix=a", "need --s3-bucket"),
    ] {
        let arguments = Vec::from_iter(flags.split(' ').chain([data.as_str()]));
        failed(capture(&harness::binary("etcd").unwrap(), &arguments), text);
    }
}

#[test]
fn a_bucket_that_hangs_delays_no_snapshot_and_has_a_series_for_its_alert() {
    let dir = tempfile::tempdir().unwrap();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    fs::write(dir.path().join("credentials"), bucket::CREDENTIALS).unwrap();
    let keys = [0, 1].map(|_| age::x25519::Identity::generate());
    let flags = format!(
        "--snapshot-interval=1s --snapshot-recipient={} --snapshot-recipient={} \
         --s3-bucket=backups --s3-endpoint=http://{} --s3-credentials-file={}/credentials",
        keys[0].to_public(),
        keys[1].to_public(),
        silent.local_addr().unwrap(),
        dir.path().display()
    );
    let mut store = Store::new(Kind::Pintle, 1, &flags);
    store.launch();
    let local = store.cluster.data_dir(0).join("snapshots");
    wait_until(|| fs::read_dir(&local).is_ok_and(|files| files.count() > 2));
    let (_, page) = harness::get(&store.cluster.endpoint(0), "/metrics").unwrap();
    assert!(page.contains("timestamp_seconds{storage=\"s3\"} 0\n"));
    store.cluster.kill(0);
    let newest = fs::read_dir(&local)
        .unwrap()
        .map(|it| it.unwrap().path())
        .max();
    let file = fs::read(newest.unwrap()).unwrap();
    assert!(keys.iter().all(|key| age::decrypt(key, &file).is_ok()));
}
