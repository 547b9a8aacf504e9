//! P-521 certificates, which etcd generates for auto TLS.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use harness::{DEADLINE, eventually, peers};

use crate::SERIAL;
use crate::command::capture;
use crate::secure::Running;

/// Starts a server with client TLS, and returns it with its URL.
fn serve(etcd: &Path, dir: &Path, flags: &[String]) -> (Running, String) {
    let [client, peer] = [(); 2].map(|()| harness::free_port().unwrap());
    let url = format!("https://127.0.0.1:{client}");
    let peer = format!("http://127.0.0.1:{peer}");
    let child = Command::new(etcd)
        .args([
            format!("--data-dir={}", dir.display()),
            format!("--listen-client-urls={url}"),
            format!("--advertise-client-urls={url}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster=default={peer}"),
        ])
        .args(flags)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    (Running(child), url)
}

#[test]
fn etcds_generated_certificates_work_with_our_client_and_server() {
    let _serial = SERIAL.blocking_lock();
    let dir = tempfile::tempdir().unwrap();
    let (real, ours) = (dir.path().join("real"), dir.path().join("ours"));
    let etcdctl = [
        harness::binary("etcdctl").unwrap(),
        peers::etcdctl().unwrap(),
    ];
    let put = |etcdctl: &Path, url: &str, trust: &[&str]| {
        let at = ["--endpoints", url, "--command-timeout=20s"];
        capture(etcdctl, &[&at, trust, &["put", "a", "1"]].concat())
    };
    let any = ["--insecure-transport=false", "--insecure-skip-tls-verify"];
    let flags = ["--auto-tls".to_owned()];
    let (_server, url) = serve(&peers::etcd().unwrap(), &real, &flags);
    let is_served = || put(&etcdctl[0], &url, &any).0;
    assert!(
        eventually(DEADLINE, is_served),
        "{:?}",
        put(&etcdctl[0], &url, &any)
    );
    // etcd's certificate and key for our server.
    let made = real.join("fixtures").join("client");
    let [cert, key] = ["cert.pem", "key.pem"].map(|name| made.join(name).display().to_string());
    assert!(fs::read_to_string(&key).unwrap().contains("PRIVATE KEY"));
    let flags = [format!("--cert-file={cert}"), format!("--key-file={key}")];
    let (_server, url) = serve(&harness::binary("etcd").unwrap(), &ours, &flags);
    let checked = ["--cacert", cert.as_str()];
    let is_served = || put(&etcdctl[1], &url, &checked).0;
    assert!(
        eventually(DEADLINE, is_served),
        "{:?}",
        put(&etcdctl[1], &url, &checked)
    );
    assert!(put(&etcdctl[0], &url, &any).0);
}
