//! A proxy with its objects and backends, all on loopback.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use tempfile::TempDir;

use super::*;
use crate::backend::{Backends, ServiceInfo};
use crate::fixtures::{key, object};
use crate::objects::data::{ConfigMapData, SecretData};
use crate::objects::ingress;
use crate::objects::ingress_class::IngressClass;
use crate::update::{Decoder, Encoder};

pub(super) struct World {
    pub(super) objects: Objects,
    pub(super) proxy: Proxy,
    /// Where the table's ports 80 and 443 are.
    pub(super) ports: [SocketAddr; 2],
    pub(super) endpoints: BTreeMap<&'static str, SocketAddr>,
    pub(super) directory: TempDir,
    /// The reasons and messages of the current table's problems, and the patch for the IngressClass.
    pub(super) problems: String,
    updates: (Backends, Encoder, Decoder),
    _sockets: (tokio::net::TcpSocket, TcpListener),
}

impl World {
    /// Has the Secrets of [`secrets`], and these Services: `web`, `other` and `auth`; `secure` and `deep` with TLS;
    /// `pair` with the first two's endpoints; `down`, `silent` and `empty`. The namespace `guest` has some too.
    pub(super) async fn with(lines: &[&str]) -> Self {
        let (directory, mut objects) = (TempDir::new().unwrap(), Objects::default());
        for (name, data) in secrets::all() {
            let data: Vec<_> = data.iter().map(|it| (it.0, it.1.as_str())).collect();
            objects.secret_data(name, &data);
            objects.secret_data(&format!("guest/{name}"), &data);
            for (field, text) in data {
                std::fs::write(directory.path().join(format!("{name}-{field}")), text).unwrap();
            }
        }
        let (down, silent) = (tokio::net::TcpSocket::new_v4().unwrap(), listen().await);
        down.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let mut endpoints =
            BTreeMap::from([("down", down.local_addr().unwrap()), ("silent", silent.1)]);
        for (name, secret) in [
            ("web", None),
            ("other", None),
            ("auth", None),
            ("secure", Some("site")),
            ("deep", Some("deep")),
        ] {
            let certificate =
                secret.and_then(|it| objects.snapshot.secrets[&key(it)].certificate.clone()?.ok());
            endpoints.insert(name, endpoint::start(name, certificate).await);
        }
        for (name, address) in &endpoints {
            objects.service(name, "", &[*address]);
            objects.service(&format!("guest/{name}"), "", &[*address]);
        }
        objects.service("pair", "", &[endpoints["web"], endpoints["other"]]);
        objects.service("empty", "", &[]);
        let log = std::fs::File::create(directory.path().join("access.log")).unwrap();
        let mut proxy = Proxy::new(1, Box::new(log));
        let ports =
            [(80, listen().await), (443, listen().await)].map(|(port, (listener, address))| {
                proxy.serve(port, listener).unwrap();
                address
            });
        let mut world = Self {
            objects,
            proxy,
            ports,
            endpoints,
            directory,
            problems: String::new(),
            updates: Default::default(),
            _sockets: (down, silent.0),
        };
        lines.iter().for_each(|it| world.apply(it));
        world
    }

    pub(super) async fn send(&self, request: &str) -> String {
        client::send(self, self.ports, request).await
    }

    pub(super) fn secret(&self, name: &str) -> &SecretData {
        &self.objects.snapshot.secrets[&key(name)]
    }

