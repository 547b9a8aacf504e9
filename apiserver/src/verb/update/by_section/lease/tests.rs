use serde_json::json;

use super::heartbeat_time;

const TIME: &str = "2020-01-01T00:00:10.000000Z";

#[test]
fn a_heartbeat_differs_from_the_cached_lease_only_in_a_valid_time() {
    let mut lease = json!({
        "metadata": {"labels": {"name": "a"}, "name": "node", "resourceVersion": "7"},
        "spec": {"holderIdentity": "node", "renewTime": "2020-01-01T00:00:00.000000Z"},
    });
    let cached = lease.to_string();
    let read = |body: &[u8]| heartbeat_time(cached.as_bytes(), body);
    lease["apiVersion"] = "coordination.k8s.io/v1".into();
    lease["kind"] = "Lease".into();
    lease["metadata"]["managedFields"] = json!([{}]);
    lease["spec"]["renewTime"] = TIME.into();
    let body = lease.to_string();
    assert_eq!(read(body.as_bytes()), Some(json!(TIME)));

    let with_offset = body.replace(TIME, "2020-01-01T01:00:10.000000+01:00");
    assert_eq!(read(with_offset.as_bytes()), Some(json!(TIME)));
    for position in 0..body.len() {
        let mut changed = body.clone().into_bytes();
        changed[position] = b'!';
        assert_eq!(read(&changed), None, "byte {position}");
    }
    lease["spec"]["strategy"] = TIME.into();
    assert_eq!(read(lease.to_string().as_bytes()), None);
}
