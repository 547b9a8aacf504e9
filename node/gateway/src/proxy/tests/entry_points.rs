//! Gateways and IngressClasses with addresses of their own. The node is 127.0.0.1, inside the pool's range.

use nginxcompat::permissions::PORT_OWNERS;
use serde_json::Value;

use super::*;
use crate::addressing::EntryName;
use crate::fixtures::{key, object};
use crate::objects::entry_service::{self, ENTRY_POINT, EntryService, LABEL};
use crate::objects::ingress_class::IngressClass;
use crate::objects::{self, route};
use crate::update::{Decoder, Encoder};

const NODE: &str = "127.0.0.1";
const FIRST: &str = "127.0.0.2";
const SECOND: &str = "127.0.0.3";
const INNER: &str = "Gateway/ns/inner";
const OUTER: &str = "Gateway/ns/outer";
/// Two Gateways and two classes. Each serves the host of its own name.
const HOSTS: [&str; 4] = ["inner", "outer", "private", "pintle"];

struct Cluster {
    objects: Objects,
    proxy: Proxy,
    port: u16,
}

impl Cluster {
    async fn with_pool() -> Self {
        let socket = TcpListener::bind("0.0.0.0:0").await.unwrap();
        let mut cluster = Self {
            objects: Objects::default(),
            proxy: Proxy::new(1, Box::new(io::sink())),
            port: socket.local_addr().unwrap().port(),
        };
        cluster.proxy.serve(80, socket).unwrap();
        cluster.objects.service("web", "", &[echo_server().await]);
        for name in ["inner", "outer"] {
            cluster.gateway(name, &json!([]));
            let parent = json!({"group": crate::GROUP, "kind": "Gateway", "name": name});
            let spec =
                json!({"parentRefs": [parent], "hostnames": [name], "rules": [rule("/", "web")]});
            let routes = &mut cluster.objects.snapshot.routes;
            routes.push((key(name), Arc::new(route::parse_http(object(spec)))));
        }
        let snapshot = &mut cluster.objects.snapshot;
        snapshot.pool = Some(vec![NODE.parse().unwrap()..=SECOND.parse().unwrap()]);
        snapshot.node_addresses.insert(NODE.parse().unwrap());
        for name in ["private", "pintle"] {
            let class = serde_json::from_value(json!({"metadata": {"name": name}})).unwrap();
            let classes = &mut cluster.objects.snapshot.ingress_classes;
            classes.insert(name.to_owned(), Arc::new(IngressClass::of(class)));
            cluster.ingress(name, &json!({"kubernetes.io/ingress.class": name}));
        }
        cluster
    }

    fn gateway(&mut self, name: &str, addresses: &Value) {
        let spec = json!({"listeners": [listener(80, "")], "addresses": addresses});
        let gateways = &mut self.objects.snapshot.gateways;
        gateways.insert(key(name), Arc::new(objects::parse(object(spec))));
    }

    fn ingress(&mut self, host: &str, annotations: &Value) {
        self.objects
            .annotated_ingress((&format!("{host}/"), "Prefix"), "web", annotations, false);
    }

    /// Writes the status of an entry point's Service.
    fn assign(&mut self, entry: &str, addresses: &[&str]) {
        let name = entry_service::name(&EntryName::parse(entry).unwrap());
        let service = service(&name, entry, addresses).unwrap();
        self.objects
            .snapshot
            .entry_services
            .insert(service.entry.clone(), service);
    }

    fn record_owners(&mut self, owners: &Value) {
        self.assign("shared", &[]);
        let services = &mut self.objects.snapshot.entry_services;
        let service = &mut services.get_mut(&EntryName::Shared).unwrap().object;
        let annotations = service.metadata.annotations.as_mut().unwrap();
        annotations.insert(PORT_OWNERS.to_owned(), owners.to_string());
    }

    /// The hosts that a client reaches at an address.
    async fn hosts_at(&self, address: &str) -> Vec<&'static str> {
        self.proxy.set_table(self.objects.build().0);
        self.probe(address).await
    }

    async fn probe(&self, address: &str) -> Vec<&'static str> {
        let mut reached = Vec::new();
        for host in HOSTS {
            let mut stream = TcpStream::connect((address, self.port)).await.unwrap();
            if head(&mut stream, host)
                .await
                .is_ok_and(|it| it.contains(" 200 "))
            {
                reached.push(host);
            }
        }
        reached
    }

    fn warned(&self, reason: &str) -> Vec<String> {
        let warnings = self.objects.build().1.warnings.into_iter();
        warnings
            .filter(|it| it.1.reason == reason)
            .filter_map(|it| it.0.name)
            .collect()
    }
}

