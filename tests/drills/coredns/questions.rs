//! Random Services with their endpoints, and questions about them, most of them nearly right.

use std::collections::BTreeSet;
use std::fmt;

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

/// The name that resolves once a server has seen all objects: the last slice of the last Service gives it its address.
pub(super) const LAST: &str = "last.default.svc.cluster.local";

const SERVICES: usize = 60;
const NAMESPACES: [&str; 2] = ["default", "kube-public"];
const PORTS: [(&str, &str, u16); 4] = [
    ("http", "TCP", 80),
    ("dns", "UDP", 53),
    ("dns-tcp", "TCP", 53),
    ("diameter", "SCTP", 3868),
];
const HOSTS: [&str; 3] = ["db-0", "db-1", "db-2"];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Question {
    /// The form of the name, for reports.
    pub(super) shape: &'static str,
    pub(super) name: String,
    pub(super) kind: &'static str,
    /// Whether it concerns an ExternalName Service.
    pub(super) is_of_alias: bool,
}

impl fmt::Display for Question {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} -t {}", self.name, self.kind)
    }
}

#[derive(Default)]
pub(super) struct World {
    objects: Vec<Value>,
    /// Each Service as `NAME.NAMESPACE`, with its own addresses and those of its endpoints.
    services: Vec<(String, Vec<String>)>,
    aliases: BTreeSet<String>,
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).unwrap()
}

fn service(name: &str, namespace: &str, spec: &Value) -> Value {
    let metadata = json!({"name": name, "namespace": namespace});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
}

fn slice(service: &Value, number: usize, family: &str, endpoints: &[Value]) -> Value {
    let (name, namespace) = (
        &service["metadata"]["name"],
        &service["metadata"]["namespace"],
    );
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": format!("{}-{number}", name.as_str().unwrap()), "namespace": namespace,
                     "labels": {"kubernetes.io/service-name": name}},
        "addressType": family, "ports": service["spec"]["ports"], "endpoints": endpoints,
    })
}

impl World {
    pub(super) fn generate(rng: &mut StdRng) -> Self {
        let mut world = Self::default();
        (0..SERVICES).for_each(|number| world.add_service(rng, number));
        let spec = json!({"clusterIP": "None", "ports": [{"port": 1}]});
        let last = service("last", "default", &spec);
        let slice = slice(&last, 0, "IPv4", &[json!({"addresses": ["10.9.9.9"]})]);
        world.objects.extend([last, slice]);
        world
    }

    fn add_service(&mut self, rng: &mut StdRng, number: usize) {
        let (name, namespace) = (format!("s{number}"), NAMESPACES[number % 2]);
        let count = rng.random_range(1..=3);
        let ports = PORTS.choose_multiple(rng, count);
        let ports = ports.map(|it| json!({"name": it.0, "protocol": it.1, "port": it.2}));
        let mut spec = json!({"ports": Vec::from_iter(ports)});
        if count == 1 && rng.random_bool(0.4) {
            spec["ports"][0]["name"] = "".into();
        }
        let mut addresses = vec![format!("10.96.1.{number}")];
        match rng.random_range(0..10) {
            0 if number > 0 => {
                let target = &self.services.choose(rng).unwrap().0;
                self.aliases.insert(format!("{name}.{namespace}"));
                spec["type"] = "ExternalName".into();
                spec["externalName"] = format!("{target}.svc.cluster.local").into();
            }
            0..=4 => spec["clusterIP"] = "None".into(),
            _ => spec["clusterIP"] = addresses[0].as_str().into(),
        }
        let service = service(&name, namespace, &spec);
        self.objects.push(service.clone());
        for slice_number in 0..rng.random_range(0..4) {
            let family = pick(rng, &["IPv4", "IPv4", "IPv6"]);
            let mut endpoints = Vec::new();
            for _ in 0..rng.random_range(0..4) {
                // Few addresses, so that Services and slices share some.
                let host = rng.random_range(1..150);
                let address = match family {
                    "IPv4" => format!("10.9.0.{host}"),
                    _ => format!("fd00:9::{host}"),
                };
                let mut endpoint = json!({"addresses": [address]});
                endpoint["conditions"] =
                    json!({"ready": pick(rng, &[Some(true), Some(true), Some(false), None])});
                if rng.random_bool(0.4) {
                    endpoint["hostname"] = pick(rng, &HOSTS).into();
                }
                endpoints.push(endpoint);
                addresses.push(address);
            }
            let slice = slice(&service, slice_number, family, &endpoints);
            self.objects.push(slice);
        }
        self.services
            .push((format!("{name}.{namespace}"), addresses));
    }

    pub(super) fn manifest(&self) -> String {
        json!({"apiVersion": "v1", "kind": "List", "items": self.objects}).to_string()
    }

    /// No two are the same.
    pub(super) fn questions(&self, rng: &mut StdRng, count: usize) -> Vec<Question> {
        let mut questions = BTreeSet::new();
        while questions.len() < count {
            questions.insert(self.question(rng));
        }
        questions.into_iter().collect()
    }

    fn question(&self, rng: &mut StdRng) -> Question {
        let (service, addresses) = self.services.choose(rng).unwrap();
        let address = addresses.choose(rng).unwrap();
        let dashed = address.replace(['.', ':'], "-");
        let namespace = pick(rng, &["default", "kube-public", "missing"]);
        let (port, protocol, _) = pick(rng, &PORTS);
        let protocol = pick(rng, &[protocol, protocol, "tcp"]).to_lowercase();
        let (shape, name) = match rng.random_range(0..12) {
            0 | 1 => ("service", format!("{service}.svc")),
            2 => ("host", format!("{}.{service}.svc", pick(rng, &HOSTS))),
            3 | 4 => ("endpoint", format!("{dashed}.{service}.svc")),
            5 | 6 => ("port", format!("_{port}._{protocol}.{service}.svc")),
            7 => ("protocol", format!("_{protocol}.{service}.svc")),
            8 => ("pod", format!("{dashed}.{namespace}.pod")),
            9 => (
                "namespace",
                format!("{namespace}.{}", pick(rng, &["svc", "pod"])),
            ),
            10 => {
                let names = [
                    "svc",
                    "pod",
                    "dns-version",
                    "x",
                    "x.default.svc",
                    "a.b.c.d.e.svc",
                ];
                ("other", pick(rng, &names).to_owned())
            }
            _ => {
                let name = format!("-x {address}");
                return Question {
                    shape: "reverse",
                    name,
                    kind: "PTR",
                    is_of_alias: false,
                };
            }
        };
        let mut name = format!("{name}.cluster.local.");
        if rng.random_bool(0.3) {
            name.make_ascii_uppercase();
        }
        let kind = pick(
            rng,
            &[
                "A", "A", "AAAA", "SRV", "SRV", "TXT", "CNAME", "MX", "HTTPS",
            ],
        );
        let is_of_alias = self.aliases.contains(service) && name.to_lowercase().contains(service);
        Question {
            shape,
            name,
            kind,
            is_of_alias,
        }
    }
}
