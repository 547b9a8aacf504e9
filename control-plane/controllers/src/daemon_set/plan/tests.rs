use serde_json::{Value, json};

use super::*;

fn spec(rolling: Value) -> DaemonSetSpec {
    serde_json::from_value(json!({
        "selector": {}, "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
        "template": {"spec": {"containers": []}},
    }))
    .unwrap()
}

fn nodes(names: &[&str]) -> Vec<Arc<Node>> {
    let node = |name: &&str| {
        let taints = if name.starts_with('x') {
            json!([{"key": "k", "effect": "NoExecute"}])
        } else {
            json!([])
        };
        let node = json!({"metadata": {"name": name}, "spec": {"taints": taints}});
        Arc::new(serde_json::from_value(node).unwrap())
    };
    names.iter().map(node).collect()
}

/// `node hash ready`, such as `a 1 True`.
fn pods(all: &[&str]) -> Vec<Arc<PodSummary>> {
    let pod = |text: &&str| {
        let parts: Vec<_> = text.split(' ').collect();
        let pod = json!({
            "metadata": {"name": text.replace(' ', "-"), "labels": {history::HASH: parts[1]}},
            "spec": {"nodeName": parts[0], "containers": []},
            "status": {"phase": if parts[2] == "Failed" { "Failed" } else { "Running" },
                       "conditions": [{"type": "Ready", "status": parts[2]}]},
        });
        Arc::new(PodSummary::from_json(&pod))
    };
    all.iter().map(pod).collect()
}

fn shown(plan: &PodActions) -> (String, String) {
    let mut deleted: Vec<_> = plan.delete.iter().map(|pod| pod.name.clone()).collect();
    deleted.sort();
    (plan.create.join(" "), deleted.join(" "))
}

#[test]
fn each_eligible_node_gets_one_pod() {
    let spec = spec(json!({"maxUnavailable": 1}));
    let (nodes, now) = (nodes(&["a", "b", "c", "x"]), Timestamp::UNIX_EPOCH);
    let pods = pods(&["a 1 True", "a 2 True", "b 1 Failed", "x 1 True"]);
    let state = DaemonSetView::new(&spec, &nodes, &pods, "1", now);
    let expected = ("c".to_owned(), "a-2-True b-1-Failed x-1-True".to_owned());
    assert_eq!(shown(&state.missing_and_surplus()), expected);
    let status = state.status(None, Some(1));
    let actual = (
        status.desired_number_scheduled,
        status.current_number_scheduled,
        status.number_misscheduled,
    );
    assert_eq!(actual, (3, 2, 1));
    assert_eq!(
        (status.number_available, status.number_unavailable),
        (Some(1), Some(2))
    );
}

#[test]
fn a_rolling_update_stays_within_its_bounds() {
    let nodes = nodes(&["a", "b", "c"]);
    for (rolling, existing, created, deleted) in [
        (
            json!({"maxUnavailable": 1}),
            vec!["a 1 True", "b 1 True", "c 1 True"],
            "",
            "a-1-True",
        ),
        (
            json!({"maxUnavailable": 2}),
            vec!["a 1 True", "b 1 True", "c 1 True"],
            "",
            "a-1-True b-1-True",
        ),
        // One is already being replaced; an unavailable old pod is deleted regardless.
        (
            json!({"maxUnavailable": 1}),
            vec!["a 2 False", "b 1 True", "c 1 True"],
            "",
            "",
        ),
        (
            json!({"maxUnavailable": 1}),
            vec!["a 2 False", "b 1 False", "c 1 True"],
            "",
            "b-1-False",
        ),
        (
            json!({"maxUnavailable": 1}),
            vec!["a 2 True", "b 2 True", "c 2 True"],
            "",
            "",
        ),
        (
            json!({"maxSurge": 1}),
            vec!["a 1 True", "b 1 True", "c 1 True"],
            "a",
            "",
        ),
        (
            json!({"maxSurge": 1}),
            vec!["a 1 True", "a 2 False", "b 1 True", "c 1 True"],
            "",
            "",
        ),
    ] {
        let (spec, pods) = (spec(rolling.clone()), pods(&existing));
        let state = DaemonSetView::new(&spec, &nodes, &pods, "2", Timestamp::UNIX_EPOCH);
        assert!(
            state.missing_and_surplus().is_empty(),
            "{rolling} {existing:?}"
        );
        assert_eq!(
            shown(&state.rolling()),
            (created.to_owned(), deleted.to_owned()),
            "{rolling} {existing:?}"
        );
    }
}
