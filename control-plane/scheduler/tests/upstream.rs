//! Compares all plugins with those of Kubernetes 1.37. `upstream.json` holds random clusters and pods, with the filter
//! results and scores of each node; `tests/interop/go/scheduler` generates it.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::collections::BTreeMap;
use std::sync::Arc;

use api::selector::LabelSelector;
use k8s_openapi::api::core::v1::{Namespace, Node, Pod, Service};
use scheduler::plugin::{self, Scope, Unschedulable};
use scheduler::snapshot::{NodeInfo, Snapshot};
use scheduler::view;
use serde::Deserialize;
use serde_json::json;

/// How many differences are shown.
const SHOWN: usize = 10;

#[derive(Deserialize)]
struct Case {
    nodes: Vec<Node>,
    #[serde(default)]
    pods: Vec<Pod>,
    #[serde(default)]
    namespaces: Vec<Namespace>,
    #[serde(default)]
    services: Vec<Service>,
    pod: Pod,
    #[serde(default)]
    verdicts: BTreeMap<String, Verdict>,
}

/// The filter result and the scores of one node.
#[derive(Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
struct Verdict {
    reasons: Vec<String>,
    #[serde(rename = "final")]
    is_final: bool,
    /// Weighted, by plugin. Skipped plugins are absent.
    scores: BTreeMap<String, i64>,
}

impl Verdict {
    fn rejected(rejection: &Unschedulable) -> Self {
        let mut reasons: Vec<String> = rejection.reasons.iter().map(ToString::to_string).collect();
        // Kubernetes lists them in random order.
        reasons.sort();
        Self {
            reasons,
            is_final: rejection.is_final,
            scores: BTreeMap::new(),
        }
    }
}

fn world(case: &Case) -> Snapshot {
    let mut world = Snapshot::default();
    for namespace in &case.namespaces {
        let metadata = namespace.metadata.clone();
        world
            .namespaces
            .set(metadata.name.unwrap(), metadata.labels.unwrap_or_default());
    }
    for service in &case.services {
        let metadata = &service.metadata;
        let selector = service
            .spec
            .as_ref()
            .and_then(|spec| spec.selector.as_ref());
        let selector = selector.map(|labels| LabelSelector::from_map(&json!(labels)));
        let (namespace, name) = (metadata.namespace.as_deref(), metadata.name.as_deref());
        world
            .workloads
            .set_service(namespace.unwrap(), name.unwrap(), selector);
    }
    for node in &case.nodes {
        world.set_node(Arc::new(node.clone().into()));
    }
    for pod in &case.pods {
        world.set_pod(Arc::new(pod.clone().into()));
    }
    world
}

/// The results of Pintle's plugins.
fn evaluate(case: &Case) -> BTreeMap<String, Verdict> {
    let world = world(case);
    let pod: view::Pod = case.pod.clone().into();
    let plugins = plugin::all();
    let scopes = plugins
        .iter()
        .map(|entry| entry.plugin.prepare(&pod, &world));
    let scopes: Result<Vec<Scope<'_>>, Unschedulable> = scopes.collect();
    let all = || world.hosts().map(|host| host.node.name.clone());
    let scopes = match scopes {
        Ok(scopes) => scopes,
        Err(rejection) => {
            return all()
                .map(|name| (name, Verdict::rejected(&rejection)))
                .collect();
        }
    };
    let mut verdicts = BTreeMap::new();
    let mut fitting: Vec<&NodeInfo> = Vec::new();
    for host in world.hosts() {
        let name = &host.node.name;
        let among = scopes.iter().filter_map(|scope| scope.among.as_ref());
        if !among
            .into_iter()
            .all(|names| names.contains(&name.as_str()))
        {
            continue;
        }
        let mut checks = scopes.iter().filter_map(|scope| scope.check.as_ref());
        match checks.try_for_each(|check| check.fits(host)) {
            Ok(()) => fitting.push(host),
            Err(rejection) => drop(verdicts.insert(name.clone(), Verdict::rejected(&rejection))),
        }
    }
    for host in &fitting {
        verdicts.insert(host.node.name.clone(), Verdict::default());
    }
    for entry in plugins.iter().filter(|entry| entry.weight != 0) {
        let scores = entry
            .plugin
            .score(&pod, &world, &fitting)
            .into_iter()
            .flatten();
        for (host, score) in fitting.iter().zip(scores) {
            let verdict = verdicts.get_mut(&host.node.name).unwrap();
            verdict
                .scores
                .insert(entry.plugin.name().to_owned(), score * entry.weight);
        }
    }
    verdicts
}

/// Kubernetes counts no pod for a constraint with an empty selector, until 1.38.
fn spreads_all_pods(pod: &Pod) -> bool {
    let specs = pod.spec.iter();
    let mut constraints = specs.flat_map(|spec| spec.topology_spread_constraints.iter().flatten());
    constraints.any(|it| it.label_selector == Some(Default::default()))
}

#[test]
fn all_plugins_agree_with_kubernetes() {
    let cases: Vec<Case> = serde_json::from_str(include_str!("upstream.json")).unwrap();
    assert!(cases.len() >= 100);
    let (mut differences, mut scored) = (Vec::new(), 0);
    let compared = cases.iter().enumerate();
    for (at, case) in compared.filter(|(_, case)| !spreads_all_pods(&case.pod)) {
        let ours = evaluate(case);
        for (name, expected) in &case.verdicts {
            let mut expected_reasons = expected.reasons.clone();
            expected_reasons.sort();
            let Some(verdict) = ours.get(name) else {
                differences.push(format!(
                    "case {at}, {name}: not evaluated, expected {expected:?}"
                ));
                continue;
            };
            scored += usize::from(!verdict.scores.is_empty());
            // A skipped plugin is equivalent to one that gives all nodes the same score.
            let score = |scores: &BTreeMap<String, i64>, plugin: &str| {
                scores.get(plugin).copied().unwrap_or(0)
            };
            let mut plugins = expected.scores.keys().chain(verdict.scores.keys());
            let is_same = verdict.reasons == expected_reasons
                && verdict.is_final == expected.is_final
                && plugins.all(|it| score(&verdict.scores, it) == score(&expected.scores, it));
            if !is_same {
                differences.push(format!(
                    "case {at}, {name}: ours {verdict:?}, wanted {expected:?}"
                ));
            }
        }
        if ours.len() != case.verdicts.len() {
            differences.push(format!("case {at}: ours {:?}", ours.keys()));
        }
    }
    assert!(scored >= 100, "only {scored} nodes were ranked");
    let shown = &differences[..differences.len().min(SHOWN)];
    assert!(
        differences.is_empty(),
        "{} differ:\n{}",
        differences.len(),
        shown.join("\n")
    );
}
