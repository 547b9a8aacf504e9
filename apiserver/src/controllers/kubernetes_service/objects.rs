//! The `kubernetes` Service, Endpoints, EndpointSlice and ServiceCIDR: their desired state, and the writes that
//! restore it. Each `ensure_…` returns whether it wrote.

use std::collections::BTreeSet;
use std::net::IpAddr;

use api::status::Reason;
use api::unstructured::{items, text};
use serde_json::{Value, json};

use crate::controllers::service_repair::ADDRESSES;
use crate::fault::Result;
use crate::object;
use crate::server::{Gvr, Server};
use crate::storage::keys;

const NAME: &str = "kubernetes";
const NAMESPACE: &str = "default";
const KEY: &str = "default/kubernetes";
const CIDRS: Gvr<'_> = Gvr::new("networking.k8s.io", "v1", "servicecidrs");
const SERVICES: Gvr<'_> = Gvr::new("", "v1", "services");
const ENDPOINTS: Gvr<'_> = Gvr::new("", "v1", "endpoints");
const SLICES: Gvr<'_> = Gvr::new("discovery.k8s.io", "v1", "endpointslices");

/// The cache folders and keys of the objects.
pub(super) const WATCHED: [(&str, &str); 4] = [
    ("servicecidrs", NAME),
    (keys::SERVICES, KEY),
    (keys::ENDPOINTS, KEY),
    ("endpointslices", KEY),
];

/// The objects during one pass. Updates are conditional on the version that was read.
pub(super) struct Objects<'a> {
    server: &'a Server,
    // These are read once, before the leases, so that an outdated pass cannot overwrite a newer version.
    service: Option<Value>,
    slice: Option<Value>,
    endpoints: Option<Value>,
}

impl<'a> Objects<'a> {
    pub(super) fn read(server: &'a Server) -> Self {
        let mut objects = Self {
            server,
            service: None,
            slice: None,
            endpoints: None,
        };
        objects.service = objects.get(SERVICES, KEY);
        objects.slice = objects.get(SLICES, KEY);
        objects.endpoints = objects.get(ENDPOINTS, KEY);
        objects
    }

    fn get(&self, resource: Gvr<'_>, key: &str) -> Option<Value> {
        let prefix = keys::resource_prefix(resource.group, resource.plural);
        self.server.cache.bucket(&prefix).get(key)?.tree().ok()
    }

    /// The addresses in the Endpoints.
    pub(super) fn addresses(&self) -> BTreeSet<IpAddr> {
        let endpoints = self.endpoints.as_ref().unwrap_or(&Value::Null);
        let addresses = items(&endpoints["subsets"][0]["addresses"]).iter();
        addresses
            .filter_map(|it| text(&it["ip"]).parse().ok())
            .collect()
    }

    /// The port in the Endpoints.
    pub(super) fn port(&self) -> Option<u16> {
        let port = self.endpoints.as_ref()?["subsets"][0]["ports"][0]["port"].as_u64()?;
        u16::try_from(port).ok()
    }

    /// The port that the Service forwards to.
    pub(super) fn target_port(&self) -> Option<u16> {
        let port = self.service.as_ref()?["spec"]["ports"][0]["targetPort"].as_u64()?;
        u16::try_from(port).ok()
    }

    /// Creates the default ServiceCIDR, or adds the secondary family to it.
    pub(super) async fn ensure_service_cidr(&self) -> Result<bool> {
        let cidrs = self.server.shared().ranges.cidrs.iter();
        let cidrs: Vec<String> = cidrs.map(ToString::to_string).collect();
        if let Some(mut found) = self.get(CIDRS, NAME) {
            if cidrs.len() != 2 || found["spec"]["cidrs"] != json!([cidrs[0]]) {
                return Ok(false);
            }
            found["spec"]["cidrs"] = json!(cidrs);
            return self.server.replace_own(CIDRS, found).await.map(|()| true);
        }
        let object = json!({"metadata": {"name": NAME}, "spec": {"cidrs": cidrs}});
        self.create(CIDRS, object).await
    }

    /// Restores what pods depend on. An administrator may expose the Service as a NodePort or LoadBalancer, as in
    /// Kubernetes. `is_stuck` says that earlier passes keep failing.
    pub(super) async fn ensure_service(&self, port: u16, is_stuck: bool) -> Result<bool> {
        let ports = json!([{"name": "https", "port": 443, "protocol": "TCP", "targetPort": port}]);
        let repair = |service: &mut Value| {
            set_label(service, "component", "apiserver");
            set_label(service, "provider", NAME);
            let node_port = service["spec"]["ports"][0].get("nodePort").cloned();
            service["spec"]["ports"] = ports.clone();
            if let Some(node_port) = node_port {
                service["spec"]["ports"][0]["nodePort"] = node_port;
            }
            if let Some(spec) = service["spec"].as_object_mut() {
                spec.remove("selector");
            }
        };
        let found = self.service.clone();
        let cidr = self.server.shared().ranges.cidrs.first();
        let ip = cidr.map(|cidr| cidr.at(0).to_string()).unwrap_or_default();
        if found.is_none() && is_stuck {
            self.release_leaked(&ip).await?;
        }
        let has_address =
            |service: &Value| !matches!(text(&service["spec"]["clusterIP"]), "" | "None");
        let found = self.delete_unless(SERVICES, found, has_address).await?;
        let new =
            json!({"spec": {"type": "ClusterIP", "clusterIP": ip, "sessionAffinity": "None"}});
        self.ensure(SERVICES, found, new, repair).await
    }

