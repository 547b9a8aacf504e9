use std::io::{BufRead as _, BufReader};

use api::unstructured::{items, text};
use serde_json::json;

use super::*;
use crate::fixture::node;

/// `tests/interop/go/scheduler/devices` records these with Kubernetes 1.37's allocator.
const RECORDED: &[u8] = include_bytes!("../../../tests/devices.jsonl.gz");

#[test]
fn allocation_agrees_with_the_real_scheduler_on_random_claims_and_slices() {
    let (mut compared, mut differences) = (0, Vec::new());
    for (line, case) in BufReader::new(flate2::read::GzDecoder::new(RECORDED))
        .lines()
        .enumerate()
    {
        let case: Value = serde_json::from_str(&case.unwrap()).unwrap();
        let mut devices = Devices::default();
        for slice in items(&case["slices"]) {
            devices.pools.set(
                text(&slice["metadata"]["name"]),
                Some(Arc::new(Slice::read(slice))),
            );
        }
        for class in items(&case["classes"]) {
            devices.classes.insert(
                text(&class["metadata"]["name"]).to_owned(),
                Arc::new(class.clone()),
            );
        }
        for pod in items(&case["pods"]) {
            let (ours, theirs) = (outcome(&mut devices, pod), &as_of_1_38(&pod["outcome"]));
            compared += 1;
            if ours != *theirs {
                differences.push(format!(
                    "line {}:\n  ours   {ours}\n  theirs {theirs}",
                    line + 1
                ));
                break;
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(compared >= 800);
}

/// Since Kubernetes 1.38, a defective pool fails a request for all devices only on its own node.
fn as_of_1_38(recorded: &Value) -> Value {
    match recorded
        .as_str()
        .filter(|it| it.contains("asks for all devices"))
    {
        Some(error) if error.ends_with("being updated") => Value::Null,
        Some(_) => Failure::InvalidPool.to_string().into(),
        None => recorded.clone(),
    }
}

fn outcome(devices: &mut Devices, pod: &Value) -> Value {
    let node = node(
        text(&pod["node"]),
        &json!({"zone": pod["node"]}),
        &json!({}),
    );
    let claims: Vec<_> = items(&pod["claims"])
        .iter()
        .map(Claim::read)
        .map(Arc::new)
        .collect();
    let mut allocations =
        match Allocator::new(Budget::new(3_000_000)).allocate(devices, &node, &claims) {
            Ok(allocations) => allocations,
            Err(Failure::NoDevices) => return Value::Null,
            Err(failure) => return failure.to_string().into(),
        };
    for allocation in &mut allocations {
        devices.usage.add(allocation);
        for result in allocation["devices"]["results"].as_array_mut().unwrap() {
            if let Some(id) = result.get_mut("shareID") {
                *id = "random".into();
            }
        }
    }
    Value::Array(allocations)
}
