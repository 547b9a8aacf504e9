//! `pintle snapshot`, scheduled snapshots, and the encryption of Secrets.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use harness::machines::{Machine, Network, result};
use harness::{DEADLINE, eventually, wait_until};
use serde_json::Value;

pub(crate) const FIXTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/operate/snapshots/format-1.snapshot"
);
const UP: [&str; 2] = ["up", "--no-node"];

fn listing(machine: &Machine) -> Value {
    serde_json::from_str(&machine.pintle(&["snapshot", "list", "-o", "json"])).unwrap()
}

/// Checks that a command fails with one line that contains `expected`.
pub(crate) fn refused(machine: &Machine, arguments: &[&str], expected: &str) {
    let error = machine.try_pintle(arguments).unwrap_err();
    assert!(error.contains(expected), "{error}");
    let messages = error.lines().filter(|line| !line.contains(" WARN "));
    assert_eq!(messages.count(), 1, "{error}");
}

pub(crate) fn stored(machine: &Machine, key: &str) -> String {
    etcdctl(machine, &["get", key])
}

/// Runs etcdctl on a server's store.
pub(crate) fn etcdctl(machine: &Machine, arguments: &[&str]) -> String {
    let connection = [
        "etcdctl",
        "--endpoints=https://127.0.0.1:2379",
        "--cacert=pintle-data/pki/etcd/ca.crt",
        "--cert=pintle-data/pki/apiserver-etcd-client.crt",
        "--key=pintle-data/pki/apiserver-etcd-client.key",
    ];
    machine.pintle(&[&connection, arguments].concat())
}

#[test]
fn a_cluster_is_restored_on_a_new_machine_with_its_encrypted_secrets() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut old, mut new) = (network.machine("old", 0), network.machine("new", 1));
    let file = network.directory().join("backup");
    let path = file.to_str().unwrap();
    old.start(&UP);
    old.kubectl("create secret generic word --from-literal=word=plaintext");
    let value = stored(&old, "/registry/secrets/default/word");
    assert!(value.contains("k8s:enc:secretbox:v1:") && !value.contains("plaintext"));
    assert_eq!(listing(&old)["snapshots"], serde_json::json!([]));
    old.pintle(&["snapshot", "save", path]);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    refused(&old, &["snapshot", "save", path], "exists already");
    refused(&old, &["snapshot", "restore", path], "stop it first");
    old.stop();
    refused(&old, &["snapshot", "save"], "is the server running?");
    refused(
        &old,
        &["snapshot", "restore", "--to", "10m"],
        "--point-in-time-restore",
    );
    refused(&old, &["snapshot", "restore", FIXTURE], "pass --force");
    fs::remove_file(old.data_dir().join("pki/encryption.yaml")).unwrap();
    refused(&old, &UP, "Secrets are encrypted, but their key file");

    let bytes = fs::read(&file).unwrap();
    fs::write(new.directory().join("half"), &bytes[..bytes.len() / 2]).unwrap();
    refused(
        &new,
        &["snapshot", "restore", "half"],
        "damaged or truncated",
    );
    refused(
        &new,
        &["snapshot", "restore", "none"],
        "there is no snapshot none",
    );
    assert!(!new.data_dir().exists());
    new.pintle(&["snapshot", "restore", path]);
    new.start(&UP);
    let kubeconfig = old.data_dir().join("admin.kubeconfig");
    let get = format!(
        "--kubeconfig={} get secret word -o jsonpath={{.data.word}}",
        kubeconfig.display()
    );
    assert_eq!(new.kubectl(&get), "cGxhaW50ZXh0");
    let watch =
        new.try_kubectl("get --raw /api/v1/secrets?watch=1&resourceVersion=100&timeoutSeconds=60");
    assert!(
        format!("{watch:?}").contains("too old resource version"),
        "{watch:?}"
    );
    new.stop();

    let printed = new.pintle(&["snapshot", "restore", "--force", FIXTURE]);
    assert!(
        printed.contains("the replaced data is in pintle-data/store/replaced/"),
        "{printed}"
    );
    new.start(&UP);
    assert_eq!(
        new.kubectl("get secret fixture -o jsonpath={.data.word}"),
        "a2VwdA=="
    );
}

