//! The registry logins of a cluster's owner, for its nodes.
//!
//! A node's kubelet runs this binary as a Docker credential helper. That enters the host's namespaces, and reads the
//! owner's files and runs the owner's helpers with the owner's rights. No login is copied, so a new one works at once.

use std::collections::BTreeMap;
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
use super::owner::Owner;
use super::state::{Cluster, Spec};
use crate::operations::admin::block_on;

/// The `DOCKER_CONFIG` of a node.
pub(crate) const CONFIG_DIR: &str = "/run/node/docker";
/// A file in [`CONFIG_DIR`].
const OWNER_FILE: &str = "owner.json";
const HELPER: &str = "pintle-host";
/// The protocol's response for a registry without a login.
const NOT_FOUND: &str = "credentials not found in native keychain";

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
    let host = LocalHost::of_process()?.context("this is no node of a local cluster")?;
    host.enter()
        .context("failed to enter the host's namespaces")?;
    let mut found = search(&owner, &image)?;
    if found.auths.is_empty() && owner.uid != 0 && !owner.variables.contains_key("DOCKER_CONFIG") {
        // Whoever is not in the group `docker` runs `sudo docker login`.
        let mut root = Owner::current();
        root.variables.remove("DOCKER_CONFIG");
        let mut proxy = owner.variables;
        proxy.retain(|name, _| name.to_uppercase().ends_with("_PROXY"));
        root.variables.extend(proxy);
        found.auths = search(&root, &image)?.auths;
    }
    Ok(found)
}

fn search(user: &Owner, image: &str) -> anyhow::Result<Credentials> {
    let paths = user.run(|| files(&user.variables))?;
    let config = DockerConfig::of_other_user(paths, user.variables.clone());
    user.run(|| block_on(async { Ok(config.credentials(image).await) }))?
}

/// The files of Docker and of Podman. `DOCKER_CONFIG` replaces the default ones, and withholds all if it is no directory.
fn files(variables: &BTreeMap<String, String>) -> Vec<PathBuf> {
    let below = |name: &str, path: &str| Some(Path::new(variables.get(name)?).join(path));
    let mut files = vec![variables.get("REGISTRY_AUTH_FILE").map(PathBuf::from)];
    match below("DOCKER_CONFIG", "config.json") {
        None => files.extend([
            below("HOME", ".docker/config.json"),
            below("XDG_RUNTIME_DIR", "containers/auth.json"),
            below("XDG_CONFIG_HOME", "containers/auth.json"),
            below("HOME", ".config/containers/auth.json"),
        ]),
        Some(file) if !osutil::fs::parent(&file).is_dir() => files.clear(),
        chosen => files.push(chosen),
    }
    files.into_iter().flatten().collect()
}
