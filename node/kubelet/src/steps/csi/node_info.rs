//! Driver registration in the API: the CSINode, the Node's topology labels, and its annotation of node IDs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pluginapi::csi::{NodeGetInfoRequest, NodeGetInfoResponse};
use reconcile::{Error, call};
use serde_json::{Value, json};

use crate::host::plugin_socket;
use crate::state::csi_state;
use crate::state::csi_state::driver::{Driver, TIMEOUT};
use crate::state::shared::Shared;

/// A JSON object from driver names to the IDs by which they know the node.
const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";
const CSI_NODES: &str = "/apis/storage.k8s.io/v1/csinodes";
/// The limit of the CSINode API, in bytes.
const MAX_NODE_ID: usize = 256;
/// Every topology key becomes a label of the Node, and stays one.
const MAX_TOPOLOGY_KEYS: usize = 64;
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Announces a driver in the API, and then uses it.
pub(crate) async fn register(
    shared: &Shared,
    driver: &Arc<Driver>,
) -> Result<(), csi_state::Error> {
    let name = &driver.name;
    let mut client = driver.client().await?;
    let info = plugin_socket::call(TIMEOUT, client.node_get_info(NodeGetInfoRequest {})).await?;
    if !(1..=MAX_NODE_ID).contains(&info.node_id.len()) {
        return Err(csi_state::Error::Invalid(format!(
            "the node ID of CSI driver {name} must have 1 to {MAX_NODE_ID} bytes"
        )));
    }
    if topology(&info).count() > MAX_TOPOLOGY_KEYS {
        return Err(csi_state::Error::Invalid(format!(
            "CSI driver {name} has more than {MAX_TOPOLOGY_KEYS} topology keys"
        )));
    }
    let _guard = shared.csi.node_info.lock().await;
    let announced = announce(shared, name, Some(&info)).await;
    announced.map_err(|error| csi_state::Error::Register(name.clone(), error))?;
    let drivers = &shared.csi.drivers;
    drivers.send_modify(|all| all.push(driver.clone()));
    tracing::info!(driver = name, "registered CSI driver");
    Ok(())
}

/// Stops using a driver, and removes it from the API unless another instance of it is registered.
pub(crate) async fn deregister(shared: &Shared, driver: &Arc<Driver>) {
    let (drivers, name) = (&shared.csi.drivers, &driver.name);
    drivers.send_if_modified(|all| {
        all.retain(|other| !Arc::ptr_eq(other, driver));
        // No task waits for a driver to be deregistered.
        false
    });
    loop {
        let guard = shared.csi.node_info.lock().await;
        if drivers.borrow().iter().any(|other| other.name == *name) {
            return;
        }
        match announce(shared, name, None).await {
            Ok(()) => return,
            Err(error) => shared
                .failures
                .warn("deregister the CSI driver", name, error),
        }
        drop(guard);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Adds, updates or removes (`None`) a driver.
async fn announce(
    shared: &Shared,
    name: &str,
    info: Option<&NodeGetInfoResponse>,
) -> Result<(), Error> {
    let (client, node_name) = (&shared.client, &shared.config.node_name);
    let path = format!("/api/v1/nodes/{node_name}");
    let node = call::edit(client, &path, |node| update_node(node, name, info)).await?;
    let uid = node.unwrap_or_default()["metadata"]["uid"].clone();
    let owners = json!([{"apiVersion": "v1", "kind": "Node", "name": node_name, "uid": uid}]);
    let entry = info.map(|info| entry(name, info));
    let path = format!("{CSI_NODES}/{node_name}");
    // An entry cannot be changed, only removed and added again.
    let is_outdated = |known: &Value| known["name"] == name && Some(known) != entry.as_ref();
    call::edit(client, &path, |object| {
        let all = call::array(object, "/spec/drivers");
        let kept: Vec<Value> = all.iter().filter(|it| !is_outdated(it)).cloned().collect();
        let is_changed = kept.len() != all.len();
        object["spec"]["drivers"] = kept.into();
        Ok(is_changed)
    })
    .await?;
    let Some(entry) = &entry else {
        return Ok(());
    };
    let updated = call::edit(client, &path, |object| {
        let before = object.clone();
        let mut all = call::array(object, "/spec/drivers").to_vec();
        if !all.contains(entry) {
            all.push(entry.clone());
        }
        object["spec"]["drivers"] = all.into();
        object["metadata"]["ownerReferences"] = owners.clone();
        Ok(*object != before)
    })
    .await?;
    if updated.is_none() {
        let object = json!({
            "apiVersion": "storage.k8s.io/v1",
            "kind": "CSINode",
            "metadata": {"name": node_name, "ownerReferences": owners},
            "spec": {"drivers": [entry]},
        });
        call::create(client, CSI_NODES, &object).await?;
    }
    Ok(())
}

/// Returns whether the Node has changed. Labels outlive their driver, since PersistentVolumes select them.
fn update_node(
    node: &mut Value,
    name: &str,
    info: Option<&NodeGetInfoResponse>,
) -> Result<bool, Error> {
    let metadata = &mut node["metadata"];
    let before = metadata.clone();
    for (key, value) in info.into_iter().flat_map(topology) {
        let label = &mut metadata["labels"][key];
        if !label.is_null() && label != value {
            return Err(Error::Malformed(format!(
                "detected topology value collision: driver reported {key}={value:?} but the label is {label}"
            )));
        }
        *label = value.clone().into();
    }
    let ids = metadata["annotations"][NODE_IDS]
        .as_str()
        .unwrap_or_default();
    let mut ids: BTreeMap<String, String> = serde_json::from_str(ids).unwrap_or_default();
    ids.remove(name);
    ids.extend(info.map(|info| (name.to_owned(), info.node_id.clone())));
    if !ids.is_empty() {
        metadata["annotations"][NODE_IDS] = json!(ids).to_string().into();
    } else if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
        annotations.remove(NODE_IDS);
    }
    Ok(*metadata != before)
}

/// A driver's entry in the CSINode, as the API server returns it.
fn entry(name: &str, info: &NodeGetInfoResponse) -> Value {
    let keys: Vec<&String> = topology(info).map(|(key, _)| key).collect();
    let keys = (!keys.is_empty()).then_some(keys);
    let mut entry = json!({"name": name, "nodeID": info.node_id, "topologyKeys": keys});
    if info.max_volumes_per_node > 0 {
        entry["allocatable"]["count"] = info.max_volumes_per_node.min(i32::MAX.into()).into();
    }
    entry
}

fn topology(info: &NodeGetInfoResponse) -> impl Iterator<Item = (&String, &String)> {
    info.accessible_topology.iter().flat_map(|it| &it.segments)
}
