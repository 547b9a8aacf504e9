use std::fs;

use clap::Parser;

use super::SharedFlags;
use crate::running::up_flags::server_flags::ServerFlags;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    flags: ServerFlags,
}

/// The refusal, or the warnings.
fn compare(has_default_addons: bool, cluster: &str, own: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    if has_default_addons {
        fs::create_dir(directory.path().join("pki")).unwrap();
        fs::write(directory.path().join("pki/addons"), "").unwrap();
    }
    let [cluster, own] = [cluster, own].map(|line| {
        let line = Line::parse_from(["up"].into_iter().chain(line.split_whitespace()));
        SharedFlags::of(&line.flags, directory.path())
    });
    match own.check(&cluster) {
        Ok(warnings) => warnings.join("; "),
        Err(error) => format!("refused: {}", error.to_string().split_once(": ").unwrap().1),
    }
}

#[test]
fn flags_are_compared_by_their_effect() {
    let plugins = "--kube-apiserver-arg=enable-admission-plugins";
    let encryption = "--kube-apiserver-arg=encryption-provider-config";
    for (cluster, own) in [
        (
            "--disable=ingress,load-balancer",
            "--disable=load-balancer --disable=ingress",
        ),
        (
            "--enable=ingress --certificate-lifetime=1h",
            "--certificate-lifetime=60m",
        ),
        (
            &format!("{plugins}=A,B"),
            &format!("{plugins}=B {plugins}=A"),
        ),
        (
            &format!("{encryption}=/a"),
            &format!("{encryption}=/b --store-port=1"),
        ),
    ] {
        assert_eq!(compare(true, cluster, own), "", "{own}");
    }
    assert_eq!(compare(false, "--disable=ingress", ""), "");
}

#[test]
fn a_difference_is_refused_or_warned_of_with_its_remedy() {
    let encryption = "--kube-apiserver-arg=encryption-provider-config";
    for (cluster, own, expected) in [
        ("--disable=ingress", "", "refused: pass --disable=ingress"),
        (
            "",
            "--disable=ingress --api-port=1",
            "refused: pass --api-port=6443, and omit --disable=ingress",
        ),
        (
            &format!("{encryption}=/a"),
            "",
            &format!("refused: pass {encryption}=FILE"),
        ),
        (
            "--node-monitor-grace-period=1m",
            "",
            "pass --node-monitor-grace-period=60s",
        ),
    ] {
        assert_eq!(compare(true, cluster, own), expected);
    }
    assert_eq!(
        compare(false, "--enable=ingress", ""),
        "refused: pass --enable=ingress"
    );
}
