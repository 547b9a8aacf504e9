//! `cargo xtask codegen`: the pages under `docs` that are generated from the flags.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::{cargo, run_quietly, test_binaries};

const INTRODUCTION: &str = "# Configuration reference

The commands of `pintle` and their flags, as `--help` prints them. `cargo xtask codegen` generates this page.
The flags of `pintle etcd` are in [etcd-flags.md](../store/etcd-flags.md). [unenforced.md](unenforced.md) lists the flags and
config file fields that are accepted without effect.
";

/// The commands in the configuration reference.
const COMMANDS: &[&str] = &[
    "up",
    "cluster create",
    "cluster clone",
    "cluster edit",
    "rootless",
    "kubeconfig",
    "kubectl",
    "join",
    "token create",
    "token list",
    "token revoke",
    "server list",
    "server remove",
    "server recover",
    "service install",
    "service uninstall",
    "status",
    "doctor",
    "snapshot save",
    "snapshot list",
    "snapshot restore",
    "snapshot verify",
    "snapshot restore-volume",
    "snapshot take-over",
    "keys rotate",
    "upgrade",
    "volume list",
    "volume export",
    "volume import",
    "volume restore",
    "volume delete",
    "import",
    "down",
    "image",
    "image import",
    "image self",
    "install",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
    "kube-proxy",
    "runtime",
    "hollow-nodes",
    "etcd gateway",
    "etcd grpc-proxy",
];

/// Writes the pages, or with `check` fails if one is out of date.
pub(crate) fn run(workspace: &Path, check: bool) -> anyhow::Result<()> {
    let mut build = cargo();
    build
        .args(test_binaries::programs())
        .args(["--example", "flags"]);
    run_quietly(build.current_dir(workspace))?;
    let xtask = std::env::current_exe().context("failed to find this program")?;
    let flags = run_quietly(&mut Command::new(xtask.with_file_name("examples/flags")))?;
    let configuration = configuration(&xtask.with_file_name("pintle"))?;
    for (file, text) in [
        ("docs/store/etcd-flags.md", flags),
        ("docs/reference/flags.md", configuration),
    ] {
        let path = workspace.join(file);
        if check {
            let is_current = fs::read_to_string(path).is_ok_and(|found| found == text);
            ensure!(
                is_current,
                "{file} is out of date: run `cargo xtask codegen`"
            );
        } else {
            fs::write(path, text).with_context(|| format!("failed to write {file}"))?;
        }
    }
    Ok(())
}

fn configuration(pintle: &Path) -> anyhow::Result<String> {
    let mut page = INTRODUCTION.to_owned();
    for command in COMMANDS {
        let mut help = Command::new(pintle);
        // Help shows the values of environment variables.
        help.args(command.split(' ')).arg("--help").env_clear();
        write!(page, "\n## pintle {command}\n\n```text\n")?;
        for line in run_quietly(&mut help)?.trim().lines() {
            if !line.trim().is_empty() {
                writeln!(page, "{}", line.trim_end())?;
            }
        }
        page += "```\n";
    }
    Ok(page)
}
