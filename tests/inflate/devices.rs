//! Dynamic resource allocation: pods that use inflated claims, and scenarios that are costly to allocate.
//!
//! Validation rejects most inflated fields of these kinds, so the scenarios stay just within its limits. No driver
//! runs: a pod gets as far as the kubelet's attempt to prepare its claim.

use harness::machines::IMAGE;
use harness::{DEADLINE, eventually};
use serde_json::{Value, json};

use crate::node::{NAMESPACE, Node};
use crate::trial::{self, Fault};

const GROUP: &str = "/apis/resource.k8s.io/v1";
/// Of a scenario's class, pool and template.
const NAME: &str = "costly";
const DRIVER: &str = "costly.example.com";

#[derive(Clone, Copy, Debug)]
pub(crate) enum Scenario {
    /// 32 requests with 8 alternatives each, and 32 configurations of 10 KB.
    LargeClaim,
    /// 32 selectors and 32 configurations of 10 KB.
    LargeClass,
    /// 30 slices of 128 devices with 32 long attributes.
    LargeSlices,
    /// 32 devices from different groups, of which there are 31.
    Exponential,
    /// 31 selectors near the cost limit for each of 1,280 devices, and one that rejects them.
    CostlyCel,
    /// 200 DeviceTaintRules that each evict the pod.
    Taints,
}

impl Scenario {
    pub(crate) const ALL: [Self; 6] = [
        Self::LargeClaim,
        Self::LargeClass,
        Self::LargeSlices,
        Self::Exponential,
        Self::CostlyCel,
        Self::Taints,
    ];

    /// The pod must be bound, or get an Event if that is impossible, while the unrelated Deployment rolls out.
    pub(crate) fn run(self, node: &mut Node) -> Result<(), Fault> {
        let templates = format!("namespaces/{NAMESPACE}/resourceclaimtemplates");
        let slices = match self {
            Self::LargeSlices => 30,
            Self::CostlyCel => 10,
            _ => 1,
        };
        for index in 0..slices {
            create(
                node,
                "resourceslices",
                &format!("{NAME}-{index}"),
                &slice(index, slices),
            )?;
        }
        create(node, "deviceclasses", NAME, &self.class())?;
        create(
            node,
            &templates,
            NAME,
            &json!({"spec": {"devices": self.claim()}}),
        )?;
        consume(node, "ResourceClaimTemplate", NAME)?;
        node.roll_out()?;

        let core = format!("/api/v1/namespaces/{NAMESPACE}");
        if matches!(self, Self::Exponential | Self::CostlyCel) {
            // An earlier Event may be about the claim not existing yet.
            expect(
                node,
                "an Event about the allocation",
                &format!("{core}/events"),
                |events| {
                    events.iter().any(|it| {
                        let message = it["message"].as_str().unwrap_or_default();
                        it["reason"] == "FailedScheduling" && message.contains(" allocat")
                    })
                },
            )?;
            node.roll_out()?;
        } else {
            expect(node, "the pod's binding", &format!("{core}/pods"), |pods| {
                pods.iter().any(|it| it["spec"]["nodeName"].is_string())
            })?;
        }
        if matches!(self, Self::Taints) {
            for n in 0..200 {
                let name = format!("t{n}");
                let rule = json!({"deviceSelector": {"driver": DRIVER}, "taint": {"key": name, "effect": "NoExecute"}});
                create(node, "devicetaintrules", &name, &rule)?;
            }
            expect(
                node,
                "the pod's eviction",
                &format!("{core}/pods"),
                <[Value]>::is_empty,
            )?;
        }

        node.admin.delete(&format!("{core}/pods"))?;
        let claims = format!("{GROUP}/namespaces/{NAMESPACE}/resourceclaims");
        expect(node, "the claim's release", &claims, <[Value]>::is_empty)?;
        for index in 0..slices {
            node.admin
                .delete(&format!("{GROUP}/resourceslices/{NAME}-{index}"))?;
        }
        node.admin
            .delete(&format!("{GROUP}/deviceclasses/{NAME}"))?;
        node.admin.delete(&format!("{GROUP}/{templates}/{NAME}"))?;
        trial::empty(node, &format!("{GROUP}/devicetaintrules"))?;
        trial::empty(node, &format!("{core}/events"))?;
        node.check_panics()
    }