#[test]
fn nothing_is_uploaded_until_one_of_the_servers_is_given_a_recipient() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, mut two] = ["one", "two"].map(|it| network.machine(it, 0));
    let (endpoint, bucket) = harness::bucket::start_at("10.99.0.254");
    let credentials = network.directory().join("credentials");
    fs::write(&credentials, harness::bucket::CREDENTIALS).unwrap();
    let flags = format!(
        "up --no-node --bind-address=0.0.0.0 --snapshot-interval=1s --s3-endpoint={endpoint} --s3-bucket=backups \
         --s3-credentials-file={}",
        credentials.display()
    );
    let up = Vec::from_iter(flags.split(' '));
    let key = age::x25519::Identity::generate().to_public();
    let recipient = format!("--snapshot-recipient={key}");
    let names_both =
        |it: &str| it.contains("--snapshot-recipient") && it.contains("--no-snapshot-encryption");
    let contradiction = one.try_pintle(&["up", &recipient, "--no-snapshot-encryption"]);
    assert!(names_both(&contradiction.unwrap_err()));

    one.start(&up);
    wait_until(|| listing(&one)["snapshots"][0].is_object());
    wait_until(|| one.try_pintle(&["status"]).is_err() && names_both(&one.printed_status()));
    assert!(names_both(
        &one.try_pintle(&["snapshot", "save"]).unwrap_err()
    ));
    one.pintle(&["snapshot", "save", "--local"]);
    assert!(bucket.lock().objects.is_empty());

    let token = one.pintle(&["token", "create", "--role=server"]);
    two.start(&["join", "--token", token.trim(), up[1], up[2], &recipient]);
    wait_until(|| !bucket.lock().objects.is_empty() && one.try_pintle(&["status"]).is_ok());
    for object in bucket.lock().objects.values() {
        assert!(object.starts_with(b"age-encryption.org/v1\n"));
    }
    let settings = one.data_dir().join("pintle.snapshots");
    wait_until(|| fs::read_to_string(&settings).unwrap().contains("age1"));
}

mod long {
    use super::*;

