//! `pintle cluster create`, and what a clone has in common with it: a cluster is made completely, or not at all.

use std::io::Write;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, bail};

use super::addresses::{Published, Subnet};
use super::allocation::Taken;
use super::network::IpFamily;
use super::state::{Cluster, MAX_SERVERS, Name, Spec, StateDir};
use super::wait::{TimedOut, Timeout};
use super::{api, boot_unit, environment, host, images, join, lifecycle, machine, note, relay};
use crate::state::user_kubeconfig::UserKubeconfig;

/// The flags of `up` and `join` that Pintle sets for each node, or that a node cannot work with.
const RESERVED_FLAGS: [&str; 13] = [
    "--api-port",
    "--bind-address",
    "--container-runtime-endpoint",
    "--data-dir",
    "--kubeconfig",
    "--no-node",
    "--node-ip",
    "--node-name",
    "--peer-port",
    "--server",
    "--store-port",
    "--token",
    "--token-file",
];

#[derive(clap::Args)]
pub(crate) struct Create {
    /// Name of the cluster, and of its kubectl context
    name: Name,
    /// Number of servers, which run the control plane and pods
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_SERVERS)))]
    servers: u8,
    /// Number of further nodes, which run only pods
    #[arg(long, default_value_t = 0, value_name = "N", value_parser = clap::value_parser!(u8).range(..=240))]
    nodes: u8,
    /// IP families of nodes, pods and Services
    #[arg(long, value_enum, default_value_t = IpFamily::Ipv4, value_name = "FAMILY")]
    ip_family: IpFamily,
    /// Encrypt the pods' traffic between nodes with WireGuard
    #[arg(long)]
    wireguard: bool,
    /// Image to load, as with `pintle cluster load`; repeatable
    #[arg(long, value_name = "SOURCE")]
    image: Vec<PathBuf>,
    #[command(flatten)]
    placement: Placement,
    /// Flags for `pintle up` and `pintle join` on every node
    #[arg(last = true, value_name = "FLAGS")]
    arguments: Vec<String>,
}

/// The flags for a new cluster's placement on the host.
#[derive(clap::Args)]
pub(crate) struct Placement {
    /// Forward a TCP port on 127.0.0.1 to a port of the nodes, such as 8080:80 for Ingress; repeatable
    #[arg(long, short, value_name = "[ADDRESS:]HOST_PORT:NODE_PORT")]
    publish: Vec<Published>,
    /// Port of the API on 127.0.0.1 [default: a free one from 6451]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    api_port: Option<u16>,
    /// IPv4 /24 for the nodes' addresses [default: a free one in 10.213.0.0/16]
    #[arg(long, value_name = "CIDR")]
    subnet: Option<Subnet>,
    /// Leave your kubeconfig alone; `pintle cluster kubeconfig` prints the cluster's
    #[arg(long)]
    no_kubeconfig: bool,
    #[command(flatten)]
    timeout: Timeout,
}

impl Create {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut flags = self.arguments.iter().filter_map(|it| it.split('=').next());
        if flags.clone().any(|it| it == "--ip-family") {
            bail!("--ip-family also determines the nodes' addresses: pass it before `--`");
        }
        if let Some(flag) = flags.find(|it| RESERVED_FLAGS.contains(it)) {
            bail!("{flag} cannot be passed to the nodes of a local cluster: omit it");
        }
        self.ip_family.check_ranges(&self.arguments)?;
        let describe = |spec: &mut Spec| {
            spec.ip_family = self.ip_family;
            spec.has_wireguard = self.wireguard;
            let servers = (0..self.servers).map(|_| true);
            let mut roles = servers.chain((0..self.nodes).map(|_| false));
            roles.try_for_each(|is_server| spec.add_node(is_server).map(drop))
        };
        let build = async |cluster: &mut Cluster| {
            for source in &self.image {
                images::add(cluster, source, None).await?;
            }
            relay::start(cluster).await?;
            let (client, nodes) = (join::found(cluster).await?, cluster.spec.nodes.clone());
            join::begin(cluster, &nodes[0], &nodes[1..]).await?;
            join::finish(cluster, &client, &nodes).await
        };
        let (name, arguments) = (&self.name, &self.arguments);
        self.placement
            .make(all, name, arguments, describe, build, out)
            .await
    }
}

