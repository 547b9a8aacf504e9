//! Runs the same scripts with every installed version of kubectl.

use std::path::{Path, PathBuf};

use harness::script;

use crate::cluster::{Cluster, Options};

/// kubectl of the version whose API is served.
pub(crate) fn own() -> PathBuf {
    harness::peers::kubectl().unwrap()
}

/// The scripts, each with its minimum number of commands.
const SCRIPTS: [(&str, usize); 2] = [
    (include_str!("kubectl.txt"), 120),
    (include_str!("custom.txt"), 30),
];

/// Runs the scripts and returns the failures, if any.
fn run_scripts(kubectl: &Path, cluster: &Cluster) -> Option<String> {
    let dir = cluster.dir();
    // The script's `kubectl` is this one.
    let link = dir.join("bin");
    std::fs::create_dir(&link).unwrap();
    std::os::unix::fs::symlink(kubectl, link.join("kubectl")).unwrap();
    let path = format!(
        "{}:{}",
        link.display(),
        std::env::var("PATH").unwrap_or_default()
    );
    let kubeconfig = cluster.kubeconfig().display().to_string();
    let home = dir.display().to_string();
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
    let mut failures = String::new();
    for (text, least) in SCRIPTS {
        match script::run(text, &dir, &environment, version) {
            Ok(commands) => assert!(commands >= least, "{commands}"),
            Err(found) => failures += &found,
        }
    }
    (!failures.is_empty()).then(|| format!("{}:\n{failures}", kubectl.display()))
}

mod long {
    use super::*;

    #[test]
    fn the_scripts_pass_with_every_kubectl_version() {
        let mut versions = harness::peers::kubectls().unwrap();
        // The gate runs the current version; `cargo xtask test kubectl` runs all.
        if std::env::var_os("PINTLE_EVERY_KUBECTL").is_none() {
            versions.truncate(1);
        }
        let failed: Vec<String> = std::thread::scope(|scope| {
            // Two at a time are as many as a small machine can run.
            let (left, right) = versions.split_at(versions.len() / 2);
            let runs = [left, right].map(|versions| {
                scope.spawn(|| {
                    versions
                        .iter()
                        .filter_map(|kubectl| run_scripts(kubectl, &Cluster::start()))
                        .collect::<Vec<_>>()
                })
            });
            runs.into_iter()
                .flat_map(|run| run.join().unwrap())
                .collect()
        });
        assert!(failed.is_empty(), "{}", failed.join("\n"));
    }

    #[test]
    fn the_scripts_pass_on_a_real_etcd() {
        let etcd = harness::peers::etcd().unwrap();
        let cluster = Cluster::start_on(etcd, &Options::default());
        assert_eq!(run_scripts(&own(), &cluster), None);
    }
}
