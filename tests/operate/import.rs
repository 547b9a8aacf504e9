//! What `pintle import` refuses. The drill with a real control plane is in tests/drills.

use std::fs;

use harness::machines::Network;
use harness::{DEADLINE, output};

use crate::snapshots::{FIXTURE, refused};

#[test]
fn input_that_does_not_fit_together_is_refused_and_creates_nothing() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let machine = network.machine("one", 0);
    let dir = machine.directory();
    assert!(
        output(machine.command("tar").args(["-xf", FIXTURE]), DEADLINE)
            .unwrap()
            .status
            .success()
    );
    pki::ensure(
        &dir.join("other"),
        &pki::Names::default(),
        std::time::SystemTime::now(),
    )
    .unwrap();
    let mut database = fs::read(dir.join("store.db")).unwrap();
    fs::write(
        dir.join("half.db"),
        &database[..database.len() / 8192 * 4096],
    )
    .unwrap();
    database[10_000] ^= 1;
    fs::write(dir.join("changed.db"), database).unwrap();
    let config = fs::read_to_string(dir.join("pki/encryption.yaml")).unwrap();
    fs::write(
        dir.join("other.yaml"),
        config.replace("name: key-", "name: other-"),
    )
    .unwrap();
    let valid =
        "import --snapshot=store.db --pki-dir=pki --encryption-provider-config=pki/encryption.yaml";
    for (from, to, expected) in [
        ("store.db", "half.db", "half.db is damaged"),
        ("store.db", "changed.db", "changed.db is damaged"),
        ("store.db", "manifest.json", "not an etcd snapshot"),
        (
            "--snapshot=store.db",
            "--etcd-endpoint=http://127.0.0.1:2379",
            "etcd at http://127.0.0.1:2379",
        ),
        ("dir=pki", "dir=none", "failed to read none/ca.crt"),
        ("dir=pki", "dir=other", "is not the CA of the cluster"),
        (
            "pki/encryption.yaml",
            "other.yaml",
            "which other.yaml lacks",
        ),
        (
            "pki/encryption.yaml",
            "pki/sa.key",
            "is not an EncryptionConfiguration",
        ),
        (
            "import",
            "import --service-cidr=10.200.0.0/16",
            "not the first of 10.200.0.0/16",
        ),
        (
            "import",
            "import --service-cidr=10.96.0.0/12,fd00::/108 --cluster-cidr=10.244.0.0/16",
            "differ in their IP families",
        ),
        (
            "import",
            "import --cluster-cidr=10.100.0.0/16",
            "overlaps the Service CIDR",
        ),
    ] {
        let arguments = valid.replace(from, to);
        refused(&machine, &Vec::from_iter(arguments.split(' ')), expected);
        assert!(!machine.data_dir().exists(), "{arguments}");
    }
    let valid = Vec::from_iter(valid.split(' '));
    assert!(
        machine
            .pintle(&valid)
            .contains("Service CIDR: 10.96.0.0/12")
    );
    refused(&machine, &valid, "holds a cluster already");
}