    fn class(self) -> Value {
        let own = format!("device.driver == '{DRIVER}'");
        if !matches!(self, Self::LargeClass) {
            return json!({"selectors": [selector(&own)]});
        }
        let long = |n: usize| {
            selector(&format!(
                "{own} && device.driver != '{n}{}'",
                "a".repeat(10_000)
            ))
        };
        json!({"selectors": list(32, long), "config": list(32, config)})
    }

    fn claim(self) -> Value {
        let request =
            |n: usize| json!({"name": format!("r{n}"), "exactly": {"deviceClassName": NAME}});
        match self {
            Self::LargeClaim => {
                let alternatives = list(
                    8,
                    |n| json!({"name": format!("s{n}"), "deviceClassName": NAME}),
                );
                let requests = list(
                    32,
                    |n| json!({"name": format!("r{n}"), "firstAvailable": alternatives}),
                );
                json!({"requests": requests, "config": list(32, config)})
            }
            Self::Exponential => {
                json!({"requests": list(32, request), "constraints": [{"distinctAttribute": format!("{DRIVER}/group")}]})
            }
            Self::CostlyCel => {
                let all = format!("{}.all", list(15, Value::from));
                let mut costly = request(0);
                costly["exactly"]["selectors"] = list(32, |n| match n {
                    31 => selector("device.driver == ''"),
                    _ => selector(&format!(
                        "{all}(a, {all}(b, {all}(c, {all}(d, a + d + {n} >= 0))))"
                    )),
                });
                json!({"requests": [costly]})
            }
            Self::LargeClass => json!({"requests": [request(0)]}),
            Self::LargeSlices | Self::Taints => json!({"requests": list(32, request)}),
        }
    }
}

/// Creates a pod that uses the object `name`, if that is a claim or a template.
pub(crate) fn consume(node: &Node, kind: &str, name: &str) -> Result<(), Fault> {
    let claim = match kind {
        "ResourceClaim" => json!({"name": "r", "resourceClaimName": name}),
        "ResourceClaimTemplate" => json!({"name": "r", "resourceClaimTemplateName": name}),
        _ => return Ok(()),
    };
    let pod = json!({"metadata": {"name": "consumer"}, "spec": {
        "terminationGracePeriodSeconds": 0,
        "resourceClaims": [claim],
        "containers": [{"name": "c", "image": IMAGE, "command": ["sleep", "600"], "resources": {"claims": [{"name": "r"}]}}],
    }});
    post(node, &format!("/api/v1/namespaces/{NAMESPACE}/pods"), &pod)
}

fn slice(index: usize, slices: usize) -> Value {
    let devices = list(128, |n| {
        let group = n % 31;
        let mut attributes = json!({"group": {"int": group}});
        for attribute in 1..32 {
            attributes[format!("a{attribute:031}")] = json!({"string": format!("{n:064}")});
        }
        json!({"name": format!("d{index}-{n}"), "attributes": attributes})
    });
    let pool = json!({"name": NAME, "generation": 1, "resourceSliceCount": slices});
    json!({"driver": DRIVER, "allNodes": true, "pool": pool, "devices": devices})
}

fn config(n: usize) -> Value {
    json!({"opaque": {"driver": DRIVER, "parameters": {"n": n, "text": "a".repeat(10_000)}}})
}

fn selector(expression: &str) -> Value {
    json!({"cel": {"expression": expression}})
}

fn list(length: usize, item: impl Fn(usize) -> Value) -> Value {
    (0..length).map(item).collect()
}

fn create(node: &Node, collection: &str, name: &str, spec: &Value) -> Result<(), Fault> {
    post(
        node,
        &format!("{GROUP}/{collection}"),
        &json!({"metadata": {"name": name}, "spec": spec}),
    )
}

fn post(node: &Node, path: &str, object: &Value) -> Result<(), Fault> {
    let response = node.admin.post(path, object.to_string().as_bytes())?;
    match response.code {
        201 => Ok(()),
        _ => Err(Fault::Rejected(response.excerpt())),
    }
}

/// Waits until the objects of a collection meet a condition.
fn expect(
    node: &Node,
    what: &'static str,
    collection: &str,
    holds: impl Fn(&[Value]) -> bool,
) -> Result<(), Fault> {
    let is_met = || {
        let list = node
            .admin
            .get(collection)
            .map(|it| it.json())
            .unwrap_or_default();
        list["items"].as_array().is_some_and(|it| holds(it))
    };
    eventually(DEADLINE, is_met)
        .then_some(())
        .ok_or(Fault::Timeout(what))
}
