#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use hickory_server::proto::rr::RecordType::{A, AAAA, ANY, CNAME, NS, SOA, SRV, TXT};
use serde_json::{Value, json};

use super::*;

fn service(zone: &mut Zone, name: &str, spec: &Value) {
    let object = serde_json::from_value(json!({"spec": spec})).unwrap();
    zone.set_service(&key(name, "default"), Some(Arc::new(Service::of(object))));
}

fn slice(zone: &mut Zone, service: &str, name: &str, endpoints: &Value) {
    let object = json!({
        "addressType": "IPv4",
        "metadata": {"labels": {"kubernetes.io/service-name": service}},
        "ports": [{"name": "sql", "port": 5432, "protocol": "TCP"}],
        "endpoints": endpoints,
    });
    let slice = Slice::of(serde_json::from_value(object).unwrap());
    zone.set_slice(&key(service, "default"), name, Some(Arc::new(slice)));
}

fn zone() -> Zone {
    let mut zone = Zone::new("cluster.local", "10.96.0.10".parse().unwrap()).unwrap();
    zone.set_namespace("default", true);
    let ports =
        json!([{"name": "http", "port": 80}, {"name": "dns", "port": 53, "protocol": "UDP"}]);
    service(
        &mut zone,
        "web",
        &json!({"clusterIP": "10.96.0.20", "ports": ports}),
    );
    let pods =
        json!([{"addresses": ["10.244.1.2"], "hostname": "web-0"}, {"addresses": ["10.244.1.3"]}]);
    slice(&mut zone, "web", "web-1", &pods);
    let both = json!(["10.96.0.21", "fd00::21"]);
    service(
        &mut zone,
        "dual",
        &json!({"clusterIP": "10.96.0.21", "clusterIPs": both, "ports": [{"port": 80}]}),
    );
    service(
        &mut zone,
        "db",
        &json!({"clusterIP": "None", "ports": [{"name": "sql", "port": 5432}]}),
    );
    slice(
        &mut zone,
        "db",
        "db-1",
        &json!([
            {"addresses": ["10.244.0.2"], "hostname": "db-0"},
            {"addresses": ["10.244.0.3"], "conditions": {"ready": true}},
            {"addresses": ["10.244.0.4"], "hostname": "db-2", "conditions": {"ready": false}},
        ]),
    );
    service(&mut zone, "none", &json!({"clusterIP": "None"}));
    service(
        &mut zone,
        "out",
        &json!({"type": "ExternalName", "externalName": "example.com"}),
    );
    zone
}

/// The result of a lookup as text: the records' data, or the kind of answer.
fn lookup(zone: &Zone, name: &str, kind: RecordType) -> String {
    let name = Name::from_ascii(name).unwrap();
    assert!(zone.has(&name), "{name}");
    match zone.answer(&name, kind) {
        Answer::Found {
            answers,
            additionals,
        } => {
            assert!(answers.iter().all(|record| record.name.eq_case(&name)));
            let text = |records: &[Record]| {
                let all: Vec<String> = records
                    .iter()
                    .map(|record| record.data.to_string())
                    .collect();
                all.join(", ")
            };
            let more = text(&additionals);
            text(&answers) + if more.is_empty() { "" } else { " + " } + &more
        }
        Answer::Alias(name) => format!("alias {name}"),
        Answer::Unknown => "unknown".to_owned(),
    }
}

