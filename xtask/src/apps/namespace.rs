//! An application's namespace: applies manifests there, and starts the pods that give it work.

use std::fs;
use std::process::Command;

use anyhow::Context as _;

use super::cluster::Cluster;
use super::expect::{becomes, eventually};
use crate::local_cluster::Node;
use crate::run_quietly;

/// The JSONPath of the Ready condition's status.
pub(super) const READY: &str = r#"{.status.conditions[?(@.type=="Ready")].status}"#;

pub(super) struct Namespace<'a> {
    pub(super) cluster: &'a Cluster,
    name: &'a str,
}

/// A ready pod of `web.yaml`, and its Service.
pub(super) struct Web<'a> {
    pub(super) name: String,
    pub(super) node: &'a Node,
}

/// A CRD of `crd.yaml`.
pub(super) struct Crd<'a> {
    pub(super) group: &'a str,
    pub(super) version: &'a str,
    pub(super) kind: &'a str,
    pub(super) is_namespaced: bool,
    pub(super) has_status: bool,
}

impl<'a> Namespace<'a> {
    pub(super) fn new(cluster: &'a Cluster, name: &'a str) -> Self {
        Self { cluster, name }
    }

    pub(super) fn create(&self) -> anyhow::Result<()> {
        self.kubectl(&format!("create namespace {}", self.name))?;
        eventually("the ServiceAccount", || {
            self.kubectl("get serviceaccount default")
        })
        .map(drop)
    }

    /// Runs kubectl with arguments that are separated by spaces.
    pub(super) fn kubectl(&self, arguments: &str) -> anyhow::Result<String> {
        run_quietly(&mut self.command(arguments))
    }

    pub(super) fn get(&self, object: &str, jsonpath: &str) -> anyhow::Result<String> {
        let mut get = self.command(&format!("get {object}"));
        run_quietly(get.arg(format!("--output=jsonpath={jsonpath}")))
    }

    pub(super) fn exec(&self, pod: &str, script: &str) -> anyhow::Result<String> {
        run_quietly(
            self.command(&format!("exec {pod} -- timeout 30 sh -ec"))
                .arg(script),
        )
    }

    /// A file of `tests/apps`, with each `${NAME}` of `values` replaced.
    pub(super) fn render(&self, file: &str, values: &[(&str, &str)]) -> anyhow::Result<String> {
        let path = self.cluster.manifests.join(file);
        let text = fs::read_to_string(&path)
            .with_context(|| format!("failed to read {}", path.display()))?;
        Ok(values.iter().fold(text, |text, (name, value)| {
            text.replace(&format!("${{{name}}}"), value)
        }))
    }

    /// Applies a manifest, and waits for its Deployments and DaemonSets.
    pub(super) fn install(&self, file: &str, values: &[(&str, &str)]) -> anyhow::Result<()> {
        let objects = self.apply(file, values)?;
        for workload in objects.lines().filter(|name| name.contains(".apps/")) {
            let rollout = format!("rollout status --timeout=10s {workload}");
            eventually(workload, || self.kubectl(&rollout))?;
        }
        Ok(())
    }

    pub(super) fn create_crd(&self, crd: &Crd<'_>) -> anyhow::Result<()> {
        let plural = format!("{}s", crd.kind.to_lowercase());
        let scope = if crd.is_namespaced {
            "Namespaced"
        } else {
            "Cluster"
        };
        let subresources = if crd.has_status { "{status: {}}" } else { "{}" };
        let values = [
            ("GROUP", crd.group),
            ("VERSION", crd.version),
            ("KIND", crd.kind),
            ("PLURAL", &plural),
            ("SCOPE", scope),
            ("SUBRESOURCES", subresources),
        ];
        self.apply("crd.yaml", &values)?;
        let list = format!("get --raw=/apis/{}/{}/{plural}", crd.group, crd.version);
        eventually(&plural, || self.kubectl(&list)).map(drop)
    }

    /// Starts this round's web server on each node.
    pub(super) fn start_webs(
        &self,
        round: u16,
        host_port: Option<u16>,
    ) -> anyhow::Result<Vec<Web<'a>>> {
        let (webs, port) = (self.webs(round), host_port.unwrap_or(0).to_string());
        for Web { name, node } in &webs {
            self.apply(
                "web.yaml",
                &[("NAME", name), ("NODE", &node.name), ("HOST_PORT", &port)],
            )?;
        }
        for web in &webs {
            let pod = format!("pod/{}", web.name);
            becomes(&format!("{pod} to be ready"), "True", || {
                self.get(&pod, READY)
            })?;
        }
        Ok(webs)
    }

    /// The web servers of this round and of the earlier ones.
    pub(super) fn webs_until(&self, round: u16) -> Vec<Web<'a>> {
        (1..=round).flat_map(|round| self.webs(round)).collect()
    }

    fn webs(&self, round: u16) -> Vec<Web<'a>> {
        let on = |node: &'a Node| Web {
            name: format!("web-{round}-{}", node.name),
            node,
        };
        self.cluster.nodes.iter().map(on).collect()
    }

    /// Returns a line with each object's type and name.
    fn apply(&self, file: &str, values: &[(&str, &str)]) -> anyhow::Result<String> {
        let path = self.cluster.write(file, &self.render(file, values)?)?;
        run_quietly(
            self.command("apply --server-side --output=name --filename")
                .arg(path),
        )
    }

    fn command(&self, arguments: &str) -> Command {
        self.cluster
            .kubectl(&format!("--namespace={} {arguments}", self.name))
    }
}
