//! The relay's loop. It keeps the host's ports, rules and routes as the cluster's record wants them, against reloads
//! of the firewall and VPNs that come and go.

use std::net::SocketAddr;

use anyhow::anyhow;
use tokio::net::UnixListener;

use super::control;
use super::ports::Ports;
use super::services::Services;
use crate::local_cluster::addresses::HostPort;
use crate::local_cluster::links::Links;
use crate::local_cluster::state::Cluster;
use crate::local_cluster::{dns, host, routing};

pub(super) struct Reconciler {
    cluster: Cluster,
    control: UnixListener,
    host: Links,
    /// The UDP and TCP sockets for the nodes' queries.
    dns: [SocketAddr; 2],
    ports: Ports,
    services: Services,
    /// Whether the cluster's tables were written for routed Services.
    has_service_rules: bool,
}

impl Reconciler {
    /// Sets up what no cluster works without.
    pub(super) async fn start(cluster: Cluster) -> anyhow::Result<Self> {
        let mut ports = Ports::default();
        let api = HostPort::tcp(cluster.spec.api_listen());
        let opened = ports.open(&cluster.home, api).await;
        opened.map_err(|error| anyhow!("failed to listen on {api} for the API ({error})"))?;
        let dns = dns::start(&cluster.home, cluster.spec.name_server()).await?;
        host::apply_rules(&cluster.home, &cluster.spec, dns)?;
        Ok(Self {
            control: control::listen(&cluster.home)?,
            host: Links::of_host()?,
            dns,
            ports,
            services: Services::default(),
            has_service_rules: cluster.spec.routes_services,
            cluster,
        })
    }

    /// Reconciles at intervals, and for each caller of the control socket.
    pub(super) async fn run(mut self) {
        let mut known = Vec::new();
        loop {
            let caller = tokio::select! {
                Ok((caller, _)) = self.control.accept() => Some(caller),
                () = tokio::time::sleep(host::REPAIR_INTERVAL) => None,
            };
            let errors = self.reconcile().await;
            let problems: Vec<String> = errors.iter().map(|it| format!("{it:#}")).collect();
            for problem in problems.iter().filter(|it| !known.contains(*it)) {
                tracing::warn!("{problem}");
            }
            if let Some(caller) = caller {
                tokio::spawn(control::answer(caller, problems.clone()));
            }
            known = problems;
        }
    }

    /// A step that fails does not hold up the others.
    async fn reconcile(&mut self) -> Vec<anyhow::Error> {
        let mut errors = Vec::new();
        match self.cluster.home.spec() {
            Ok(spec) => self.cluster.spec = spec,
            Err(error) => errors.push(error),
        }
        errors.extend(self.ports.reconcile(&self.cluster).await);
        errors.extend(self.repair_rules().err());
        errors.extend(host::forward(self.cluster.spec.ip_family).err());
        for subnet in self.cluster.spec.subnets() {
            errors.extend(routing::prefer_bridge(&self.host, subnet).await.err());
        }
        errors.extend(
            self.services
                .reconcile(&self.host, &self.cluster)
                .await
                .err(),
        );
        errors
    }

    fn repair_rules(&mut self) -> anyhow::Result<()> {
        let Cluster { home, spec, .. } = &self.cluster;
        if self.has_service_rules != spec.routes_services || !host::has_rules(home, spec) {
            host::apply_rules(home, spec, self.dns)?;
            self.has_service_rules = spec.routes_services;
        }
        Ok(())
    }
}
