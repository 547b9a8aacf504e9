//! `cargo xtask bench`: builds and runs the benchmarks of our servers against the reference implementations.
//!
//! `bench plane ...` measures the control plane at scale and beside Kubernetes' own; `bench apiserver` is short for
//! `bench plane compare`. `bench node ...` measures a whole cluster on this machine, and `bench gateway` compares the
//! built-in proxy with nginx. `bench failover ...` compares the store with etcd under faults, `bench cluster`
//! measures local clusters, `bench wireguard` the encrypted pod network, and `bench floating` the failover of an
//! address. All other arguments go to `load`, which compares the store with etcd.
//!
//! With `PINTLE_TEST_PINTLE`, each of them measures that binary instead of a release build.

mod cluster;
mod earlier;
mod floating;
mod wireguard;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

/// Results of earlier runs, which a whole table is compared with.
const RESULTS: &str = "benches/results";

/// The conda-forge package with Kubernetes' kubelet.
const KUBELET_PACKAGE: &str = "kubernetes-node=1.34.3";

/// Builds what is measured, then runs the table; `arguments` go to the load generator.
pub(crate) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    // Nothing can be installed from within the namespaces of `bench cluster` and `bench wireguard`.
    if crate::isolation::binary().is_none() {
        crate::peers::run(workspace)?;
    }
    match arguments.split_first() {
        Some((first, rest)) if first == "apiserver" => {
            if !rest.is_empty() {
                crate::say("warning: `bench apiserver` ignores its arguments")?;
            }
            plane(workspace, &["compare".to_owned()])
        }
        Some((first, rest)) if first == "node" => node(workspace, rest),
        Some((first, rest)) if first == "cluster" => cluster::run(workspace, rest),
        Some((first, rest)) if first == "wireguard" => wireguard::run(workspace, rest),
        Some((first, rest)) if first == "floating" => floating::run(workspace, rest),
        Some((first, rest)) if first == "failover" => failover(workspace, rest),
        Some((first, _)) if first == "gateway" => gateway(workspace),
        Some((first, rest)) if first == "plane" => plane(workspace, rest),
        _ => {
            cargo(workspace, &["build", "--release", "-p", "load"])?;
            let mut arguments = match arguments {
                [] => ["table", "--last", RESULTS].map(str::to_owned).to_vec(),
                given => given.to_vec(),
            };
            run_last_again(workspace, &mut arguments)?;
            if !has_flag(&arguments, "--ours") {
                let links = link(workspace, &measured_binary(workspace)?)?;
                arguments.push(format!("--ours={}", links.join("etcd").display()));
            }
            measure(workspace, "release/load", &arguments)
        }
    }
}

fn has_flag(arguments: &[String], flag: &str) -> bool {
    arguments
        .iter()
        .any(|it| it.split('=').next() == Some(flag))
}

/// The binary that `PINTLE_TEST_PINTLE` names, or else a release build.
fn measured_binary(workspace: &Path) -> anyhow::Result<PathBuf> {
    let Some(path) = std::env::var_os("PINTLE_TEST_PINTLE").map(PathBuf::from) else {
        return build(workspace);
    };
    path.canonicalize()
        .with_context(|| format!("failed to find {}", path.display()))
}

/// Builds README's binary in a checkout, and returns its path.
fn build(tree: &Path) -> anyhow::Result<PathBuf> {
    cargo(
        tree,
        &["build", "--release", "-p", "pintle", "--target-dir=target"],
    )?;
    Ok(tree.join("target/release/pintle"))
}

/// Makes the links to `pintle` that users install, and returns their directory in the checkout.
fn link(tree: &Path, pintle: &Path) -> anyhow::Result<PathBuf> {
    let links = tree.join("target/release/links");
    let mut install = Command::new(pintle);
    crate::run_visibly(install.args(["install", "--dir"]).arg(&links))?;
    Ok(links)
}

/// Runs the failover benchmark or the failure table.
fn failover(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let links = link(workspace, &measured_binary(workspace)?)?;
    cargo(workspace, &["build", "--release", "-p", "failover"])?;
    let mut command = Command::new(workspace.join("target/release/failover"));
    command
        .args(arguments)
        .env("PINTLE_TEST_ETCD", links.join("etcd"))
        .env("PINTLE_TEST_ETCDCTL", links.join("etcdctl"))
        .env("PINTLE_TEST_ETCDUTL", links.join("etcdutl"));
    crate::run_visibly(&mut command)
}