    /// Frees the Service's ClusterIP if a crash left it allocated; the periodic repair would take minutes.
    async fn release_leaked(&self, ip: &str) -> Result<()> {
        let address = self.get(ADDRESSES, ip).unwrap_or_default();
        let parent = &address["spec"]["parentRef"];
        if parent["namespace"] == NAMESPACE && parent["name"] == NAME {
            self.server.delete_examined(ADDRESSES, &address).await?;
        }
        Ok(())
    }

    /// Publishes the addresses in the Endpoints and the EndpointSlice; without any, leaves both alone.
    pub(super) async fn ensure_endpoints(&self, ips: &BTreeSet<IpAddr>, port: u16) -> Result<bool> {
        let Some(is_v4) = ips.first().map(IpAddr::is_ipv4) else {
            return Ok(false);
        };
        // Sorted as text, as Kubernetes does; it rewrites objects that differ from its own.
        let mut ips: Vec<IpAddr> = ips.iter().copied().collect();
        ips.sort_by_cached_key(ToString::to_string);
        let ports = json!([{"name": "https", "port": port, "protocol": "TCP"}]);
        let addresses: Vec<Value> = ips.iter().map(|ip| json!({"ip": ip})).collect();
        let repair = |endpoints: &mut Value| {
            set_label(endpoints, "endpointslice.kubernetes.io/skip-mirror", "true");
            endpoints["subsets"] = json!([{"addresses": addresses, "ports": ports}]);
        };
        let found = self.endpoints.clone();
        let endpoints = self.ensure(ENDPOINTS, found, json!({}), repair).await;

        let family = if is_v4 { "IPv4" } else { "IPv6" };
        let members = ips.iter().filter(|ip| ip.is_ipv4() == is_v4);
        let members: Vec<Value> = members
            .map(|ip| json!({"addresses": [ip], "conditions": {"ready": true}}))
            .collect();
        let repair = |slice: &mut Value| {
            set_label(slice, "kubernetes.io/service-name", NAME);
            slice["endpoints"] = json!(members);
            slice["ports"] = ports.clone();
        };
        let found = self.slice.clone();
        let is_of_family = |slice: &Value| slice["addressType"] == family;
        let found = self.delete_unless(SLICES, found, is_of_family).await?;
        let new = json!({"addressType": family});
        let slice = self.ensure(SLICES, found, new, repair).await;
        Ok(endpoints? | slice?)
    }

    /// Deletes an object that is wrong in an immutable field.
    async fn delete_unless(
        &self,
        resource: Gvr<'_>,
        found: Option<Value>,
        is_usable: impl Fn(&Value) -> bool,
    ) -> Result<Option<Value>> {
        let Some(unusable) = found.as_ref().filter(|it| !is_usable(it)) else {
            return Ok(found);
        };
        self.server.delete_examined(resource, unusable).await?;
        Ok(None)
    }

    /// Applies `repair` to the object that was found, or else to `new`, which it creates.
    async fn ensure(
        &self,
        resource: Gvr<'_>,
        found: Option<Value>,
        mut new: Value,
        repair: impl Fn(&mut Value),
    ) -> Result<bool> {
        let Some(found) = found else {
            new["metadata"] = json!({"name": NAME, "namespace": NAMESPACE});
            repair(&mut new);
            return self.create(resource, new).await;
        };
        let mut repaired = found.clone();
        repair(&mut repaired);
        if repaired == found {
            return Ok(false);
        }
        self.server
            .replace_own(resource, repaired)
            .await
            .map(|()| true)
    }

    async fn create(&self, resource: Gvr<'_>, object: Value) -> Result<bool> {
        match self.server.create_own(resource, object).await {
            // After AlreadyExists, the event of the other server's write starts the next pass.
            Err(status) if status.reason != Reason::AlreadyExists => Err(status),
            _ => Ok(true),
        }
    }
}

fn set_label(object: &mut Value, key: &str, value: &str) {
    let labels = object::metadata(object).entry("labels");
    labels.or_insert_with(|| json!({}))[key] = json!(value);
}
