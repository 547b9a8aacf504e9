//! Runs the PreFilter and Filter stages of a profile's plugins for one pod.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{FitError, RejectedNode};
use crate::plugin::{Check, Unschedulable};
use crate::profile::Profile;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The filters of all plugins, prepared for one pod. Preemption modifies a clone to simulate removing pods.
pub(crate) struct Checks<'a> {
    pod: &'a Pod,
    world: &'a Snapshot,
    checks: Vec<(&'static str, Box<dyn Check<'a> + 'a>)>,
    /// The nodes that PreFilter restricted the pod to, and the plugins that did so.
    among: Option<(BTreeSet<&'a str>, BTreeSet<&'static str>)>,
}

impl Clone for Checks<'_> {
    fn clone(&self) -> Self {
        let copies = self
            .checks
            .iter()
            .map(|(name, check)| (*name, check.copy()));
        Self {
            pod: self.pod,
            world: self.world,
            checks: copies.collect(),
            among: self.among.clone(),
        }
    }
}

impl<'a> Checks<'a> {
    /// Runs each plugin's PreFilter.
    pub(crate) fn prepare(
        profile: &'a Profile,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Self, Box<FitError>> {
        let mut all = Self {
            pod,
            world,
            checks: Vec::new(),
            among: None,
        };
        for entry in profile.plugins.iter().filter(|entry| entry.filters) {
            let name = entry.plugin.name();
            let scope = entry.plugin.prepare(pod, world);
            let scope =
                scope.map_err(|refusal| FitError::everywhere(world.len(), name, &refusal))?;
            all.checks.extend(scope.check.map(|check| (name, check)));
            if let Some(names) = scope.among {
                all.restrict(name, names)?;
            }
        }
        Ok(all)
    }

    fn restrict(&mut self, plugin: &'static str, names: Vec<&'a str>) -> Result<(), Box<FitError>> {
        let mut names: BTreeSet<&str> = names.into_iter().collect();
        let mut plugins = BTreeSet::from([plugin]);
        if let Some((known, others)) = self.among.take() {
            names.retain(|name| known.contains(name));
            plugins.extend(others);
        }
        if names.is_empty() {
            let list = list(&plugins);
            let reason = format!("node(s) didn't satisfy plugin(s) {list} simultaneously");
            return Err(FitError::everywhere(
                self.world.len(),
                plugin,
                &Unschedulable::unresolvable(reason),
            ));
        }
        self.among = Some((names, plugins));
        Ok(())
    }

    /// The names of the nodes that PreFilter restricted the pod to.
    pub(super) fn among(&self) -> Option<&BTreeSet<&'a str>> {
        self.among.as_ref().map(|(names, _)| names)
    }

    /// Whether the pod fits on a node, also with the nominated pods of equal or higher priority on it. The error names
    /// the rejecting plugin and its reason.
    pub(crate) fn fits(&self, host: &NodeInfo) -> Result<(), (&'static str, Unschedulable)> {
        let nominees = self.world.nominated.on(&host.node.name).iter();
        let before =
            |other: &&Arc<Pod>| other.priority >= self.pod.priority && other.uid != self.pod.uid;
        let mut nominees = nominees.filter(before).peekable();
        if nominees.peek().is_some() {
            let (mut checks, mut host) = (self.clone(), host.clone());
            for pod in nominees {
                checks.add(pod, &mut host);
            }
            checks.fits_now(&host)?;
        }
        // The nominated pods may never be bound, so the pod must also fit without them.
        self.fits_now(host)
    }

    fn fits_now(&self, host: &NodeInfo) -> Result<(), (&'static str, Unschedulable)> {
        for (name, check) in &self.checks {
            check.fits(host).map_err(|refusal| (*name, refusal))?;
        }
        Ok(())
    }

    /// Simulates adding a pod to a node.
    pub(crate) fn add(&mut self, pod: &Arc<Pod>, host: &mut NodeInfo) {
        host.add(pod.clone());
        for (_, check) in &mut self.checks {
            check.count(pod, host, 1);
        }
    }

    /// Simulates removing a pod from a node.
    pub(crate) fn remove(&mut self, pod: &Pod, host: &mut NodeInfo) {
        host.remove(&pod.uid);
        for (_, check) in &mut self.checks {
            check.count(pod, host, -1);
        }
    }

    /// Builds the error for a cycle that found no feasible node.
    pub(super) fn fit_error(&self, refused: Vec<RejectedNode>) -> FitError {
        let others = self.among.as_ref().map(|(_, plugins)| {
            let reason = format!("node(s) didn't satisfy plugin(s) {}", list(plugins));
            (reason, plugins)
        });
        FitError::after(self.world.len(), refused, others)
    }
}

/// Names as Go prints them.
fn list(names: &BTreeSet<&str>) -> String {
    let names: Vec<&str> = names.iter().copied().collect();
    format!("[{}]", names.join(" "))
}
