//! CRD validation rules, admission policies and match conditions.

mod scenario;

use serde_json::{Value, json};

use crate::support::{ApiServer, Client, is_real, until};

const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";

#[tokio::test]
async fn crd_rules_are_checked_and_evaluated() {
    let server = ApiServer::start(&[]).await;
    scenario::run(&server.client, "crd_definitions").await;
    scenario::run(&server.client, "crd_rules").await;
    costly_rules_stop_validation(&server.client).await;
}

#[tokio::test]
async fn admission_policies_are_checked_and_enforced() {
    // Kubernetes type-checks in its controller manager, which does not run here.
    let flags: &[&str] = if is_real() {
        &[]
    } else {
        &["--type-check-admission-policies"]
    };
    let server = ApiServer::start(flags).await;
    for name in [
        "policy_objects",
        "validating",
        "mutating",
        "match_conditions",
    ] {
        scenario::run(&server.client, name).await;
    }
    if !is_real() {
        policies_are_type_checked(&server.client).await;
    }
}

async fn costly_rules_stop_validation(client: &Client) {
    // A search in n characters for n characters costs (n / 10)².
    let search = |length: usize| format!("'{0}'.contains('{0}')", "a".repeat(length));
    let field = |rule: Value| json!({"type": "integer", "x-kubernetes-validations": [rule, {"rule": "self == 0", "message": "later rule"}]});
    let properties = json!({
        "call": field(json!({"rule": search(10_100), "message": "costly"})),
        "message": field(json!({"rule": "false", "messageExpression": format!("string({})", search(10_100))})),
        "many": {"type": "array", "maxItems": 10, "items": field(json!({"rule": search(9_900)})),
            "x-kubernetes-validations": [{"rule": search(9_900)}]},
    });
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": properties}});
    let crd = json!({
        "metadata": {"name": "costs.example.com"},
        "spec": {"group": "example.com", "scope": "Cluster", "names": {"plural": "costs", "kind": "Cost"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]},
    });
    client.create_crd(&crd).await;
    let cases = [
        (
            "call",
            json!(1),
            "call: Invalid value: \"integer\": 'operation cancelled: actual cost limit exceeded': no further \
             validation rules will be run due to call cost exceeds limit for rule: costly",
        ),
        (
            "message",
            json!(1),
            "message: Invalid value: \"integer\": no further validation rules will be run due to call cost exceeds \
             limit for messageExpression: \"string('aaa",
        ),
        (
            "many",
            json!([0, 0, 0, 0, 0, 0, 0, 0, 0, 1]),
            "many[9]: Invalid value: \"integer\": validation failed due to running out of cost budget, no further \
             validation rules will be run",
        ),
    ];
    for (field, value, expected) in cases {
        let object = json!({"apiVersion": "example.com/v1", "kind": "Cost", "metadata": {"name": "a"}, field: value});
        let response = client.post("/apis/example.com/v1/costs", &object).await;
        let message = response.message();
        assert!(
            message.contains(expected) && !message.contains("later rule"),
            "{message}"
        );
    }
}

async fn policies_are_type_checked(client: &Client) {
    let rule = json!({"apiGroups": ["apps", "mutating.example.com"], "apiVersions": ["v1"], "operations": ["CREATE"],
        "resources": ["deployments", "things"]});
    let valid = "variables.name in params.data && has(object.metadata.labels)";
    let spec = json!({
        "matchConstraints": {"resourceRules": [rule]},
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "variables": [{"name": "name", "expression": "object.metadata.name"}],
        "validations": [{"expression": valid}],
    });
    client
        .post(
            POLICIES,
            &json!({"metadata": {"name": "typed"}, "spec": spec}),
        )
        .await
        .ok();
    let path = format!("{POLICIES}/typed");
    let checked = async |generation: i64| {
        let status = async || client.get(&path).await.ok()["status"].take();
        until("the policy is checked", async || {
            status().await["observedGeneration"] == generation
        })
        .await;
        status().await["typeChecking"].take()
    };
    assert_eq!(checked(1).await, json!({}));

    let validation = json!({"expression": "object.spec.replicas > '1'", "messageExpression": "string(params.other)"});
    client
        .patch(
            &path,
            "merge",
            &json!({"spec": {"validations": [validation]}}),
        )
        .await
        .ok();
    let warnings = checked(2).await["expressionWarnings"].take();
    assert_eq!(warnings[0]["fieldRef"], "spec.validations[0].expression");
    assert_eq!(
        warnings[0]["warning"],
        "apps/v1, Kind=Deployment: ERROR: <input>:1:22: found no matching overload for '_>_' applied to '(int, string)'\n \
         | object.spec.replicas > '1'\n | .....................^\n\n\
         mutating.example.com/v1, Kind=Thing: ERROR: <input>:1:12: undefined field 'replicas'\n \
         | object.spec.replicas > '1'\n | ...........^\n"
    );
    assert_eq!(
        warnings[1]["fieldRef"],
        "spec.validations[0].messageExpression"
    );
}
