//! The validation of built-in kinds, as far as it depends on the server. `libs/kube/api` tests the rules themselves.

use serde_json::json;

use crate::support::{ApiServer, Client};

const TOO_COSTLY: &str = "Forbidden: too complex, exceeds cost limit";

#[tokio::test(flavor = "multi_thread")]
async fn built_in_kinds() {
    let server = ApiServer::start(&[]).await;
    invalid_objects_are_rejected(&server.client).await;
    device_selectors_are_compiled(&server.client).await;
    device_selectors_have_a_cost_limit(&server.client).await;
}

async fn invalid_objects_are_rejected(client: &Client) {
    for (path, object, message) in [
        (
            "/apis/networking.k8s.io/v1/servicecidrs",
            json!({"metadata": {"name": "c"}, "spec": {"cidrs": ["nonsense"]}}),
            r#"spec.cidrs[0]: Invalid value: "nonsense": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"#,
        ),
        (
            "/apis/networking.k8s.io/v1/ipaddresses",
            json!({"metadata": {"name": "192.0.2.77"}, "spec": {}}),
            "spec.parentRef: Required value",
        ),
        (
            "/apis/events.k8s.io/v1/namespaces/default/events",
            json!({"metadata": {"name": "e"}}),
            r#"[eventTime: Required value, type: Invalid value: "": has invalid value: ]"#,
        ),
        (
            "/api/v1/namespaces/default/events",
            json!({"metadata": {"name": "e"}, "involvedObject": {"namespace": "other"}}),
            r#"involvedObject.namespace: Invalid value: "other": does not match event.namespace"#,
        ),
    ] {
        let response = client.post(path, &object).await;
        assert_eq!(response.code, 422, "{}", response.text);
        assert_eq!(
            response.message().split_once(" is invalid: ").unwrap().1,
            message
        );
    }
}

/// Asserts that a DeviceClass with this selector is accepted, or else rejected with a message that has this text.
async fn assert_selector(client: &Client, expression: &str, error: Option<&str>) {
    let class = json!({"metadata": {"name": "c"}, "spec": {"selectors": [{"cel": {"expression": expression}}]}});
    let response = client
        .post("/apis/resource.k8s.io/v1/deviceclasses?dryRun=All", &class)
        .await;
    let is_expected = match error {
        None => response.code == 201,
        Some(error) => response.code == 422 && response.message().contains(error),
    };
    assert!(is_expected, "{expression}: {}", response.text);
}

async fn device_selectors_are_compiled(client: &Client) {
    for valid in [
        "device.driver == 'a' && device.allowMultipleAllocations",
        "device.attributes['a'].b",
        "device.attributes['a'].?b.orValue(false)",
        "device.attributes['a'].b.isGreaterThan(semver('1.0.0'))",
        "device.attributes['a'].b.lowerAscii().matches('^x.*')",
        "device.attributes['a'].b.split(',').exists(x, x == 'a')",
        "string(device.attributes['a'].b).contains('x')",
        "'x' in device.attributes['a'].b",
        "device.capacity['a'].b.compareTo(quantity('1Gi')) >= 0",
        "cel.bind(a, device.attributes['a'], a.b.contains('x') && a.c.matches('y'))",
    ] {
        assert_selector(client, valid, None).await;
    }
    for (invalid, error) in [
        (
            "device.nope",
            "compilation failed: ERROR: <input>:1:7: undefined field 'nope'",
        ),
        (
            "device.attributes['a'].b.includes(1)",
            "undeclared reference to 'includes'",
        ),
        (
            "device.driver",
            "must evaluate to bool or the unknown type, not string",
        ),
        (
            "dyn(true)",
            "must evaluate to bool or the unknown type, not dyn",
        ),
        (
            "int('x') == 1",
            "Internal error: program instantiation failed: type conversion error",
        ),
        (
            "device.attributes['a'].?b.orValue('').contains('x')",
            TOO_COSTLY,
        ),
    ] {
        assert_selector(client, invalid, Some(error)).await;
    }
}

async fn device_selectors_have_a_cost_limit(client: &Client) {
    for (body, affordable) in [
        ("a.contains(b)", 16),
        ("device.attributes[a][b] == device.attributes[a][b]", 32),
    ] {
        for (times, error) in [(affordable, None), (affordable * 2, Some(TOO_COSTLY))] {
            let list = vec![0; times];
            let expression = format!(
                "device.attributes.all(a, device.attributes[a].all(b, {list:?}.all(c, {body})))"
            );
            assert_selector(client, &expression, error).await;
        }
    }
}