fn service(name: &str, entry: &str, addresses: &[&str]) -> Option<EntryService> {
    let listed: Value = addresses
        .iter()
        .map(|it| json!({"ip": it, "ipMode": "Proxy"}))
        .collect();
    let service = json!({
        "metadata": {"name": name, "labels": {LABEL: "true"}, "annotations": {ENTRY_POINT: entry}},
        "status": {"loadBalancer": {"ingress": listed}},
    });
    EntryService::of(serde_json::from_value(service).unwrap())
}

async fn head(stream: &mut TcpStream, host: &str) -> io::Result<String> {
    stream
        .write_all(format!("HEAD / HTTP/1.1\r\nHost: {host}\r\n\r\n").as_bytes())
        .await?;
    let mut response = String::new();
    while !response.ends_with("\r\n\r\n") {
        response.push(stream.read_u8().await?.into());
    }
    Ok(response)
}

#[tokio::test]
async fn each_is_served_only_at_its_own_addresses() {
    let mut cluster = Cluster::with_pool().await;
    assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
    assert!(cluster.hosts_at(FIRST).await.is_empty());
    cluster.assign(OUTER, &[FIRST]);
    for (entry, host) in [
        (INNER, "inner"),
        ("IngressClass/private", "private"),
        ("shared", "pintle"),
    ] {
        cluster.assign(entry, &[SECOND]);
        assert_eq!(cluster.hosts_at(SECOND).await, [host]);
        assert_eq!(cluster.hosts_at(FIRST).await, ["outer"]);
        assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
        cluster.assign(entry, &[]);
    }
    assert!(cluster.warned("SharedAddress").is_empty());
}

#[tokio::test]
async fn an_address_in_doubt_leads_to_no_gateway() {
    let mut cluster = Cluster::with_pool().await;
    cluster.assign(INNER, &[NODE, FIRST]);
    cluster.assign(OUTER, &[FIRST, SECOND]);
    assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
    assert!(cluster.hosts_at(FIRST).await.is_empty());
    assert_eq!(cluster.hosts_at(SECOND).await, ["outer"]);

    cluster.assign(OUTER, &[SECOND, "2001:db8::1"]);
    cluster.gateway(
        "outer",
        &json!([{"type": "IPAddress", "value": "2001:DB8:0::1"}]),
    );
    assert!(cluster.hosts_at(SECOND).await.is_empty());
    let addressing = cluster.objects.build().0.addressing;
    let entry = addressing.entry_at("2001:db8::1".parse().unwrap());
    assert_eq!(entry.unwrap().to_string(), OUTER);

    cluster.objects.snapshot.gateways.clear();
    cluster.objects.snapshot.pool = None;
    assert!(cluster.hosts_at(FIRST).await.is_empty());
}

#[tokio::test]
async fn an_address_that_has_left_the_pool_leads_nowhere_while_it_is_held() {
    let mut cluster = Cluster::with_pool().await;
    cluster.objects.snapshot.held_addresses = [FIRST.parse().unwrap()].into();
    cluster.assign(OUTER, &[FIRST]);
    assert_eq!(cluster.hosts_at(FIRST).await, ["outer"]);
    cluster.objects.snapshot.pool = None;
    cluster.assign(OUTER, &[]);
    assert!(cluster.hosts_at(FIRST).await.is_empty());
}

#[tokio::test]
async fn an_open_connection_does_not_follow_its_address_to_another_gateway() {
    let mut cluster = Cluster::with_pool().await;
    cluster.assign(OUTER, &[FIRST]);
    assert_eq!(cluster.hosts_at(FIRST).await, ["outer"]);
    let mut open = Vec::new();
    for host in ["inner", "outer"] {
        let mut stream = TcpStream::connect((FIRST, cluster.port)).await.unwrap();
        assert!(head(&mut stream, "outer").await.unwrap().contains(" 200 "));
        open.push((stream, host));
    }
    cluster.assign(OUTER, &[SECOND]);
    cluster.assign(INNER, &[FIRST]);
    assert_eq!(cluster.hosts_at(FIRST).await, ["inner"]);
    for (mut stream, host) in open {
        assert!(head(&mut stream, host).await.unwrap().contains(" 421 "));
        assert!(head(&mut stream, host).await.is_err());
    }
}

