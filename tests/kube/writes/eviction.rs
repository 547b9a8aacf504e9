//! Evictions and PodDisruptionBudgets. The outcomes are those of kube-apiserver 1.34.3.

use serde_json::{Value, json};

use super::{CORE, MERGE, Session};
use crate::cluster::Cluster;
use crate::wire::Reply;

const BUDGETS: &str = "/apis/policy/v1/namespaces/writes/poddisruptionbudgets";
const IF_HEALTHY: &str = "IfHealthyBudget";

/// The pod's phase and readiness; the budget's policy; its `observedGeneration`, `disruptionsAllowed`,
/// `currentHealthy` and `desiredHealthy`; the status code; the disruptions allowed afterwards.
type Case = (&'static str, &'static str, &'static str, [i64; 4], u16, i64);

const CASES: [Case; 10] = [
    ("Running", "True", IF_HEALTHY, [1, 1, 3, 2], 201, 0),
    ("Running", "True", IF_HEALTHY, [1, 0, 2, 2], 429, 0),
    ("Running", "True", IF_HEALTHY, [0, 1, 3, 2], 429, 1),
    ("Pending", "False", IF_HEALTHY, [1, 0, 1, 2], 201, 0),
    ("Succeeded", "False", IF_HEALTHY, [1, 0, 1, 2], 201, 0),
    ("Running", "False", IF_HEALTHY, [1, 0, 2, 2], 201, 0),
    ("Running", "False", IF_HEALTHY, [1, 0, 1, 2], 429, 0),
    ("Running", "False", "AlwaysAllow", [1, 0, 1, 2], 201, 0),
    ("Running", "True", "AlwaysAllow", [1, 0, 2, 2], 429, 0),
    ("Running", "False", IF_HEALTHY, [1, 1, 1, 0], 201, 0),
];

fn create(session: &Session, collection: &str, object: &Value, status: &Value) {
    let created = session.json("POST", collection, object);
    assert_eq!(created.code, 201, "{}", created.text());
    let path = format!(
        "{collection}/{}/status",
        super::text(&object["metadata"]["name"])
    );
    let patch = json!({"status": status}).to_string();
    let patched = session.send("PATCH", &path, MERGE, patch.as_bytes());
    assert_eq!(patched.code, 200, "{}", patched.text());
}

fn pod(session: &Session, name: &str, app: &str, phase: &str, ready: &str) {
    let spec = json!({"nodeName": "n", "containers": [{"name": "c", "image": "i"}]});
    let pod = json!({"metadata": {"name": name, "labels": {"app": app}}, "spec": spec});
    let status = json!({"phase": phase, "conditions": [{"type": "Ready", "status": ready}]});
    create(session, &format!("{CORE}/pods"), &pod, &status);
}

fn budget(session: &Session, name: &str, app: &str, policy: &str, counts: [i64; 4]) {
    let selector = json!({"matchLabels": {"app": app}});
    let spec =
        json!({"minAvailable": 2, "unhealthyPodEvictionPolicy": policy, "selector": selector});
    let status = json!({
        "observedGeneration": counts[0], "disruptionsAllowed": counts[1],
        "currentHealthy": counts[2], "desiredHealthy": counts[3],
    });
    create(
        session,
        BUDGETS,
        &json!({"metadata": {"name": name}, "spec": spec}),
        &status,
    );
}

fn evict(session: &Session, name: &str, query: &str) -> Reply {
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
    session.json(
        "POST",
        &format!("{CORE}/pods/{name}/eviction{query}"),
        &eviction,
    )
}

#[test]
fn evictions_are_charged_to_the_budget() {
    let cluster = Cluster::start();
    let session = &Session::new(&cluster);
    let status = |name: &str| session.get(&format!("{BUDGETS}/{name}")).value()["status"].take();
    for (index, case @ (phase, ready, policy, counts, code, left)) in CASES.into_iter().enumerate()
    {
        let name = &format!("case-{index}");
        pod(session, name, name, phase, ready);
        budget(session, name, name, policy, counts);
        let before = status(name);
        assert_eq!(evict(session, name, "?dryRun=All").code, code, "{case:?}");
        assert_eq!(status(name), before, "{case:?}");
        assert_eq!(evict(session, name, "").code, code, "{case:?}");
        assert_eq!(status(name)["disruptionsAllowed"], left, "{case:?}");
    }

    // No controller runs: the first eviction alone has used the budget up.
    assert!(status("case-0")["disruptedPods"]["case-0"].is_string());
    pod(session, "second", "case-0", "Running", "True");
    let message = "The disruption budget case-0 does not allow evicting pods currently";
    let causes = json!([{"reason": "DisruptionBudget", "message": message}]);
    assert_eq!(
        evict(session, "second", "").value()["details"],
        json!({"causes": causes})
    );

    budget(session, "another", "case-0", IF_HEALTHY, [1, 1, 3, 2]);
    assert_eq!(evict(session, "second", "").code, 500);
}
