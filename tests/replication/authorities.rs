//! Three members replace their CA while clients write.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use harness::{Cluster, ClusterOptions, wait_until};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::stores::{etcdctl, succeeded};

/// Writes `NAME.pem` for a new CA, and `NAME.crt` and `NAME.key` for its members and clients.
fn make_authority(dir: &Path, name: &str) {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let leaf = leaf.signed_by(&key, &ca).unwrap();
    for (end, text) in [
        ("pem", ca.pem()),
        ("crt", leaf.pem()),
        ("key", key.serialize_pem()),
    ] {
        fs::write(dir.join(format!("{name}.{end}")), text).unwrap();
    }
}

#[test]
fn three_members_replace_their_ca_without_a_restart_or_a_failed_request() {
    let dir = tempfile::tempdir().unwrap();
    let d = dir.path().display();
    make_authority(dir.path(), "old");
    make_authority(dir.path(), "new");
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap();
    // In place, as an editor or `cp` does it.
    let write = |name: &str, text: &str| fs::write(dir.path().join(name), text).unwrap();
    let both = read("old.pem") + &read("new.pem");
    write("both.pem", &both);
    for end in ["pem", "crt", "key"] {
        write(&format!("member.{end}"), &read(&format!("old.{end}")));
    }
    let flags = ["", "peer-"].map(|it| {
        format!("--{it}client-cert-auth --{it}cert-file={d}/member.crt --{it}key-file={d}/member.key --{it}trusted-ca-file={d}/member.pem ")
    });
    let mut options = ClusterOptions::new(harness::binary("etcd").unwrap(), 3);
    (options.peer_scheme, options.client_scheme) = ("https", "https");
    let mut cluster = Cluster::start(options.flags(flags.concat().split_whitespace())).unwrap();
    let urls = [0, 1, 2].map(|member| cluster.client_url(member));
    let put = |url: &str, name: &str| {
        let tls = format!("--cacert={d}/both.pem --cert={d}/{name}.crt --key={d}/{name}.key");
        etcdctl(&format!(
            "--endpoints={url} {tls} --command-timeout=10s put key value"
        ))
    };

    let (is_new, is_over) = (AtomicBool::new(false), AtomicBool::new(false));
    let puts = [0, 1, 2].map(|_| AtomicUsize::new(0));
    thread::scope(|scope| {
        let client = |member: usize| {
            while !is_over.load(Ordering::SeqCst) {
                let name = if is_new.load(Ordering::SeqCst) {
                    "new"
                } else {
                    "old"
                };
                // A retry would print a warning.
                assert_eq!(succeeded(put(&urls[member], name)), "OK\n");
                puts[member].fetch_add(1, Ordering::SeqCst);
            }
        };
        let clients = [0, 1, 2].map(|member| scope.spawn(move || client(member)));
        // Each put is a new handshake, and the second has begun after the last step.
        let await_puts = || {
            for (count, client) in puts.iter().zip(&clients) {
                let before = count.load(Ordering::SeqCst);
                wait_until(|| count.load(Ordering::SeqCst) >= before + 2 || client.is_finished());
            }
        };
        let (key, certificate, new) = (read("new.key"), read("new.crt"), read("new.pem"));
        for (name, text) in [
            ("member.pem", ""),
            ("member.pem", &both[..both.len() - 100]),
            ("member.pem", &both),
            ("member.key", &key),
            ("member.crt", &certificate),
        ] {
            write(name, text);
            await_puts();
        }
        is_new.store(true, Ordering::SeqCst);
        await_puts();
        write("member.pem", &new);
        await_puts();
        is_over.store(true, Ordering::SeqCst);
    });

    assert!(cluster.log(0).contains("failed to reload trusted CAs"));
    assert!(!put(&urls[0], "old").0);
    // The two others have to trust a new connection in both directions.
    cluster.stop(2).unwrap();
    cluster.launch(&[2]).unwrap();
    succeeded(put(&urls[2], "new"));
}
