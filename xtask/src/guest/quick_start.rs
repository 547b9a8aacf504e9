//! `cargo xtask guest --quick-start`: packages a binary, and follows README's quick start with those packages in a guest
//! of its architecture.

use std::fs;
use std::path::Path;

use super::job::Job;
use super::{Options, arm64, remove_tree, run_job};
use crate::package::{self, Architecture};
use crate::peers;

const DOCKER: [&str; 2] = ["docker.io", "docker-cli"];

pub(super) fn run(
    workspace: &Path,
    directory: &Path,
    binary: &Path,
    options: &Options,
) -> anyhow::Result<()> {
    let architecture = Architecture::of(binary)?;
    let files = directory.join("quick-start");
    remove_tree(&files)?;
    let wanted = package::Options {
        is_portable: false,
        has_image: architecture == Architecture::X86_64,
    };
    package::write(workspace, &[binary.to_owned()], &files, wanted)?;
    fs::copy(workspace.join("README.md"), files.join("README.md"))?;
    fs::write(files.join("quick-start.sh"), include_str!("quick-start.sh"))?;
    if architecture == Architecture::Aarch64 {
        return arm64::run(directory, &files, options);
    }
    peers::run(workspace)?;
    let kubectl = peers::directory(workspace)?.join("kubectl");
    fs::copy(kubectl, files.join("kubectl"))?;
    let script = "install kubectl /usr/local/bin && bash quick-start.sh systemd docker";
    let mut job = Job::command_in(&files, script);
    job.copy(&files)?;
    let packages = [&DOCKER.map(str::to_owned)[..], &options.packages].concat();
    run_job(directory, &job, &packages, options)
}