fn node(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    crate::peers::install(&[
        ("/usr/bin/containerd", "containerd"),
        ("/usr/lib/cni/bridge", "containernetworking-plugins"),
        ("/usr/sbin/iptables", "iptables"),
    ])?;
    let path = crate::conda::path_with(workspace, KUBELET_PACKAGE, "kubelet")?;
    cargo(workspace, &["build", "--release", "-p", "nodeload"])?;
    let mut command = Command::new(workspace.join("target/release/nodeload"));
    let pintle = measured_binary(workspace)?;
    if !has_flag(arguments, "--program") {
        command.arg("--program").arg(pintle);
    }
    crate::run_visibly(
        command
            .args(arguments)
            .current_dir(workspace)
            .env("PATH", path),
    )
}

fn plane(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let is_one_of = |names: &[&str]| arguments.first().is_some_and(|it| names.contains(&&**it));
    // Only root gets the real node, whose rules are checked.
    if is_one_of(&["full"]) && crate::peers::is_root()? {
        crate::peers::install(&[("/usr/sbin/nft", "nftables")])?;
    }
    let with_kubernetes = is_one_of(&["compare", "scheduler", "sizes"]);
    let mut path = crate::peers::plane(workspace, with_kubernetes)?.into_os_string();
    path.push(":");
    path.push(crate::peers::directory(workspace)?);
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    let mut command = Command::new("python3");
    command
        .arg("-B")
        .arg(workspace.join("benches/plane/bench.py"))
        .arg(measured_binary(workspace)?)
        .args(arguments)
        .env("PATH", path);
    if is_one_of(&["replace", "streams"]) && !has_flag(arguments, "--released") {
        let released =
            crate::releases::LAST.binary(workspace, crate::releases::Build::Optimized)?;
        command.arg("--released").arg(released);
    }
    crate::run_visibly(&mut command)
}

/// Runs the proxy's benchmark in namespaces of its own.
fn gateway(workspace: &Path) -> anyhow::Result<()> {
    crate::peers::install(&[("/usr/sbin/nginx", "nginx-light"), ("/usr/bin/wrk", "wrk")])?;
    let mut path = crate::peers::directory(workspace)?.into_os_string();
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    let mut command = Command::new("unshare");
    command
        .args(["--net", "--mount", "python3"])
        .arg(workspace.join("benches/gateway/bench.py"))
        .arg(measured_binary(workspace)?)
        .env("PATH", path);
    crate::run_visibly(&mut command)
}

/// Turns a table's `--last FOLDER` into `--earlier` with the server that those results were made with, which it builds.
fn run_last_again(workspace: &Path, arguments: &mut Vec<String>) -> anyhow::Result<()> {
    let Some((position, results)) = last_of_table(arguments) else {
        return Ok(());
    };
    let Some(commit) = earlier::commit(workspace, results) else {
        return crate::say(&format!(
            "no baseline commit found for {results}: comparing with the recorded results, which hold only on their machine"
        ));
    };
    crate::say(&format!("baseline commit: {commit}"))?;
    let tree = earlier::check_out(workspace, &commit)?;
    arguments.drain(position);
    let server = link(&tree, &build(&tree)?)?.join("etcd");
    arguments.push(format!("--earlier={}", server.display()));
    Ok(())
}

/// The position of `--last` and its value among the arguments of `table`, and that value.
fn last_of_table(arguments: &[String]) -> Option<(Range<usize>, &str)> {
    arguments.iter().find(|argument| *argument == "table")?;
    arguments.iter().enumerate().find_map(|(at, argument)| {
        match argument.strip_prefix("--last")? {
            "" => Some((at..at + 2, arguments.get(at + 1)?.as_str())),
            joined => Some((at..at + 1, joined.strip_prefix('=')?)),
        }
    })
}

pub(crate) fn cargo(workspace: &Path, arguments: &[&str]) -> anyhow::Result<()> {
    let status = crate::cargo()
        .args(arguments)
        .current_dir(workspace)
        .status()
        .context("start cargo")?;
    ensure!(
        status.success(),
        "cargo {} failed ({status})",
        arguments.join(" ")
    );
    Ok(())
}

fn measure(workspace: &Path, generator: &str, arguments: &[String]) -> anyhow::Result<()> {
    let status = Command::new(workspace.join("target").join(generator))
        .args(arguments)
        .current_dir(workspace)
        .status()
        .context("start the load generator")?;
    ensure!(
        status.success(),
        "{generator} {} failed ({status})",
        arguments.join(" ")
    );
    Ok(())
}

#[test]
fn last_is_found_in_both_spellings_and_only_of_a_table() {
    let found = |line: &str| {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        last_of_table(&arguments).map(|(position, value)| (position, value.to_owned()))
    };
    assert_eq!(found("table --last a --nodes 3"), Some((1..3, "a".into())));
    assert_eq!(found("--last=a table"), Some((0..1, "a".into())));
    for line in [
        "table",
        "table --last",
        "table --lasting",
        "growth --last a",
    ] {
        assert_eq!(found(line), None, "{line}");
    }
}
