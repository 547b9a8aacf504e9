use super::generate::{claim_name, from_template};
use super::release::{FINALIZER, status_patch};
use super::*;

fn pod(name: &str, uid: &str) -> PodSummary {
    PodSummary::from_json(&json!({"metadata": {"namespace": "n", "name": name, "uid": uid}}))
}

#[test]
fn a_repeated_create_uses_the_same_name() {
    let name = claim_name(&pod("web", "1"), "gpu", |_| false);
    assert!(name.starts_with("web-gpu-"));
    assert_eq!(claim_name(&pod("web", "1"), "gpu", |_| false), name);
    assert_ne!(claim_name(&pod("web", "2"), "gpu", |_| false), name);
    assert_ne!(claim_name(&pod("web", "1"), "gpu", |it| it == name), name);
}

#[test]
fn long_names_are_shortened_to_valid_ones() {
    for name in ["p".to_owned(), "p.".repeat(126) + "p"] {
        for length in 1..=63 {
            let claim = claim_name(&pod(&name, "1"), &"e".repeat(length), |_| false);
            assert!(claim.len() <= 63 && !claim.contains(".-"), "{claim}");
        }
    }
}

#[test]
fn a_generated_claim_names_its_pod_and_entry() {
    let template =
        json!({"spec": {"metadata": {"annotations": {"a": "b"}}, "spec": {"devices": {}}}});
    let claim = from_template(&template, &pod("web", "1"), "gpu", "x");
    let annotations = json!({"a": "b", "resource.kubernetes.io/pod-claim-name": "gpu"});
    assert_eq!(claim["metadata"]["annotations"], annotations);
    assert_eq!(claim["metadata"]["ownerReferences"][0]["uid"], "1");
    assert!(claim["metadata"]["ownerReferences"][0]["blockOwnerDeletion"].is_null());
    serde_json::from_value::<k8s_openapi::api::resource::v1::ResourceClaim>(claim).unwrap();
}

#[test]
fn the_status_of_a_pod_resolves_its_claims() {
    let templated = |name: &str| json!({"name": name, "resourceClaimTemplateName": "t"});
    let pod = PodSummary::from_json(&json!({
        "spec": {"resourceClaims": [{"name": "a", "resourceClaimName": "shared"}, templated("b"), templated("unneeded"), templated("d")]},
        "status": {
            "resourceClaimStatuses": [{"name": "b", "resourceClaimName": "own"}, {"name": "unneeded"}],
            "extendedResourceClaimStatus": {"resourceClaimName": "extended"},
        },
    }));
    assert_eq!(
        Vec::from_iter(pod.device_claim_keys().map(|it| it.name)),
        ["shared", "own", "extended"]
    );
    let generated = pod
        .device_claims()
        .iter()
        .filter(|it| it.template.is_some());
    assert_eq!(
        Vec::from_iter(generated.map(|it| it.name.as_str())),
        ["b", "d"]
    );
}

#[test]
fn the_schedulers_allocation_ends_with_the_last_reservation() {
    let mut claim: Claim = serde_json::from_value(json!({
        "metadata": {"finalizers": [FINALIZER]},
        "status": {"allocation": {}, "reservedFor": [{"uid": "1"}, {"uid": "2"}]},
    }))
    .unwrap();
    let stale = ["1".to_owned()];
    let unreserved = Some(json!({"reservedFor": [{"$patch": "delete", "uid": "1"}]}));
    let deallocated = Some(json!({"allocation": null, "reservedFor": null}));
    assert_eq!(status_patch(&claim, &stale), unreserved);
    claim.status.reserved_for.truncate(1);
    assert_eq!(status_patch(&claim, &stale), deallocated);

    let mut foreign = claim.clone();
    foreign.metadata.finalizers = None;
    assert_eq!(status_patch(&foreign, &stale), unreserved);

    claim.status.reserved_for.clear();
    assert_eq!(status_patch(&claim, &[]), None);
    claim.assume_deleting(jiff::Timestamp::UNIX_EPOCH);
    assert_eq!(status_patch(&claim, &[]), deallocated);
}