    /// Adds the object of a script's line, and updates the proxy.
    pub(super) fn apply(&mut self, line: &str) {
        let mut fields = line.split(" | ");
        let words: Vec<&str> = fields.next().unwrap().split(' ').collect();
        let data: BTreeMap<&str, &str> = fields.map(|it| it.split_once(": ").unwrap()).collect();
        let (snapshot, spec) = (&mut self.objects.snapshot, || data["spec"].parse().unwrap());
        match words[..] {
            ["ingress", url, service, ref more @ ..] => self.add_ingress(url, service, more, &data),
            ["delete", name] => _ = snapshot.ingresses.remove(&key(name)).unwrap(),
            ["settings"] => {
                let mut all = BTreeMap::from([("sharedAddress", "*")]);
                all.extend(&data);
                self.objects.settings(&json!(all));
            }
            ["pod", name, address] => {
                let addresses = Arc::new(vec![address.parse().unwrap()]);
                self.objects.pods.push((key(name), addresses));
            }
            ["class"] => {
                snapshot.own_class = Some(Arc::new(IngressClass::of(parse(
                    json!({"metadata": {"annotations": data}}),
                ))))
            }
            ["restart", "server"] => snapshot.host_owners = Arc::default(),
            ["configmap", name] => {
                _ = snapshot.config_maps.insert(
                    key(name),
                    Arc::new(ConfigMapData::of(parse(json!({"data": data})))),
                )
            }
            ["secret", name] => self
                .objects
                .secret_data(name, &Vec::from_iter(data.clone())),
            ["service", name] => {
                _ = snapshot
                    .services
                    .insert(key(name), Arc::new(ServiceInfo::of(object(spec()))))
            }
            ["policy", name] => {
                _ = snapshot
                    .tls_policies
                    .insert(key(name), Arc::new(crate::objects::parse(object(spec()))))
            }
            ["route", host, path, service] => {
                let mut listener = listener(80, "");
                listener["allowedRoutes"] = json!({"namespaces": {"from": "All"}});
                self.objects.gateway(json!([listener]));
                let service = key(service);
                let mut rule = rule(path, &service.name);
                for (field, json) in &data {
                    rule[*field] = json.parse().unwrap();
                }
                let name = format!("{}/{host}", service.namespace);
                let hosts = Some(host).filter(|it| *it != "-");
                self.objects.route(&name, hosts.as_slice(), json!([rule]));
            }
            ["tlsroute", host, service] => self.objects.tls_route(host, service),
            ["grant", name] => {
                let grant = crate::objects::parse(object(spec()));
                snapshot.grants.insert(key(name), Arc::new(grant));
            }
            _ => panic!("unknown line {line}"),
        }
        self.update();
    }

    /// They are named `i0`, `i1` and so on. Those of the namespace `guest` count as the older ones. With the Service
    /// `-`, the host has no paths.
    fn add_ingress(
        &mut self,
        url: &str,
        service: &str,
        more: &[&str],
        annotations: &BTreeMap<&str, &str>,
    ) {
        let ((host, path), service) = (url.split_at(url.find('/').unwrap()), key(service));
        let prefix = |name: &str| {
            if name.contains('/') {
                ""
            } else {
                nginxcompat::PREFIX
            }
        };
        let annotations: BTreeMap<_, _> = annotations
            .iter()
            .map(|(name, value)| ([prefix(name), name].concat(), value.replace("\\n", "\n")))
            .collect();
        let tls = more
            .iter()
            .find_map(|it| it.strip_prefix("tls="))
            .map(|it| json!([{"hosts": [host], "secretName": it}]));
        let path_type = more
            .iter()
            .find(|it| !it.contains('='))
            .unwrap_or(&"Prefix");
        let backend = json!({"service": {"name": service.name, "port": {"number": 80}}});
        let paths = json!({"paths": [{"path": path, "pathType": path_type, "backend": backend}]});
        let http = (service.name != "-").then_some(paths);
        let ingresses = &mut self.objects.snapshot.ingresses;
        let name = format!("i{}", ingresses.len());
        let ingress = ingress::parse(parse(json!({
            "metadata": {"namespace": service.namespace, "name": name, "annotations": annotations},
            "spec": {"tls": tls, "rules": [{"host": host, "http": http}]},
        })));
        ingresses.insert(
            key(&format!("{}/{name}", service.namespace)),
            Arc::new(ingress),
        );
    }

    fn update(&mut self) {
        self.objects.find_foreign_endpoints();
        let (backends, encoder, decoder) = &mut self.updates;
        let (table, outcome) = self.objects.build_with(backends);
        let update = serde_json::to_vec(&encoder.encode(&Arc::new(table), false)).unwrap();
        self.proxy.set_table(
            decoder
                .decode(serde_json::from_slice(&update).unwrap())
                .unwrap()
                .unwrap(),
        );
        let problems = (outcome.ingresses.iter().flat_map(|it| &it.problems))
            .chain(outcome.warnings.iter().map(|it| &it.1))
            .chain(
                outcome
                    .routes
                    .iter()
                    .flat_map(|it| it.parents[0].1.iter().chain(&it.unresolved)),
            )
            .chain(
                outcome
                    .tls_policies
                    .iter()
                    .flat_map(|it| it.rejected.iter().chain(&it.unresolved)),
            );
        let patch = crate::status::hosts::patch(&outcome).map(|it| it.to_string());
        self.problems = problems
            .map(|it| format!("{}: {}\n", it.reason, it.message))
            .chain(patch)
            .collect();
        self.objects.snapshot.host_owners = Arc::new(outcome.hosts.owners);
    }
}

fn parse<K: DeserializeOwned>(object: Value) -> K {
    serde_json::from_value(object).unwrap()
}
