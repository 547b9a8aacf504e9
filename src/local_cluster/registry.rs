//! The registry that build tools push to, and the ConfigMap by which they find it (KEP-1755).
//!
//! A cluster's own registry is the program of CNCF Distribution. The relay runs it as the cluster's owner, on loopback,
//! with its images in the cluster's directory.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use kube::Client;
use reconcile::call;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use super::owner::Owner;
use super::state::{Cluster, Home, Spec, StateDir};
use super::{helper, note, wait};

/// The program's name in Debian, and elsewhere.
const PROGRAMS: [&str; 2] = ["docker-registry", "registry"];
/// Debian's package starts a registry of its own on port 5000.
const DEFAULT_PORTS: RangeInclusive<u16> = 5001..=5999;
/// The owner may not enter the cluster's directory, so the registry gets its own as standard input.
const OWN_DIRECTORY: &str = "/proc/self/fd/0";
const LOG: &str = "registry.log";
const START_TIMEOUT: Duration = Duration::from_secs(30);
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// The flags of `create` for a registry.
#[derive(Clone, Debug, Default, PartialEq, clap::Args)]
pub(crate) struct RegistryFlags {
    /// Run an image registry on localhost, and announce it to tools such as Tilt; needs docker-registry
    #[arg(long)]
    registry: bool,
    /// Port of that registry [default: a free one from 5001]
    #[arg(long, value_name = "PORT", requires = "registry", value_parser = clap::value_parser!(u16).range(1..))]
    registry_port: Option<u16>,
    /// Announce an existing registry instead, such as localhost:5000
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "registry", value_parser = parse_address)]
    use_registry: Option<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("write it as it begins an image's name, such as localhost:5000")]
struct InvalidAddress;

/// Why a cluster's registry does not run.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(
        "neither docker-registry nor registry is on PATH: install the package docker-registry or docker-distribution"
    )]
    NotInstalled,
    #[error("failed to listen on 127.0.0.1:{0} ({1}): stop the program that has this port")]
    Port(u16, io::Error),
    #[error("it ended with {0}: see {LOG}")]
    Ended(ExitStatus),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl RegistryFlags {
    /// The flags that the field `registry` of a cluster file stands for, if its value is valid.
    pub(crate) fn from_field(text: &str) -> Option<Self> {
        let mut flags = Self::default();
        if let Ok(is_on) = text.parse::<bool>() {
            flags.registry = is_on;
        } else if let Ok(port) = text.parse::<std::num::NonZeroU16>() {
            flags.registry = true;
            flags.registry_port = Some(port.get());
        } else {
            flags.use_registry = Some(parse_address(text).ok()?);
        }
        Some(flags)
    }

    /// Gives a new cluster the port of its registry.
    pub(crate) fn reserve(&self, all: &StateDir, spec: &mut Spec) -> anyhow::Result<()> {
        if !self.registry {
            return Ok(());
        }
        let owner = Owner::current();
        let mut taken = ports_of(spec);
        let port = if let Some(port) = self.registry_port {
            ensure!(
                !taken.contains(&port),
                "the cluster has another use for port {port}: pass another --registry-port"
            );
            port
        } else {
            let others = all
                .names()?
                .into_iter()
                .filter_map(|name| all.read(&name).ok());
            taken.extend(others.flat_map(|other| ports_of(&other.spec)));
            let is_free = |port: &u16| !taken.contains(port) && check_port(*port).is_ok();
            let free = DEFAULT_PORTS.into_iter().find(is_free);
            free.context("found no free port for the registry: pass --registry-port")?
        };
        check(&owner, port).context("failed to set up the registry")?;
        spec.registry_port = Some(port);
        Ok(())
    }

    /// Waits for a new cluster's registry, and creates the ConfigMap.
    pub(crate) async fn announce(&self, cluster: &Cluster, client: &Client) -> anyhow::Result<()> {
        let own = cluster
            .spec
            .registry_port
            .map(|port| format!("localhost:{port}"));
        let Some(address) = own.or_else(|| self.use_registry.clone()) else {
            return Ok(());
        };
        await_listening(cluster).await?;
        let config_map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "local-registry-hosting"},
            "data": {"localRegistryHosting.v1": format!("host: \"{address}\"\n")},
        });
        let path = "/api/v1/namespaces/kube-public/configmaps";
        let created = call::submit(client, path, &config_map).await;
        created.context("failed to announce the registry")
    }
}

