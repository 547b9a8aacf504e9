//! Keeps a Service with EndpointSlices for each entry point. It gives pods a stable name, and with a pool it is the
//! entry point's claim to floating addresses.
//!
//! Every change names the UID or the version of an object that was found to be the gateway's.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{DeleteParams, ObjectMeta, Patch, PostParams, Preconditions};
use kube::{Api, ResourceExt as _};
use nginxcompat::permissions::PORT_OWNERS;
use reconcile::informer::Key;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{Server, Writer, is_applied, patch_params};
use crate::addressing::EntryName;
use crate::build::{EntryOutcome, Outcome};
use crate::objects::entry_service::{
    self, ENTRY_POINT, EntryService, LABEL, NAMESPACE, WANTED_ADDRESSES,
};

pub(super) const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
pub(super) const MANAGER: &str = "gateway.pintle.io";
/// The owners of so many fit into the Service's annotations.
const MAX_RECORDED_PORTS: usize = 100;

/// What the endpoints of one EndpointSlice have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    family: &'static str,
    ports: Vec<u16>,
}

impl Writer<'_> {
    pub(super) async fn write_services(&mut self, outcome: &Outcome) {
        let api = Api::<Service>::namespaced(self.client.clone(), NAMESPACE);
        // Those that name addresses go first, or another could be given one of these.
        let mut entry_points: Vec<_> = outcome.entry_points.iter().collect();
        entry_points.sort_by_key(|(_, it)| it.wanted.is_empty());
        for (entry, wanted) in entry_points {
            let name = entry_service::name(entry);
            let new = service(entry, wanted, outcome);
            let written = match outcome.services.get(entry) {
                // An idle entry point keeps its Service, and with it its addresses.
                Some(_) if wanted.ports.is_empty() && outcome.has_pool => continue,
                None if wanted.ports.is_empty() => continue,
                Some(found) => update(&api, &found.object, new).await,
                None => self.create_service(&api, typed(new), wanted).await,
            };
            self.track("write the gateway's Service", name, written);
        }
        for (entry, found) in &outcome.services {
            if outcome.is_complete && !outcome.entry_points.contains_key(entry) {
                let name = found.object.name_any();
                let deleted = api.delete(&name, &only(&found.object.metadata)).await;
                self.track("delete the gateway's Service", name, deleted.map(drop));
            }
        }
    }

    pub(super) async fn write_slices(
        &mut self,
        outcome: &Outcome,
        servers: &[Server],
        existing: Vec<(Key, Arc<EndpointSlice>)>,
    ) {
        let api = Api::<EndpointSlice>::namespaced(self.client.clone(), NAMESPACE);
        let mut wanted = BTreeMap::new();
        for (entry, service) in &outcome.services {
            if let Some(own) = outcome.entry_points.get(entry) {
                wanted.extend(slices(service, endpoints(entry, own, servers)));
            }
        }
        for (key, found) in existing {
            let written = match wanted.remove(&key.name) {
                Some(new) => update(&api, &*found, new).await,
                None => api
                    .delete(&key.name, &only(&found.metadata))
                    .await
                    .map(drop),
            };
            self.track("write the gateway's EndpointSlice", key.name, written);
        }
        for (name, new) in wanted {
            match api.create(&PostParams::default(), &typed(new)).await {
                // The informer has yet to show it.
                Err(kube::Error::Api(status)) if status.is_already_exists() => {}
                created => self.track("write the gateway's EndpointSlice", name, created.map(drop)),
            }
        }
    }

    async fn create_service(
        &mut self,
        api: &Api<Service>,
        new: Service,
        wanted: &EntryOutcome,
    ) -> kube::Result<()> {
        let name = new.name_any();
        let Some(found) = api.get_opt(&name).await? else {
            return api.create(&PostParams::default(), &new).await.map(drop);
        };
        if EntryService::of(found).is_none() {
            for user in &wanted.users {
                let message = format!(
                    "This gets no Service and no floating address until the foreign Service {NAMESPACE}/{name} is deleted"
                );
                self.warnings.add(user, "ServiceNameTaken", message);
            }
        }
        Ok(())
    }
}