    #[test]
    fn a_cluster_is_restored_to_before_a_namespace_was_deleted() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("one", 0);
        let up = ["up", "--no-node", "--point-in-time-restore"];
        server.start(&up);
        wait_until(|| listing(&server)["restorable"][0].is_object());
        server.kubectl("create namespace shop");
        let early = jiff::Timestamp::now().to_string();
        server.kubectl("-n shop create secret generic stock");
        let late = jiff::Timestamp::now().to_string();
        server.kubectl("delete namespace shop --wait=false");
        server.stop();
        refused(
            &server,
            &["snapshot", "restore", "--to", "10h"],
            "history reaches from 20",
        );
        // The second attempt uses the archive that the first one has set aside.
        server.pintle(&["snapshot", "restore", "--to", &early]);
        server.pintle(&["snapshot", "restore", "--to", &late]);
        server.start(&up);
        assert_eq!(
            server.kubectl("get namespace shop -o jsonpath={.status.phase}"),
            "Active"
        );
        server.kubectl("-n shop get secret stock");
        wait_until(|| listing(&server)["restorable"][1].is_object());
        assert_eq!(listing(&server)["snapshots"].as_array().unwrap().len(), 2);
    }

    #[test]
    fn scheduled_snapshots_are_retried_and_pruned_locally_and_in_s3() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut server, (endpoint, bucket)) = (
            network.machine("one", 0),
            harness::bucket::start_at("10.99.0.254"),
        );
        let credentials = network.directory().join("credentials");
        fs::write(&credentials, harness::bucket::CREDENTIALS).unwrap();
        let s3 = format!(
            "--s3-endpoint={endpoint} --s3-bucket=backups --s3-prefix=site --s3-credentials-file={}",
            credentials.display()
        );
        let s3: Vec<&str> = s3.split(' ').collect();
        let other = "site/pintle-20200102T150405.000Z-scheduled-other-other.snapshot";
        bucket.lock().objects.insert(other.to_owned(), Vec::new());
        bucket.lock().failing = ("scheduled", 1);
        bucket.lock().failure = Some((403, "AccessDenied"));
        server.start(
            &[
                &UP[..],
                &["--snapshot-interval=1s", "--snapshot-retention=1"],
                &["--no-snapshot-encryption"],
                &s3,
            ]
            .concat(),
        );
        let saved = server.pintle(&["snapshot", "save"]);
        let manual = saved.trim().rsplit_once('/').unwrap().1;
        let scheduled = || {
            let keys = Vec::from_iter(bucket.lock().objects.keys().cloned());
            keys.into_iter()
                .find(|key| key.contains("scheduled") && key != other)
        };
        let mut first = None;
        let is_replaced = eventually(DEADLINE, || {
            let found = scheduled();
            first = first.take().or(found.clone());
            found != first
        });
        assert!(is_replaced);
        server.stop();
        let log = server.log();
        assert!(
            log.contains("failed to back up the cluster") && !log.contains("X-Amz"),
            "{log}"
        );
        let name = first.unwrap().replace("site/", "");
        assert!(!server.data_dir().join("snapshots").join(name).exists());
        let listed = listing(&server);
        let names = listed["snapshots"].as_array().unwrap().iter();
        assert_eq!(
            names.filter(|it| it["name"] == manual).count(),
            2,
            "{listed}"
        );
        assert!(bucket.lock().objects.contains_key(other));

        let new = network.machine("new", 0);
        new.pintle(&[&["snapshot", "restore", manual][..], &s3].concat());
        let key = |machine: &Machine| fs::read(machine.data_dir().join("pki/sa.key")).unwrap();
        assert!(key(&new) == key(&server));
    }

    #[test]
    fn encrypted_snapshots_need_their_key_and_open_with_age() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut server, (endpoint, bucket)) = (
            network.machine("one", 0),
            harness::bucket::start_at("10.99.0.254"),
        );
        let shell = |script: &str| {
            let mut command = std::process::Command::new("sh");
            command.args(["-ec", script]);
            result(command.current_dir(network.directory()).output().unwrap()).unwrap()
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        let public = shell("age-keygen -o key; age-keygen -o other; age-keygen -y key");
        fs::write(path("credentials"), harness::bucket::CREDENTIALS).unwrap();
        refused(
            &server,
            &["snapshot", "restore", &path("key")],
            "not a Pintle snapshot",
        );

        // The newest snapshot is not encrypted when the bucket and the key are added.
        let up = ["up", "--no-node", "--point-in-time-restore"];
        server.start(&up);
        wait_until(|| listing(&server)["snapshots"][0].is_object());
        server.kubectl("create configmap kept");
        server.stop();
        let flags = format!(
            "--s3-endpoint={endpoint} --s3-bucket=backups --s3-credentials-file={} --snapshot-recipient={}",
            path("credentials"),
            public.trim()
        );
        server.start(&[&up[..], &flags.split(' ').collect::<Vec<_>>()].concat());
        wait_until(|| !bucket.lock().objects.is_empty());
        let file = path("manual");
        server.pintle(&["snapshot", "save", &file]);
        assert_eq!(listing(&server)["snapshots"].as_array().unwrap().len(), 4);
        let readable = path("readable/");
        server.pintle(&["snapshot", "save", "--no-snapshot-encryption", &readable]);
        server.stop();
        for object in bucket.lock().objects.values() {
            assert!(object.starts_with(b"age-encryption.org/v1\n"));
        }
        let entries = shell("age --decrypt -i key -o plain manual; tar -tzf plain");
        assert!(entries.contains("pki/ca.key\n"), "{entries}");

        let (key, other) = (path("key"), path("other"));
        let latest = ["snapshot", "restore", "--to=latest", "--identity", &key];
        refused(&server, &latest[..3], "--identity");
        server.pintle(&latest);

        let mut new = network.machine("new", 1);
        let restore = ["snapshot", "restore", &file];
        refused(&new, &restore, "it is encrypted");
        let wrong = [&restore[..], &["--identity", &other]].concat();
        refused(&new, &wrong, "not encrypted to any key");
        assert!(!new.data_dir().exists());
        new.pintle(&[&restore[..], &["--identity", &key]].concat());
        let uploaded = bucket.lock().objects.len();
        new.start(&UP);
        assert_eq!(
            new.kubectl("get configmap kept -o name").trim(),
            "configmap/kept"
        );
        // It has inherited the archive, the recipient and the bucket, which may still be the original's.
        wait_until(|| listing(&new)["restorable"][0].is_object());
        wait_until(|| new.printed_status().contains("pintle snapshot take-over"));
        assert_eq!(bucket.lock().objects.len(), uploaded);
        new.pintle(&["snapshot", "take-over"]);
        wait_until(|| bucket.lock().objects.len() > uploaded);
        new.stop();

        shell("age -e -i key -o by-age plain");
        new.pintle(&["snapshot", "restore", &path("by-age"), "--identity", &key]);

        // The file does not name what has changed since, but its bucket does.
        let later = format!(
            "--snapshot-recipient={}",
            shell("age-keygen -y other").trim()
        );
        new.start(&[&UP[..], &[&later]].concat());
        new.pintle(&["snapshot", "save"]);
        let third = network.machine("third", 1);
        third.pintle(&[&restore[..], &["--identity", &key]].concat());
        let settings = fs::read_to_string(third.data_dir().join("pintle.snapshots")).unwrap();
        assert!(
            settings.contains("backups") && !settings.contains("age1"),
            "{settings}"
        );
    }
}