#[test]
fn names_have_the_records_of_the_specification() {
    let zone = zone();
    for (name, kind, expected) in [
        ("web.default.svc.cluster.local.", A, "10.96.0.20"),
        ("WEB.Default.svc.cluster.LOCAL.", A, "10.96.0.20"),
        ("web.default.svc.cluster.local.", AAAA, ""),
        ("web.default.svc.cluster.local.", TXT, ""),
        ("dual.default.svc.cluster.local.", AAAA, "fd00::21"),
        (
            "dual.default.svc.cluster.local.",
            ANY,
            "10.96.0.21, fd00::21",
        ),
        ("nope.default.svc.cluster.local.", A, "unknown"),
        ("web.other.svc.cluster.local.", A, "unknown"),
        (
            "web.default.svc.cluster.local.svc.cluster.local.",
            A,
            "unknown",
        ),
        (
            "_http._tcp.web.default.svc.cluster.local.",
            SRV,
            "0 100 80 web.default.svc.cluster.local. + 10.96.0.20",
        ),
        ("_http._udp.web.default.svc.cluster.local.", SRV, "unknown"),
        ("_dns._udp.web.default.svc.cluster.local.", A, "10.96.0.20"),
        ("_tcp.web.default.svc.cluster.local.", SRV, ""),
        ("_sctp.web.default.svc.cluster.local.", SRV, "unknown"),
        ("x.web.default.svc.cluster.local.", A, "unknown"),
        // Beyond the specification, as CoreDNS answers.
        ("web-0.web.default.svc.cluster.local.", A, "10.244.1.2"),
        ("10-244-1-3.web.default.svc.cluster.local.", A, "10.244.1.3"),
        ("db.default.svc.cluster.local.", A, "10.244.0.2, 10.244.0.3"),
        ("db-0.db.default.svc.cluster.local.", A, "10.244.0.2"),
        ("db-0.db.default.svc.cluster.local.", AAAA, ""),
        ("10-244-0-3.db.default.svc.cluster.local.", A, "10.244.0.3"),
        ("db-2.db.default.svc.cluster.local.", A, "unknown"),
        (
            "_sql._tcp.db.default.svc.cluster.local.",
            SRV,
            "0 50 5432 10-244-0-3.db.default.svc.cluster.local., 0 50 5432 db-0.db.default.svc.cluster.local. \
             + 10.244.0.3, 10.244.0.2",
        ),
        ("none.default.svc.cluster.local.", A, "unknown"),
        ("out.default.svc.cluster.local.", A, "alias example.com."),
        (
            "out.default.svc.cluster.local.",
            CNAME,
            "alias example.com.",
        ),
        ("10-244-0-9.default.pod.cluster.local.", A, "10.244.0.9"),
        ("10-244-0-9.default.pod.cluster.local.", AAAA, ""),
        ("fd00--9.default.pod.cluster.local.", AAAA, "fd00::9"),
        ("10-244-0-9.other.pod.cluster.local.", A, "unknown"),
        ("ten.default.pod.cluster.local.", A, "unknown"),
        ("default.svc.cluster.local.", A, ""),
        ("other.svc.cluster.local.", A, "unknown"),
        ("svc.cluster.local.", A, ""),
        ("cluster.local.", A, ""),
        ("cluster.local.", NS, "ns.dns.cluster.local. + 10.96.0.10"),
        ("ns.dns.cluster.local.", A, "10.96.0.10"),
        ("dns-version.cluster.local.", TXT, "1.1.0"),
    ] {
        assert_eq!(lookup(&zone, name, kind), expected, "{name} {kind}");
    }
    assert!(lookup(&zone, "cluster.local.", SOA).starts_with("ns.dns.cluster.local. hostmaster"));
    assert!(!zone.has(&Name::from_ascii("example.com.").unwrap()));
    assert!(!zone.has(&Name::from_ascii("xcluster.local.").unwrap()));
}

#[test]
fn addresses_have_ptr_records() {
    let mut zone = zone();
    let names = |zone: &Zone, address: &str| {
        let found = zone.names(&Name::root(), address.parse().unwrap());
        let names: Vec<String> = found.iter().map(|record| record.data.to_string()).collect();
        names.join(" ")
    };
    assert_eq!(names(&zone, "10.96.0.20"), "web.default.svc.cluster.local.");
    assert_eq!(names(&zone, "fd00::21"), "dual.default.svc.cluster.local.");
    assert_eq!(
        names(&zone, "10.244.0.2"),
        "db-0.db.default.svc.cluster.local."
    );
    assert_eq!(names(&zone, "10.244.0.9"), "");
    // While an endpoint moves, two slices have it.
    let moving = json!([{"addresses": ["10.244.1.2"], "hostname": "web-0"}]);
    slice(&mut zone, "web", "web-2", &moving);
    assert_eq!(
        names(&zone, "10.244.1.2"),
        "web-0.web.default.svc.cluster.local."
    );
    assert_eq!(
        names(&zone, "10.244.1.3"),
        "10-244-1-3.web.default.svc.cluster.local."
    );
    zone.set_slice(&key("web", "default"), "web-1", None);
    assert_eq!(
        names(&zone, "10.244.1.2"),
        "web-0.web.default.svc.cluster.local."
    );
    assert_eq!(names(&zone, "10.244.1.3"), "");
    zone.set_service(&key("web", "default"), None);
    slice(
        &mut zone,
        "db",
        "db-1",
        &json!([{"addresses": ["10.244.0.7"]}]),
    );
    assert_eq!(names(&zone, "10.96.0.20"), "");
    assert_eq!(names(&zone, "10.244.0.2"), "");
    assert_eq!(
        names(&zone, "10.244.0.7"),
        "10-244-0-7.db.default.svc.cluster.local."
    );
    zone.set_slice(&key("db", "default"), "db-1", None);
    assert_eq!(names(&zone, "10.244.0.7"), "");
    assert_eq!(lookup(&zone, "db.default.svc.cluster.local.", A), "unknown");
}
