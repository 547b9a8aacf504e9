use serde_json::json;

use super::*;

#[test]
fn an_ephemeral_claim_is_owned_by_its_pod() {
    let pod = json!({"metadata": {"name": "p", "namespace": "n", "uid": "u"}, "spec": {"containers": [], "volumes": [
            {"name": "v", "ephemeral": {"volumeClaimTemplate": {"metadata": {"labels": {"a": "b"}},
                                                                "spec": {"accessModes": ["ReadWriteOnce"]}}}},
            {"name": "w", "emptyDir": {}}]}});
    let pod = PodSummary::from_json(&pod);
    let claims: Vec<_> = volumes(&pod)
        .filter_map(|volume| claim(&pod, volume))
        .collect();
    assert_eq!(claims.len(), 1);
    assert_eq!(claims[0].name_any(), "p-v");
    assert_eq!(claims[0].labels()["a"], "b");
    assert!(owner::controls(&pod, &claims[0]));
}
