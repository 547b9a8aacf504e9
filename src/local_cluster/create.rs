//! `pintle cluster create`, and what a clone has in common with it: a cluster is made completely, or not at all.

use std::io::Write;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, bail};

use super::addresses::{Published, Subnet};
use super::allocation::Taken;
use super::mount_sources::MountSources;
use super::network::IpFamily;
use super::owner::Owner;
use super::plan::{self, MAX_WORKERS, Plan};
use super::registry::RegistryFlags;
use super::state::{Cluster, MAX_SERVERS, Mount, Name, Size, Spec, StateDir};
use super::wait::{TimedOut, Timeout};
use super::{
    api, boot_unit, environment, file, host, images, join, kind_classes, lifecycle, machine, note,
    relay, routing, space, summary,
};
use crate::state::user_kubeconfig::{UserKubeconfig, next_step};

/// The name of a cluster whose file has none, as in kind.
const DEFAULT_NAME: &str = "kind";

#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
#[derive(clap::Args)]
pub(crate) struct Create {
    /// Name of the cluster, and of its kubectl context; with --config, the default is the file's, or else `kind`
    #[arg(required_unless_present = "config")]
    name: Option<Name>,
    /// Cluster file, which may be one for kind, or - for standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = ["servers", "nodes", "ip_family"])]
    config: Option<PathBuf>,
    /// Check the cluster file, and print its nodes instead of creating them
    #[arg(long, requires = "config")]
    dry_run: bool,
    /// Number of servers, which run the control plane and pods
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_SERVERS)))]
    servers: u8,
    /// Number of further nodes, which run only pods
    #[arg(long, default_value_t = 0, value_name = "N", value_parser = clap::value_parser!(u8).range(..=i64::from(MAX_WORKERS)))]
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
    /// Mount a file or directory of the host in every node; repeatable
    #[arg(long, value_name = "HOST_PATH:NODE_PATH[:ro]")]
    mount: Vec<Mount>,
    /// Hide home directories from the nodes, and keep what they write off the host; with false, pods can delete your files
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", hide_short_help = true, action = clap::ArgAction::Set)]
    private_files: bool,
    /// Let this machine reach Services at their cluster IPs, and as SERVICE.NAMESPACE.NAME.pintle.internal
    #[arg(long)]
    route_services: bool,
    #[command(flatten)]
    size: Size,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    placement: Placement,
    /// Flags for `pintle up` and `pintle join` on every node
    #[arg(last = true, value_name = "FLAGS")]
    arguments: Vec<String>,
}

/// The flags for a new cluster's placement on the host.
#[derive(clap::Args)]
pub(crate) struct Placement {
    /// Forward a port on 127.0.0.1 to a port of the nodes, such as 8080:80 for Ingress; repeatable
    #[arg(long, short, value_name = "[ADDRESS:]HOST_PORT:NODE_PORT[/udp][@NODE]")]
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
    pub(crate) fn needs_root(&self) -> bool {
        !self.dry_run
    }

    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let plan = self.plan()?;
        let name = plan.name.clone().map_or_else(|| DEFAULT_NAME.parse(), Ok)?;
        if self.dry_run {
            return summary::write_plan(&name, &plan, out);
        }
        let describe = |spec: &mut Spec| {
            spec.has_private_files = self.private_files;
            spec.kept_paths = Some(Vec::new());
            plan.describe(spec)?;
            plan.registry.reserve(all, spec)
        };
        let build = async |cluster: &mut Cluster| {
            for source in &plan.images {
                images::add(cluster, source, None).await?;
            }
            relay::start(cluster).await?;
            let (client, nodes) = (join::found(cluster).await?, cluster.spec.nodes.clone());
            join::begin(cluster, &nodes[0], &nodes[1..]).await?;
            join::finish(cluster, &client, &nodes).await?;
            if self.config.is_some() {
                kind_classes::install(&client)
                    .await
                    .context("failed to set up kind's classes")?;
            }
            plan.registry.announce(cluster, &client).await
        };
        let placement = Placement {
            publish: plan.published.clone(),
            api_port: plan.api_port,
            subnet: plan.subnet,
            ..self.placement
        };
        let sources = MountSources::prepare(plan.all_mounts(), all.path())?;
        placement
            .make(all, &name, &plan.arguments, describe, build, out)
            .await?;
        sources.keep();
        Ok(())
    }

    /// The cluster file with the flags, which add to its lists and replace its other values.
    fn plan(&self) -> anyhow::Result<Plan> {
        let mut plan = match &self.config {
            Some(path) => file::read(path)?,
            None => Plan::new(self.servers, self.nodes, self.ip_family),
        };
        for argument in &self.arguments {
            plan::check_flag(argument)?;
        }
        plan.ip_family.check_ranges(&self.arguments)?;
        plan.arguments.extend_from_slice(&self.arguments);
        plan.published.extend_from_slice(&self.placement.publish);
        plan.mounts.extend_from_slice(&self.mount);
        plan.images.extend_from_slice(&self.image);
        plan.has_wireguard |= self.wireguard;
        plan.routes_services |= self.route_services;
        plan.name = self.name.clone().or(plan.name);
        plan.api_port = self.placement.api_port.or(plan.api_port);
        plan.subnet = self.placement.subnet.or(plan.subnet);
        if self.registry != RegistryFlags::default() {
            plan.registry.clone_from(&self.registry);
        }
        plan.size = self.size.or(plan.size);
        for node in &mut plan.nodes {
            node.size = self.size.or(node.size);
        }
        Ok(plan)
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
        lifecycle::delete_abandoned(all, name).await?;
        if !self.no_kubeconfig {
            UserKubeconfig::locate()?.check(name.as_str())?;
        }
        let mut guard = self.timeout.guard()?;
        let mut cluster = self.reserve(all, name, arguments, describe).await?;
        space::reclaim(&cluster);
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
        if let Some(port) = cluster.spec.registry_port {
            writeln!(out, "Its registry is at localhost:{port}.")?;
        }
        summary::write(&cluster.spec, out)?;
        if let Some(path) = merged {
            writeln!(out, "{}", next_step(name.as_str(), &path))?;
        }
        Ok(())
    }

    /// Takes the name, a subnet and the ports.
    async fn reserve(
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
            routes: &routing::host_routes().await?,
            arguments,
        };
        let subnet = taken.subnet(self.subnet)?;
        let api_port = taken.ports(self.api_port, &self.publish)?;
        let mut spec = Spec {
            published: self.publish.clone(),
            arguments: arguments.to_vec(),
            working_dir: std::env::current_dir().unwrap_or_else(|_| "/".into()),
            environment: environment::inherited(),
            owner: Some(Owner::current()),
            has_context: !self.no_kubeconfig,
            ..Spec::new(subnet, api_port)
        };
        describe(&mut spec)?;
        taken.complete(&mut spec)?;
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