/// The fields of a Service that the gateway decides, as a merge patch.
fn service(entry: &EntryName, wanted: &EntryOutcome, outcome: &Outcome) -> Value {
    let has_pool = outcome.has_pool;
    let owners: BTreeMap<_, _> = outcome
        .port_owners
        .iter()
        .take(MAX_RECORDED_PORTS)
        .collect();
    let owners = (*entry == EntryName::Shared && !has_pool).then(|| json!(owners).to_string());
    let addresses = (has_pool && !wanted.wanted.is_empty()).then(|| wanted.wanted.join(","));
    let mut service = json!({
        "metadata": {
            "name": entry_service::name(entry),
            "labels": {LABEL: "true"},
            "annotations": {ENTRY_POINT: entry.to_string(), WANTED_ADDRESSES: addresses, PORT_OWNERS: owners},
        },
        "spec": {
            "type": if has_pool { "LoadBalancer" } else { "ClusterIP" },
            // A node port would publish it on the nodes' addresses.
            "allocateLoadBalancerNodePorts": has_pool.then_some(false),
            "ipFamilyPolicy": "PreferDualStack",
        },
    });
    if !wanted.ports.is_empty() {
        let ports = wanted.ports.iter().map(|number| {
            let mut port = port(*number);
            port["targetPort"] = (*number).into();
            port
        });
        service["spec"]["ports"] = ports.collect();
    }
    service
}

/// The servers for the shared entry point, and its floating addresses for any other.
fn endpoints(
    entry: &EntryName,
    own: &EntryOutcome,
    servers: &[Server],
) -> BTreeMap<Group, Vec<Value>> {
    let mut groups = BTreeMap::<Group, Vec<Value>>::new();
    let mut add = |address: &IpAddr, ports: Vec<u16>, node: Option<&str>| {
        let family = if address.is_ipv6() { "IPv6" } else { "IPv4" };
        let mut endpoint = json!({"addresses": [address], "conditions": {"ready": true}});
        if let Some(node) = node {
            endpoint["nodeName"] = node.into();
        }
        groups
            .entry(Group { family, ports })
            .or_default()
            .push(endpoint);
    };
    // A port that the gateway has not opened may be another program's.
    let open_on = |servers: &[Server]| {
        let ports = own.ports.iter().copied();
        ports
            .filter(|port| servers.iter().any(|it| it.has_open(*port)))
            .collect()
    };
    if *entry == EntryName::Shared {
        for server in servers {
            for address in &server.internal_addresses {
                add(
                    address,
                    open_on(std::slice::from_ref(server)),
                    Some(&server.name),
                );
            }
        }
    } else {
        for address in &own.addresses {
            add(address, open_on(servers), None);
        }
    }
    groups.retain(|group, _| !group.ports.is_empty());
    groups
}

/// The EndpointSlices of a Service, by name.
fn slices(service: &EntryService, groups: BTreeMap<Group, Vec<Value>>) -> BTreeMap<String, Value> {
    let owner = service.object.name_any();
    let mut slices = BTreeMap::new();
    for (index, (group, endpoints)) in groups.into_iter().enumerate() {
        let name = format!("{owner}.{}-{index}", group.family.to_lowercase());
        let slice = json!({
            "metadata": {
                "name": name,
                "labels": {"kubernetes.io/service-name": owner, MANAGED_BY: MANAGER},
                "ownerReferences": [{"apiVersion": "v1", "kind": "Service", "name": owner, "uid": service.object.uid()}],
            },
            "addressType": group.family,
            "ports": group.ports.into_iter().map(port).collect::<Value>(),
            "endpoints": endpoints,
        });
        slices.insert(name, slice);
    }
    slices
}

fn port(number: u16) -> Value {
    let name = match number {
        80 => "http".to_owned(),
        443 => "https".to_owned(),
        _ => format!("port-{number}"),
    };
    json!({"name": name, "port": number, "protocol": "TCP"})
}

async fn update<K>(api: &Api<K>, found: &K, mut patch: Value) -> kube::Result<()>
where
    K: kube::Resource + Clone + serde::Serialize + DeserializeOwned + std::fmt::Debug,
{
    if is_applied(&json!(found), &patch) {
        return Ok(());
    }
    patch["metadata"]["resourceVersion"] = found.resource_version().into();
    let patched = api
        .patch(&found.name_any(), &patch_params(), &Patch::Merge(patch))
        .await;
    patched.map(drop)
}

/// The object that a merge patch makes of nothing.
fn typed<K: DeserializeOwned>(mut patch: Value) -> K {
    if let Some(annotations) = patch["metadata"]["annotations"].as_object_mut() {
        annotations.retain(|_, value| !value.is_null());
    }
    serde_json::from_value(patch).expect("the patch has the fields of its kind")
}

/// Deletes this very object, unless it has changed.
fn only(object: &ObjectMeta) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions {
        uid: object.uid.clone(),
        resource_version: object.resource_version.clone(),
    })
}