impl Placement {
    /// Makes a cluster: `describe` completes its spec, and `build` starts it. A failure removes all of it.
    pub(crate) async fn make(
        &self,
        all: &StateDir,
        name: &Name,
        arguments: &[String],
        describe: impl FnOnce(&mut Spec) -> anyhow::Result<()>,
        build: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<()>,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let began = Instant::now();
        crate::host::machine::check_cgroups()?;
        let is_abandoned = |home: super::state::Home| {
            !home.is_locked() && home.spec().is_ok_and(|it| !it.is_complete)
        };
        if all.find(name).is_some_and(is_abandoned) {
            lifecycle::delete(all, name).await?;
        }
        if !self.no_kubeconfig {
            UserKubeconfig::locate()?.check(name.as_str())?;
        }
        let mut guard = self.timeout.guard()?;
        let mut cluster = self.reserve(all, name, arguments, describe)?;
        let built = guard.run(build(&mut cluster)).await;
        let merged = match built.and_then(|()| commit(&mut cluster)) {
            Ok(merged) => merged,
            Err(error) => {
                if error.is::<TimedOut>() {
                    report_unready(&cluster);
                }
                if let Err(error) = lifecycle::destroy(&cluster.home).await {
                    note(&format!("Run `pintle cluster delete {name}`: {error:#}"));
                }
                return Err(error);
            }
        };
        let (took, url) = (began.elapsed().as_secs_f64(), api::url(&cluster));
        writeln!(
            out,
            "The cluster {name} is ready at {url} after {took:.1} s."
        )?;
        for Published { listen, port } in &cluster.spec.published {
            writeln!(out, "{listen} leads to port {port} of its nodes.")?;
        }
        if let Some(path) = merged {
            let path = path.display();
            writeln!(
                out,
                "It is the current context in {path}.\n\n    kubectl get nodes"
            )?;
        }
        Ok(())
    }

    /// Takes the name, a subnet and the ports.
    fn reserve(
        &self,
        all: &StateDir,
        name: &Name,
        arguments: &[String],
        describe: impl FnOnce(&mut Spec) -> anyhow::Result<()>,
    ) -> anyhow::Result<Cluster> {
        let _lock = host::lock()?;
        if all.find(name).is_some() {
            bail!(
                "the cluster {name} exists: choose another name, or run `pintle cluster delete {name}`"
            );
        }
        let others = all.names()?.into_iter();
        let others = others.filter_map(|it| Some((it.clone(), all.read(&it).ok()?.spec)));
        let taken = Taken {
            clusters: &Vec::from_iter(others),
            routes: &crate::host::machine::routes(),
            arguments,
        };
        let mut spec = Spec {
            is_complete: false,
            subnet: taken.subnet(self.subnet)?,
            ip_family: IpFamily::default(),
            has_wireguard: false,
            api_port: taken.ports(self.api_port, &self.publish)?,
            published: self.publish.clone(),
            nodes: Vec::new(),
            arguments: arguments.to_vec(),
            working_dir: std::env::current_dir().unwrap_or_else(|_| "/".into()),
            environment: environment::inherited(),
            images: Vec::new(),
            has_context: !self.no_kubeconfig,
        };
        describe(&mut spec)?;
        spec.ip_family.check_host()?;
        all.add(name, spec)
    }
}

/// Prints the end of the logs that are about to be deleted.
fn report_unready(cluster: &Cluster) {
    for node in &cluster.spec.nodes {
        if cluster.home.init(node).is_some() && !machine::is_ready(cluster, node) {
            let log = String::from_utf8_lossy(&machine::log(cluster, node)).into_owned();
            let last = log.lines().next_back().unwrap_or("nothing");
            note(&format!(
                "{} is not ready, and last logged: {last}",
                node.name
            ));
        }
    }
}

/// Marks a cluster as complete, and returns the kubeconfig that has its context.
fn commit(cluster: &mut Cluster) -> anyhow::Result<Option<PathBuf>> {
    cluster.spec.is_complete = true;
    cluster.save()?;
    if let Err(error) = boot_unit::install(&cluster.home) {
        note(&format!("The cluster will not start at boot: {error:#}"));
    }
    let merged = cluster
        .spec
        .has_context
        .then(|| api::merge_kubeconfig(cluster));
    merged
        .transpose()
        .context("failed to add the kubectl context")
}
