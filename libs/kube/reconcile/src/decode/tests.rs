use k8s_openapi::api::certificates::v1::CertificateSigningRequestSpec;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Pod, Secret, Service};
use k8s_openapi::api::events::v1::EventSeries;
use k8s_openapi::api::policy::v1::PodDisruptionBudgetStatus;
use kube::api::DynamicObject;

use super::*;

const FAR: &str = "9999-12-31T23:59:59Z";

fn pod(time: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "a", "annotations": {"expires": time}, "deletionTimestamp": time},
        "spec": {"containers": [{
            "name": "c",
            "env": [{"name": "UNTIL", "value": time}],
            "resources": {"limits": {"cpu": "1"}},
            "livenessProbe": {"tcpSocket": {"port": 80}},
        }]},
        "status": {"conditions": [{"type": "A", "status": "True", "lastTransitionTime": time}]},
    })
}

#[test]
fn far_times_are_clamped_and_strings_are_not() {
    for (time, clamped) in [
        (FAR, "9999-12-30T22:00:00Z"),
        ("9999-12-30T22:00:01Z", "9999-12-30T22:00:00Z"),
        ("10000-01-01T00:59:59Z", "9999-12-30T22:00:00Z"),
        ("-0001-12-31T23:00:00Z", "0000-01-01T00:00:00Z"),
        ("9999-01-01T00:00:00Z", "9999-01-01T00:00:00Z"),
        ("0001-01-01T00:00:00Z", "0001-01-01T00:00:00Z"),
    ] {
        let text = pod(time).to_string();
        let mut expected = pod(time);
        expected["metadata"]["deletionTimestamp"] = clamped.into();
        let dynamic: DynamicObject = object(&text).unwrap();
        assert_eq!(json!(dynamic), expected);
        expected["status"]["conditions"][0]["lastTransitionTime"] = clamped.into();
        let typed: Lenient<Pod> = serde_json::from_str(&text).unwrap();
        assert_eq!(json!(typed), expected);
    }
    let lease = json!({"metadata": {}, "spec": {"renewTime": "9999-12-31T23:59:59.999999Z"}});
    let lease: Lease = object(&lease.to_string()).unwrap();
    assert_eq!(
        json!(lease)["spec"]["renewTime"],
        format!("{LATEST}.000000Z")
    );
    assert!(object::<Pod>(&pod("tomorrow").to_string()).is_err());
}

#[test]
fn clamped_times_are_restored_for_a_write() {
    let decoded: Pod = object(&pod(FAR).to_string()).unwrap();
    let mut written = json!(decoded);
    restore_times(&mut written, &pod(FAR));
    assert_eq!(written, pod(FAR));
}

#[test]
fn the_metadata_of_a_deep_object_is_read() {
    let deep = format!("{}1{}", r#"{"a":"#.repeat(5000), "}".repeat(5000));
    let metadata = format!(r#"{{"name":"a","uid":"1","managedFields":[{{"fieldsV1":{deep}}}]}}"#);
    let shallow = format!(r#"{{"metadata":{metadata},"spec":{{"hostname":"h"}}}}"#);
    let pod: Pod = object(&shallow).unwrap();
    assert_eq!(pod.spec.unwrap().hostname.as_deref(), Some("h"));

    let text = format!(r#"{{"metadata":{metadata},"spec":{deep}}}"#);
    assert!(object::<DynamicObject>(&text).is_err());
    assert_eq!(identity(&text).unwrap().uid.as_deref(), Some("1"));
    let expected = json!({"metadata": {"name": "a", "uid": "1"}});
    assert_eq!(metadata_only(&text).unwrap(), expected);
}

#[test]
fn only_the_managed_fields_of_the_metadata_are_dropped() {
    let others = r#""data": {"managedFields": "ä"}"#;
    for managed in [r#""managedFields": [{"manager": "é]"}], "#, ""] {
        let text = format!(r#"{{{others}, "metadata": {{{managed}"name": "a"}}}}"#);
        let map: k8s_openapi::api::core::v1::ConfigMap = without_managed_fields(&text).unwrap();
        assert_eq!(map.metadata.managed_fields, None);
        assert_eq!(map.metadata.name.unwrap(), "a");
        assert_eq!(map.data.unwrap()["managedFields"], "ä");
    }
}

#[test]
fn null_is_the_zero_value_where_a_value_is_required() {
    fn decoded<K: DeserializeOwned>(json: &Value) -> K {
        object(&json.to_string()).unwrap()
    }
    let zero: jiff::Timestamp = "0001-01-01T00:00:00Z".parse().unwrap();
    for condition in [
        json!({"type": "A", "lastTransitionTime": null}),
        json!({"type": "A"}),
    ] {
        let service =
            json!({"metadata": {"deletionTimestamp": null}, "status": {"conditions": [condition]}});
        let service: Service = decoded(&service);
        assert_eq!(service.metadata.deletion_timestamp, None);
        let conditions = service.status.unwrap().conditions.unwrap();
        assert_eq!(conditions[0].last_transition_time.0, zero);
    }
    let series: EventSeries = decoded(&json!({"count": 2, "lastObservedTime": null}));
    assert_eq!(series.last_observed_time.0, zero);
    let budget: PodDisruptionBudgetStatus = decoded(&json!({"disruptedPods": {"a": null}}));
    assert_eq!(budget.disrupted_pods.unwrap()["a"].0, zero);
    let secret: Secret = decoded(&json!({"data": {"a": null}}));
    assert!(secret.data.unwrap()["a"].0.is_empty());
    let request: CertificateSigningRequestSpec = decoded(&json!({"extra": {"a": null}}));
    assert!(request.extra.unwrap()["a"].is_empty());
}
