//! Seeded random edits of workloads and simulated nodes.
//!
//! The edits of a round follow each other without a wait, so they race with the controllers. They are chosen so that
//! what settles does not depend on who wins: the first node always takes pods, and a template changes at most once per
//! round, since a controller may skip a revision that it never sees.

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};

use super::Scenario;

const TOPIC: &str = "random";

const SEEDS: u64 = 20;
const ROUNDS: usize = 3;
const EDITS_PER_ROUND: usize = 8;

/// What depends on the way to the result, and on the scheduler's choice among equal nodes.
const IGNORED: &[&str] = &[
    "events",
    "Pod/web-*.spec.nodeName",
    "Pod/db-*.spec.nodeName",
    "Pod/cache-*.spec.nodeName",
    "ReplicaSet/web-*.metadata.generation",
    "ReplicaSet/web-*.observedGeneration",
    "ReplicaSet/web-*.metadata.annotations.*-replicas",
    "Job/work.conditions.Suspended=False*",
];

pub(crate) fn scenarios() -> anyhow::Result<Vec<Scenario>> {
    let parse = |seed| Scenario::parse(TOPIC, &format!("seed-{seed:02}"), generate(seed));
    (1..=SEEDS).map(parse).collect()
}

fn generate(seed: u64) -> Value {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut steps = workloads(random);
    for round in 0..ROUNDS {
        let mut edits = Vec::from_iter((0..EDITS_PER_ROUND).map(|_| edit(random)));
        for workload in ["Deployment/web", "StatefulSet/db", "DaemonSet/agent"] {
            // Few versions, so that some rollouts are rollbacks.
            let labels = json!({"version": ([None, Some("a"), Some("b")].choose(random))});
            edits.push(
                json!({"patch": workload, "spec": {"template": {"metadata": {"labels": labels}}}}),
            );
        }
        if random.random_bool(0.3) {
            edits.push(json!({"create": format!("Node/$NS-new{round}")}));
        }
        edits.shuffle(random);
        steps.extend(edits);
        steps.push(json!({"check": ["!Pod/*.phase=Pending", "!Pod/*.metadata.deletionTimestamp"]}));
    }
    json!({"nodes": 3, "ignore": IGNORED, "steps": steps})
}

fn workloads(random: &mut StdRng) -> Vec<Value> {
    let rolling = |surge, unavailable| json!({"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}});
    let strategies = [
        rolling(1, 0),
        rolling(0, 2),
        json!({}),
        json!({"type": "Recreate"}),
    ];
    let term = json!({"matchExpressions": [{"key": "excluded", "operator": "DoesNotExist"}]});
    let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}});
    let policy = ["OrderedReady", "Parallel"].choose(random);
    vec![
        json!({"create": "Deployment/web", "spec": {"replicas": 2, "strategy": strategies.choose(random)}}),
        json!({"create": "StatefulSet/db", "spec": {"replicas": 2, "podManagementPolicy": policy}}),
        json!({"create": "DaemonSet/agent", "spec": {
            "updateStrategy": strategies[..3].choose(random), "template": {"spec": {"affinity": affinity}}}}),
        json!({"create": "ReplicationController/cache"}),
        // A Job counts evicted pods, so it stays on the node that is never tainted.
        json!({"create": "Job/work", "spec": {"completions": 9, "template": {"spec": {"nodeName": "$NS-1"}}}}),
        json!({"create": "PodDisruptionBudget/web", "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}}),
        json!({"wait": ["Deployment/web.readyReplicas=2", "StatefulSet/db.readyReplicas=2",
            "DaemonSet/agent.numberReady=3", "Job/work.ready=1"]}),
    ]
}

fn edit(random: &mut StdRng) -> Value {
    let node = format!("Node/$NS-{}", random.random_range(2..=3));
    let (count, is_on) = (random.random_range(0..4), random.random_bool(0.6));
    let spec = |target: &str, spec: Value| json!({"patch": target, "spec": spec});
    match random.random_range(0..12) {
        0 => spec("Deployment/web", json!({"replicas": count})),
        1 => spec("StatefulSet/db", json!({"replicas": count})),
        2 => spec("StatefulSet/db", json!({"ordinals": {"start": count}})),
        3 => spec("ReplicationController/cache", json!({"replicas": count})),
        4 => spec("Job/work", json!({"parallelism": count})),
        5 => spec("Job/work", json!({"suspend": is_on})),
        6 => spec(
            "PodDisruptionBudget/web",
            json!({"minAvailable": format!("{}%", count * 30)}),
        ),
        7 => spec(&node, json!({"unschedulable": is_on})),
        8 => spec(
            &node,
            json!({"taints": is_on.then(|| json!([{"key": "drain", "effect": "NoExecute"}]))}),
        ),
        9 => json!({"patch": node, "metadata": {"labels": {"excluded": is_on.then_some("yes")}}}),
        _ => {
            let pods = ["Pod/web-*", "Pod/db-*", "Pod/agent-*", "Pod/cache-*"].choose(random);
            json!({"delete": pods, "limit": count + 1, "gracePeriodSeconds": u8::from(is_on), "optional": true})
        }
    }
}
