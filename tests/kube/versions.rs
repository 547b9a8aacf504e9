//! Kinds that are served in two groups or versions share one stored object.

use serde_json::{Value, json};

use crate::cluster::Cluster;

const CORE: &str = "/api/v1/namespaces/default/events";
const EVENTS: &str = "/apis/events.k8s.io/v1/namespaces/default/events";
const V1: &str = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
const V2: &str = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";

fn parse_json(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap()
}

mod long {
    use super::*;

    #[test]
    fn one_event_in_both_groups() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        admin.make(
            CORE,
            &json!({"metadata": {"name": "old"}, "reason": "R", "message": "m", "type": "Normal",
                "involvedObject": {"kind": "Pod", "name": "p", "namespace": "default"},
                "source": {"component": "c"}}),
        );
        admin.make(
        EVENTS,
        &json!({"metadata": {"name": "new"}, "reason": "R", "note": "n", "type": "Warning", "action": "A",
                "eventTime": "2026-01-02T03:04:05.000006Z", "reportingController": "x.io/c",
                "reportingInstance": "i", "regarding": {"kind": "Pod", "name": "q", "namespace": "default"}}),
    );
        let new = parse_json(&admin.get(&format!("{CORE}/new")).body);
        assert_eq!(new["apiVersion"], "v1");
        assert_eq!(new["message"], "n");
        assert_eq!(new["involvedObject"]["name"], "q");
        assert_eq!(new["reportingComponent"], "x.io/c");
        let old = parse_json(&admin.get(&format!("{EVENTS}/old")).body);
        assert_eq!(old["apiVersion"], "events.k8s.io/v1");
        assert_eq!(old["note"], "m");
        assert_eq!(old["deprecatedSource"]["component"], "c");
        for (path, field, name) in [
            (CORE, "involvedObject.name=q", "new"),
            (CORE, "source=c", "old"),
            (CORE, "type=Warning", "new"),
            (EVENTS, "regarding.name=p", "old"),
            (EVENTS, "type=Normal", "old"),
            (EVENTS, "reportingController=x.io/c", "new"),
        ] {
            let found = parse_json(&admin.get(&format!("{path}?fieldSelector={field}")).body);
            let items = found["items"].as_array().unwrap();
            assert_eq!(items.len(), 1, "{path} {field}: {found}");
            assert_eq!(items[0]["metadata"]["name"], name);
        }
        // Only the core group lets the text change.
        let patch = json!({"note": "changed"});
        assert_eq!(
            admin.json("PATCH", &format!("{EVENTS}/old"), &patch).code,
            422
        );
        let patch = json!({"message": "changed"});
        assert_eq!(
            admin.json("PATCH", &format!("{CORE}/old"), &patch).code,
            200
        );
        // Without a resource version the watch starts from the latest state; with 0 the cache may lag behind the patch.
        let watch = admin.get(&format!("{EVENTS}?watch=1&timeoutSeconds=1"));
        let events = String::from_utf8(watch.body).unwrap();
        let notes: Vec<Value> = events
            .lines()
            .map(|line| parse_json(line.as_bytes())["object"]["note"].take())
            .collect();
        assert_eq!(notes, ["n", "changed"]);
    }

    #[test]
    fn one_hpa_in_both_versions() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        let target = json!({"kind": "Deployment", "name": "d", "apiVersion": "apps/v1"});
        let created = admin.make(
        V1,
        &json!({"metadata": {"name": "it"}, "spec": {"maxReplicas": 3, "scaleTargetRef": target}}),
    );
        assert_eq!(created["apiVersion"], "autoscaling/v1");
        assert_eq!(created["spec"]["targetCPUUtilizationPercentage"], 80);
        let found = parse_json(&admin.get(&format!("{V2}/it")).body);
        assert_eq!(found["spec"]["minReplicas"], 1);
        assert_eq!(
            found["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"],
            80
        );
        let memory = json!({"type": "Resource", "resource": {"name": "memory",
        "target": {"type": "AverageValue", "averageValue": "1Gi"}}});
        let patch = json!({"spec": {"metrics": [memory], "behavior": {"scaleDown": {"selectPolicy": "Min"}}}});
        let patched = admin.json("PATCH", &format!("{V2}/it"), &patch);
        assert_eq!(patched.code, 200, "{}", patched.text());
        let first = parse_json(&admin.get(&format!("{V1}/it")).body);
        let kept = first["metadata"]["annotations"][METRICS].as_str().unwrap();
        assert_eq!(
            parse_json(kept.as_bytes())[0]["resource"]["targetAverageValue"],
            "1Gi"
        );
        assert_eq!(first["spec"].get("targetCPUUtilizationPercentage"), None);
        // Fields that v1 lacks survive a write through v1.
        let patched = admin.json(
            "PATCH",
            &format!("{V1}/it"),
            &json!({"spec": {"maxReplicas": 7}}),
        );
        assert_eq!(patched.code, 200, "{}", patched.text());
        let found = parse_json(&admin.get(&format!("{V2}/it")).body);
        assert_eq!(found["spec"]["maxReplicas"], 7);
        assert_eq!(found["spec"]["metrics"], json!([memory]));
        assert_eq!(
            found["spec"]["behavior"]["scaleDown"]["selectPolicy"],
            "Min"
        );
        assert_eq!(found["metadata"].get("annotations"), None);
        let listed = parse_json(&admin.get(V1).body);
        assert_eq!(listed["apiVersion"], "autoscaling/v1");
        assert_eq!(listed["items"][0]["spec"]["maxReplicas"], 7);
    }

    #[test]
    fn field_ownership_carries_across_versions() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        let target = json!({"kind": "Deployment", "name": "d", "apiVersion": "apps/v1"});
        let apply = |path: &str, version: &str, spec: &Value, manager: &str| {
            let object = json!({"apiVersion": version, "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "it"}, "spec": spec});
            let path = format!("{path}/it?fieldManager={manager}");
            let media = ["Content-Type: application/apply-patch+yaml"];
            admin.send("PATCH", &path, &media, object.to_string().as_bytes())
        };
        let first = json!({"maxReplicas": 3, "targetCPUUtilizationPercentage": 50, "scaleTargetRef": target});
        let created = apply(V1, "autoscaling/v1", &first, "one");
        assert_eq!(created.code, 201, "{}", created.text());
        let again = apply(V1, "autoscaling/v1", &first, "one");
        assert_eq!(again.code, 200, "{}", again.text());
        let other = json!({"maxReplicas": 4, "scaleTargetRef": target});
        let refused = apply(V2, "autoscaling/v2", &other, "two");
        assert_eq!(refused.code, 409, "{}", refused.text());
        assert!(
            refused.text().contains(".spec.maxReplicas"),
            "{}",
            refused.text()
        );
        let same = json!({"maxReplicas": 3, "scaleTargetRef": target});
        let shared = apply(V2, "autoscaling/v2", &same, "two");
        assert_eq!(shared.code, 200, "{}", shared.text());
        let found = parse_json(&admin.get(&format!("{V2}/it")).body);
        assert_eq!(
            found["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"],
            50
        );
    }
}
