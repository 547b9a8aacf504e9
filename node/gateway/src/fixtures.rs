//! API objects for tests, by default in the namespace `ns`.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use rcgen::{CertifiedKey, KeyPair};
use reconcile::informer::Key;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::backend::{Backends, ServiceInfo, Slice, foreign_endpoints};
use crate::build::{Outcome, build};
use crate::objects::data::{SecretData, TLS_TYPE};
use crate::objects::{self, ingress, route};
use crate::settings::Settings;
use crate::source::Snapshot;
use crate::table::Table;
use crate::update::{Decoder, Encoder};

pub(crate) struct Objects {
    pub(crate) snapshot: Snapshot,
    slices: Vec<(Key, Arc<Slice>)>,
    pub(crate) pods: Vec<(Key, Arc<Vec<IpAddr>>)>,
}

/// From `name` or `namespace/name`.
pub(crate) fn key(name: &str) -> Key {
    let (namespace, name) = name.split_once('/').unwrap_or(("ns", name));
    Key {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

pub(crate) fn object<K: DeserializeOwned>(spec: Value) -> K {
    serde_json::from_value(json!({"metadata": {"namespace": "ns"}, "spec": spec})).unwrap()
}

pub(crate) fn listener(port: u16, hostname: &str) -> Value {
    json!({"name": format!("{hostname}:{port}"), "port": port, "protocol": "HTTP", "hostname": hostname})
}

pub(crate) fn backend(service: &str) -> Value {
    json!({"group": "", "kind": "Service", "name": service, "port": 80})
}

pub(crate) fn rule(prefix: &str, service: &str) -> Value {
    json!({"matches": [{"path": {"type": "PathPrefix", "value": prefix}}], "backendRefs": [backend(service)]})
}

pub(crate) fn certificate(name: &str) -> CertifiedKey<KeyPair> {
    rcgen::generate_simple_self_signed([name.to_owned()]).unwrap()
}

impl Default for Objects {
    /// Most tests have Gateways and Ingresses side by side.
    fn default() -> Self {
        let mut objects = Self {
            snapshot: Snapshot::default(),
            slices: Vec::new(),
            pods: Vec::new(),
        };
        objects.settings(&json!({"sharedAddress": "*"}));
        objects
    }
}

impl Objects {
    pub(crate) fn gateway(&mut self, listeners: Value) {
        let gateway = objects::parse(object(json!({"listeners": listeners})));
        self.snapshot
            .gateways
            .insert(key("gateway"), Arc::new(gateway));
    }

    pub(crate) fn route(&mut self, name: &str, hostnames: &[&str], rules: Value) {
        let parent =
            json!({"group": crate::GROUP, "kind": "Gateway", "namespace": "ns", "name": "gateway"});
        let spec = json!({"parentRefs": [parent], "hostnames": hostnames, "rules": rules});
        let route = json!({"metadata": {"namespace": key(name).namespace}, "spec": spec});
        let route = route::parse_http(serde_json::from_value(route).unwrap());
        self.snapshot.routes.push((key(name), Arc::new(route)));
    }

    /// With a Gateway that passes port 443 through.
    pub(crate) fn tls_route(&mut self, host: &str, service: &str) {
        let listener = json!({"port": 443, "protocol": "TLS", "tls": {"mode": "Passthrough"}});
        let gateway = objects::parse(object(json!({"listeners": [listener]})));
        self.snapshot.gateways.insert(key("tls"), Arc::new(gateway));
        let mut backend = backend(&key(service).name);
        backend["namespace"] = key(service).namespace.into();
        let parent = json!({"group": crate::GROUP, "kind": "Gateway", "name": "tls"});
        let spec = json!({"parentRefs": [parent], "hostnames": [host], "rules": [{"backendRefs": [backend]}]});
        self.snapshot
            .routes
            .push((key(host), Arc::new(route::parse_tls(object(spec)))));
    }

    pub(crate) fn ingress(&mut self, spec: Value) {
        self.snapshot
            .ingresses
            .insert(key("ingress"), Arc::new(ingress::parse(object(spec))));
    }

    /// An Ingress with one rule. `url` is a host and a path; it has the certificate `tls` if `has_tls`.
    pub(crate) fn annotated_ingress(
        &mut self,
        (url, path_type): (&str, &str),
        service: &str,
        annotations: &Value,
        has_tls: bool,
    ) {
        let (host, path) = url.split_at(url.find('/').unwrap());
        let backend = json!({"service": {"name": service, "port": {"number": 80}}});
        let paths = json!([{"path": path, "pathType": path_type, "backend": backend}]);
        let name = format!("{:02}", self.snapshot.ingresses.len());
        let tls = has_tls.then(|| json!([{"secretName": "tls"}]));
        let ingress = json!({
            "metadata": {"namespace": "ns", "name": name, "annotations": annotations},
            "spec": {"tls": tls, "rules": [{"host": host, "http": {"paths": paths}}]},
        });
        let ingress = ingress::parse(serde_json::from_value(ingress).unwrap());
        self.snapshot
            .ingresses
            .insert(key(&name), Arc::new(ingress));
    }

    /// In the namespace `other`.
    pub(crate) fn grant(&mut self, spec: Value) {
        let key = Key {
            namespace: "other".to_owned(),
            ..key("grant")
        };
        self.snapshot
            .grants
            .insert(key, Arc::new(objects::parse(object(spec))));
    }

    pub(crate) fn service(&mut self, name: &str, app_protocol: &str, endpoints: &[SocketAddr]) {
        let ports = ServiceInfo::of(object(
            json!({"ports": [{"port": 80, "appProtocol": app_protocol}]}),
        ));
        self.snapshot.services.insert(key(name), Arc::new(ports));
        for endpoint in endpoints {
            let slice = json!({
                "metadata": {"labels": {"kubernetes.io/service-name": key(name).name}}, "addressType": "IPv4",
                "ports": [{"port": endpoint.port()}], "endpoints": [{"addresses": [endpoint.ip()]}],
            });
            self.slices.push((
                key(name),
                Arc::new(Slice::of(serde_json::from_value(slice).unwrap())),
            ));
        }
    }

    pub(crate) fn secret(&mut self, name: &str, pair: &CertifiedKey<KeyPair>) {
        self.secret_data(
            name,
            &[
                ("tls.crt", &pair.cert.pem()),
                ("tls.key", &pair.signing_key.serialize_pem()),
            ],
        );
    }

    pub(crate) fn secret_data(&mut self, name: &str, data: &[(&str, &str)]) {
        let data = data
            .iter()
            .map(|&(field, text)| (field.to_owned(), ByteString(text.into())));
        let secret = Secret {
            data: Some(data.collect()),
            type_: Some(TLS_TYPE.to_owned()),
            ..Secret::default()
        };
        self.snapshot
            .secrets
            .insert(key(name), Arc::new(SecretData::of(secret)));
    }

    pub(crate) fn settings(&mut self, data: &Value) {
        let map = serde_json::from_value(json!({"data": data})).unwrap();
        self.snapshot.settings = Arc::new(Settings::of(map));
    }

    pub(crate) fn find_foreign_endpoints(&mut self) {
        let snapshot = &mut self.snapshot;
        let services = Vec::from_iter(snapshot.services.clone());
        let permissions = &snapshot.settings.permissions;
        snapshot.foreign_endpoints =
            foreign_endpoints(&self.slices, &self.pods, &services, permissions);
    }

    /// The table is the one that a daemon would have.
    pub(crate) fn build(&self) -> (Table, Outcome) {
        let (table, outcome) = self.build_with(&mut Backends::default());
        let update = serde_json::to_vec(&Encoder::default().encode(&Arc::new(table), true));
        let table = Decoder::default().decode(serde_json::from_slice(&update.unwrap()).unwrap());
        (table.unwrap().unwrap(), outcome)
    }

    pub(crate) fn build_with(&self, backends: &mut Backends) -> (Table, Outcome) {
        let built = build(&self.snapshot, backends);
        backends.refresh(&self.slices, &self.snapshot.foreign_endpoints);
        built
    }
}