#[tokio::test]
async fn without_a_pool_the_first_keeps_the_port_unless_both_are_listed() {
    let mut cluster = Cluster::with_pool().await;
    cluster.objects.snapshot.pool = None;
    cluster.objects.settings(&json!({"sharedAddress": OUTER}));
    assert_eq!(cluster.hosts_at(NODE).await, ["inner"]);
    assert_eq!(cluster.warned("SharedAddress"), ["outer", "00", "01"]);

    cluster.record_owners(&json!({"80": ["IngressClass/pintle", INNER]}));
    assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
    let both = format!("{OUTER},IngressClass/pintle");
    cluster.objects.settings(&json!({"sharedAddress": both}));
    assert_eq!(cluster.hosts_at(NODE).await, ["outer", "pintle"]);

    // The owner's deletion publishes nothing that it has kept out.
    cluster.objects.snapshot.ingresses.remove(&key("01"));
    assert_eq!(cluster.hosts_at(NODE).await, ["outer"]);
    let spec = json!({"listeners": [listener(8080, "")]});
    let gateways = &mut cluster.objects.snapshot.gateways;
    gateways.insert(key("inner"), Arc::new(objects::parse(object(spec))));
    assert_eq!(
        json!(cluster.objects.build().1.port_owners),
        json!({"80": [OUTER, "IngressClass/private"], "8080": [INNER]})
    );
}

#[tokio::test]
async fn without_a_pool_the_listed_share_the_nodes_unless_they_have_been_apart() {
    let mut cluster = Cluster::with_pool().await;
    cluster.objects.snapshot.pool = None;
    assert_eq!(cluster.hosts_at(NODE).await, HOSTS);
    for entry in [INNER, OUTER, "IngressClass/private"] {
        cluster.assign(entry, &[]);
    }
    assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
    assert_eq!(
        cluster.warned("NoAddressPool"),
        ["private", "inner", "outer"]
    );
    assert!(cluster.warned("SharedAddress").is_empty());
}

#[tokio::test]
async fn a_host_can_be_open_in_the_default_class_and_protected_in_another() {
    let mut cluster = Cluster::with_pool().await;
    cluster.assign("IngressClass/private", &[FIRST]);
    cluster.objects.snapshot.default_class = Some("private".to_owned());
    cluster.ingress("inner", &json!({}));
    let protected = json!({
        "kubernetes.io/ingress.class": "pintle",
        "nginx.ingress.kubernetes.io/allowlist-source-range": "192.0.2.1",
    });
    cluster.ingress("inner", &protected);
    assert_eq!(cluster.hosts_at(FIRST).await, ["inner", "private"]);
    assert_eq!(cluster.hosts_at(NODE).await, ["pintle"]);
}

#[tokio::test]
async fn a_daemon_that_ignores_entry_points_serves_no_dedicated_one() {
    let mut cluster = Cluster::with_pool().await;
    cluster.assign(INNER, &[FIRST]);
    let table = Arc::new(cluster.objects.build().0);
    let mut update = json!(Encoder::default().encode(&table, true));
    for field in ["dedicated", "addressing"] {
        update["layout"]
            .as_object_mut()
            .unwrap()
            .remove(field)
            .unwrap();
    }
    let table = Decoder::default().decode(serde_json::from_value(update).unwrap());
    cluster.proxy.set_table(table.unwrap().unwrap());
    assert_eq!(cluster.probe(NODE).await, ["pintle"]);
}

#[test]
fn services_have_distinct_valid_names_and_a_copy_is_not_the_gateways() {
    let long = "x".repeat(63);
    let gateways = [
        ("a", "b-c"),
        ("a-b", "c"),
        ("a", "b.c"),
        ("a--b", "c"),
        ("a", "b--c"),
        (&long, "a"),
        (&long, "b"),
    ];
    let names = gateways.map(|it| entry_service::name(&EntryName::gateway(it.0, it.1)));
    assert!(names.iter().all(|it| it.len() <= 63 && !it.contains('.')));
    assert_eq!(BTreeSet::from(names).len(), gateways.len());
    assert!(service("pintle-gateway-ns--inner", INNER, &[]).is_some());
    assert!(service("copy", INNER, &[]).is_none());
}
