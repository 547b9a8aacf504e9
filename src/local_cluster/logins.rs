//! The registry logins of a cluster's owner, for its nodes. They get none unless the owner has set `DOCKER_CONFIG`.
//!
//! A node's kubelet runs this binary as a Docker credential helper. That enters the host's namespaces, and reads the
//! owner's files and runs the owner's helpers with the owner's rights. No login is copied, so a new one works at once.

use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use kubelet::docker_config::{Credentials, DockerConfig, IMAGE_VARIABLE};
use runtime::image::local_host::LocalHost;
use serde_json::json;

use super::mounts::BIN_DIR;
use super::note;
use super::owner::{DOCKER_CONFIG, Owner};
use super::state::{Cluster, Spec};
use crate::operations::admin::block_on;

/// The `DOCKER_CONFIG` of a node.
pub(crate) const CONFIG_DIR: &str = "/run/node/docker";
/// A file in [`CONFIG_DIR`].
const OWNER_FILE: &str = "owner.json";
const HELPER: &str = "pintle-host";
/// The protocol's response for a registry without a login.
const NOT_FOUND: &str = "credentials not found in native keychain";

/// The kubelet adds it to the error of a pull that the registry has denied.
const NOT_CHOSEN: &str =
    "a local cluster uses your logins only if you start it with DOCKER_CONFIG, such as ~/.docker";

/// Sets up the helper in the mount namespace of a node.
pub(crate) fn install(spec: &Spec) -> anyhow::Result<()> {
    let Some(owner) = owner_with_proxy(spec) else {
        return Ok(());
    };
    let directory = Path::new(CONFIG_DIR);
    osutil::fs::create_private_dir(directory)?;
    write_owner(directory, &owner)?;
    fs::write(
        directory.join("config.json"),
        json!({"credsStore": HELPER}).to_string(),
    )?;
    let program = Path::new(BIN_DIR).join(format!("docker-credential-{HELPER}"));
    let script = format!("#!/bin/sh\nexec {BIN_DIR}/pintle cluster run-credential-helper\n");
    fs::write(&program, script)?;
    Ok(fs::set_permissions(program, Permissions::from_mode(0o700))?)
}

/// Replaces the owner on the running nodes, from the host.
pub(crate) fn update(cluster: &Cluster) -> anyhow::Result<()> {
    let Some(owner) = owner_with_proxy(&cluster.spec) else {
        return Ok(());
    };
    for node in &cluster.spec.nodes {
        let Some(init) = cluster.home.init(node) else {
            continue;
        };
        let name = &node.name;
        match init.find(CONFIG_DIR) {
            // It has started without an owner, so it has no helper.
            Err(error) if error.kind() == io::ErrorKind::NotFound => note(&format!(
                "DOCKER_CONFIG takes effect on {name} once you stop and start it."
            )),
            found => found
                .and_then(|directory| write_owner(&beneath::path_of(&directory), &owner))
                .with_context(|| format!("failed to change the registry logins of {name}"))?,
        }
    }
    Ok(())
}

/// Responds to the kubelet. The protocol has errors on standard output.
pub(crate) fn run_helper(out: &mut dyn Write) -> anyhow::Result<ExitCode> {
    match find() {
        Ok(found) if found.auths.is_empty() => {
            // The kubelet hides a line with these characters, as it could be a login.
            let error = found.error.map(|it| it.replace(['"', '{'], "'"));
            writeln!(out, "{}", error.as_deref().unwrap_or(NOT_FOUND))?;
        }
        Ok(found) => {
            let auth = &found.auths[0];
            let login = if auth.username.is_empty() {
                json!({"Username": "<token>", "Secret": auth.identity_token})
            } else {
                json!({"Username": auth.username, "Secret": auth.password})
            };
            writeln!(out, "{login}")?;
            return Ok(ExitCode::SUCCESS);
        }
        Err(error) => writeln!(out, "{error:#}")?,
    }
    Ok(ExitCode::FAILURE)
}

/// The helpers of cloud registries need the proxy too.
fn owner_with_proxy(spec: &Spec) -> Option<Owner> {
    let mut owner = spec.owner.clone()?;
    owner.variables.extend(spec.environment.clone());
    Some(owner)
}

fn write_owner(directory: &Path, owner: &Owner) -> io::Result<()> {
    osutil::fs::write_private(&directory.join(OWNER_FILE), &serde_json::to_vec(owner)?)
}

fn find() -> anyhow::Result<Credentials> {
    let image = std::env::var(IMAGE_VARIABLE).context("only a kubelet runs this command")?;
    let record = fs::read(Path::new(CONFIG_DIR).join(OWNER_FILE))?;
    let owner: Owner = serde_json::from_slice(&record)?;
    let directory = owner.variables.get(DOCKER_CONFIG).context(NOT_CHOSEN)?;
    let host = LocalHost::of_process()?.context("this is no node of a local cluster")?;
    host.enter()
        .context("failed to enter the host's namespaces")?;
    let paths = owner.run(|| files(Path::new(directory), &owner))?;
    let config = DockerConfig::of_other_user(paths, owner.variables.clone());
    owner.run(|| block_on(async { Ok(config.credentials(&image).await) }))?
}

/// The files of Podman and of Docker. There are none if `DOCKER_CONFIG` is no directory.
fn files(directory: &Path, owner: &Owner) -> Vec<PathBuf> {
    if !directory.is_dir() {
        return Vec::new();
    }
    let named = owner.variables.get("REGISTRY_AUTH_FILE").map(PathBuf::from);
    let inside = ["config.json", "auth.json"].map(|name| directory.join(name));
    named.into_iter().chain(inside).collect()
}
