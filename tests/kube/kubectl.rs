//! kubectl of every version that is at hand goes through the same scripts.

use std::path::{Path, PathBuf};

use harness::script;

use crate::cluster::{Cluster, Options};

/// kubectl of the version whose API is served.
pub(crate) fn own() -> PathBuf {
    harness::peers::kubectl().unwrap()
}

#[test]
fn kubectl_of_every_version_does_what_it_does() {
    let mut versions = harness::peers::kubectls().unwrap();
    // The gate runs the current version and the oldest; `cargo xtask test kubectl` runs all.
    if std::env::var_os("PINTLE_EVERY_KUBECTL").is_none() {
        versions.truncate(2);
    }
    let failed: Vec<String> = std::thread::scope(|scope| {
        // Two at a time are as many as a small machine can run.
        let (left, right) = versions.split_at(versions.len() / 2);
        let runs = [left, right].map(|versions| {
            scope.spawn(|| {
                versions
                    .iter()
                    .filter_map(|kubectl| go(kubectl, &Cluster::start()))
                    .collect::<Vec<_>>()
            })
        });
        runs.into_iter()
            .flat_map(|run| run.join().unwrap())
            .collect()
    });
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// The scripts, with how many commands they have at least.
const SCRIPTS: [(&str, usize); 2] = [
    (include_str!("kubectl.txt"), 120),
    (include_str!("custom.txt"), 30),
];

#[test]
fn a_real_etcd_keeps_what_kubectl_makes() {
    let etcd = harness::peers::etcd().unwrap();
    let cluster = Cluster::start_on(etcd, &Options::default());
    assert_eq!(go(&own(), &cluster), None);
}

/// Runs the scripts; what was wrong, if anything was.
fn go(kubectl: &Path, cluster: &Cluster) -> Option<String> {
    let folder = cluster.folder();
    // The script's `kubectl` is this one.
    let link = folder.join("bin");
    std::fs::create_dir(&link).unwrap();
    std::os::unix::fs::symlink(kubectl, link.join("kubectl")).unwrap();
    let path = format!(
        "{}:{}",
        link.display(),
        std::env::var("PATH").unwrap_or_default()
    );
    let kubeconfig = cluster.kubeconfig().display().to_string();
    let home = folder.display().to_string();
    let server = format!("https://{}", cluster.address);
    let environment = [
        ("SERVER", server.as_str()),
        ("PATH", path.as_str()),
        ("KUBECONFIG", &kubeconfig),
        ("HOME", &home),
        ("KUBECTL_EXTERNAL_DIFF", "diff -u"),
    ];
    let name = kubectl.file_name().unwrap_or_default().to_string_lossy();
    let version = name.strip_prefix("kubectl.").unwrap_or_default();
    let mut wrong = String::new();
    for (text, least) in SCRIPTS {
        match script::run(text, &folder, &environment, version) {
            Ok(commands) => assert!(commands >= least, "{commands}"),
            Err(found) => wrong += &found,
        }
    }
    (!wrong.is_empty()).then(|| format!("{}:\n{wrong}", kubectl.display()))
}