/// Says why the registry of a cluster that is about to start will not. The cluster is of use without it.
pub(crate) fn warn_of_obstacle(spec: &Spec) {
    if let (Some(owner), Some(port)) = (&spec.owner, spec.registry_port)
        && let Err(error) = check(owner, port)
    {
        note(&format!("The registry cannot start yet: {error}."));
    }
}

/// Keeps the cluster's registry running, if it has one. It ends with the relay's cgroup.
pub(crate) async fn supervise(home: Home, spec: Spec) {
    let (Some(owner), Some(port)) = (spec.owner, spec.registry_port) else {
        return;
    };
    let failures = reconcile::FailureLog::default();
    loop {
        let error = match start(&home, &owner, port) {
            Ok(mut child) => child.wait().await.map_or_else(Error::Io, Error::Ended),
            Err(error) => error,
        };
        failures.transient("run the registry of", &home.name, &error);
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

async fn await_listening(cluster: &Cluster) -> anyhow::Result<()> {
    let Some(port) = cluster.spec.registry_port else {
        return Ok(());
    };
    let is_listening = || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok();
    ensure!(
        wait::within(START_TIMEOUT, is_listening).await,
        "the registry failed to start: {}",
        helper::last_error(&fs::read(cluster.home.path.join(LOG)).unwrap_or_default())
    );
    Ok(())
}

fn start(home: &Home, owner: &Owner, port: u16) -> Result<Child, Error> {
    let program = check(owner, port)?;
    let path = home.path.join("registry");
    osutil::fs::create_private_dir(&path)?;
    let directory = File::open(&path)?;
    let config_path = path.join("config.yaml");
    // Root writes into the directory only before it is the owner's.
    if directory.metadata()?.uid() == 0 {
        fs::write(&config_path, config(port).to_string())?;
        osutil::fs::sync(&config_path)?;
        chown(config_path, Some(owner.uid), Some(owner.gid))?;
        chown(path, Some(owner.uid), Some(owner.gid))?;
    }
    let mut command = Command::new(program);
    command.args(["serve", &format!("{OWN_DIRECTORY}/config.yaml")]);
    // Version 3 exports traces by default.
    command.env_clear().env("OTEL_TRACES_EXPORTER", "none");
    command.uid(owner.uid).gid(owner.gid);
    command.stdin(directory).stdout(Stdio::null());
    Ok(command.stderr(File::create(home.path.join(LOG))?).spawn()?)
}

fn config(port: u16) -> Value {
    json!({
        "version": "0.1",
        "log": {"level": "error", "accesslog": {"disabled": true}},
        "http": {"addr": format!("127.0.0.1:{port}")},
        "storage": {
            "filesystem": {"rootdirectory": OWN_DIRECTORY},
            "delete": {"enabled": true},
        },
    })
}

/// Returns the program if a registry can start.
fn check(owner: &Owner, port: u16) -> Result<PathBuf, Error> {
    check_port(port)?;
    let path = owner.variables.get("PATH").ok_or(Error::NotInstalled)?;
    let found = PROGRAMS
        .iter()
        .filter_map(|name| which::which_in_global(name, Some(path)).ok());
    let found = found.flatten().find(|file| file.is_absolute());
    found.ok_or(Error::NotInstalled)
}

fn check_port(port: u16) -> Result<(), Error> {
    let bound = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    bound.map(drop).map_err(|error| Error::Port(port, error))
}

fn ports_of(spec: &Spec) -> Vec<u16> {
    let published = spec.published.iter().map(|it| it.listen.port());
    published
        .chain([spec.api_port])
        .chain(spec.registry_port)
        .collect()
}

fn parse_address(text: &str) -> Result<String, InvalidAddress> {
    let image = format!("{text}/team/app:1");
    // A first part that is no host becomes a repository on Docker Hub.
    let is_host = runtime::image::qualified_name(&image).is_ok_and(|it| it == image);
    let is_valid =
        is_host && !text.contains('/') && url::Url::parse(&format!("http://{text}")).is_ok();
    is_valid.then(|| text.to_owned()).ok_or(InvalidAddress)
}
