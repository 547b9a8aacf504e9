use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use harness::netns;
use serde_json::json;

use super::*;

const OWN: &str = "192.0.2.1";
/// On one of this node's interfaces, but not in its Node.
const SECOND: &str = "198.51.100.1";
const OTHER_NODE: &str = "192.0.2.2";

/// What becomes of a TCP port at an address that `origin` has given.
fn outcome(origin: Origin, ip: &str, port: u16) -> Option<Option<Cause>> {
    let mut object = json!({
        "metadata": {},
        "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.9", "ports": [{"port": port}]},
    });
    match origin {
        Origin::ExternalIps => object["spec"]["externalIPs"] = json!([ip]),
        _ => object["status"] = json!({"loadBalancer": {"ingress": [{"ip": ip}]}}),
    }
    if origin == Origin::BuiltInBalancer {
        let fields = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
        object["metadata"]["managedFields"] =
            json!([{"manager": "pintle-load-balancer", "fieldsV1": fields}]);
    }
    let mut host = Host::default();
    host.addresses = [OWN, SECOND].map(|it| it.parse().unwrap()).into();
    let listeners = ["[::]:22", "192.0.2.1:8080"].map(|it| (TCP, it.parse().unwrap()));
    host.observe(listeners.into(), Instant::now());
    let mut owners = Owners::default();
    let host_port = (TCP, "0.0.0.0:443".parse().unwrap());
    owners.observe(vec![host_port], &BTreeSet::new(), Instant::now());
    let view = View {
        owners: &owners,
        reserved: &Reserved::new(vec![10250], vec!["10.96.0.0/12".parse().unwrap()]),
        machines: &Machines {
            own: [OWN.parse().unwrap()].into(),
            internal: [OTHER_NODE.parse().unwrap()].into(),
            external: ["203.0.113.2".parse().unwrap()].into(),
            api_servers: ["192.0.2.2:6443", "192.0.2.3:6443"]
                .map(|it| it.parse().unwrap())
                .into(),
        },
        host: &host,
    };
    let service = Service::of(serde_json::from_value(object).unwrap());
    view.exclusions(&service).into_values().next()
}

#[test]
fn services_get_only_free_ports_of_the_clusters_machines() {
    use Origin::{BuiltInBalancer, ExternalIps, OtherBalancer};
    let (forwarded, left_to_its_node) = (None, Some(None));
    let (in_use, reserved) = (Some(Some(Cause::InUse)), Some(Some(Cause::Reserved)));
    for (origin, ip, port, expected) in [
        (ExternalIps, OWN, 80, forwarded),
        (ExternalIps, OWN, 22, in_use),
        (ExternalIps, OWN, 8080, in_use),
        (ExternalIps, OWN, 10250, reserved),
        (ExternalIps, SECOND, 22, in_use),
        (ExternalIps, SECOND, 8080, forwarded),
        (ExternalIps, OTHER_NODE, 22, left_to_its_node),
        (ExternalIps, "203.0.113.2", 10250, reserved),
        (ExternalIps, "203.0.113.2", 80, forwarded),
        (ExternalIps, "192.0.2.3", 6443, reserved),
        (
            ExternalIps,
            "10.96.0.1",
            443,
            Some(Some(Cause::ClusterNetwork)),
        ),
        // As in Kubernetes' e2e tests: an address that no node has.
        (ExternalIps, "203.0.113.250", 22, forwarded),
        (ExternalIps, "203.0.113.250", 10250, forwarded),
        (OtherBalancer, OWN, 8080, in_use),
        (OtherBalancer, "127.0.0.1", 10250, reserved),
        (OtherBalancer, SECOND, 22, forwarded),
        (OtherBalancer, OTHER_NODE, 22, left_to_its_node),
        (BuiltInBalancer, OWN, 8080, forwarded),
        (BuiltInBalancer, OWN, 22, in_use),
        (BuiltInBalancer, OWN, 443, Some(Some(Cause::HostPort))),
        (BuiltInBalancer, OTHER_NODE, 80, forwarded),
        (BuiltInBalancer, OTHER_NODE, 6443, left_to_its_node),
    ] {
        assert_eq!(outcome(origin, ip, port), expected, "{ip}:{port}");
    }
}

#[test]
fn a_program_that_restarts_keeps_its_port() {
    let (mut host, start) = (Host::default(), Instant::now());
    let address = "192.0.2.1:22".parse().unwrap();
    host.observe([(TCP, address)].into(), start);
    host.observe(BTreeSet::new(), start + Duration::from_secs(5));
    assert!(host.listens_at(TCP, address));
    host.observe(BTreeSet::new(), start + Duration::from_secs(60));
    assert!(!host.listens_at(TCP, address));
}

#[tokio::test]
async fn the_first_owner_of_a_port_keeps_it_across_a_reboot() {
    let directory = tempfile::tempdir().unwrap();
    let refresh = async |owners: &mut Owners, pods: &'static [u16], services: &[u16]| {
        let listener = |port: &u16| (TCP, SocketAddr::from(([0; 4], *port)));
        let source = HostPortSource {
            list: Arc::new(move || pods.iter().map(listener).collect()),
            record: directory.path().join("owners"),
        };
        let wanted = services.iter().map(|it| (TCP, *it)).collect();
        owners.refresh(&source, &wanted).await.unwrap();
        [1, 2].map(|port| owners.is_a_pods((TCP, port)))
    };
    let mut owners = Owners::default();
    refresh(&mut owners, &[1], &[2]).await;
    assert_eq!(refresh(&mut owners, &[1, 2], &[1, 2]).await, [true, false]);

    let mut rebooted = Owners::default();
    assert_eq!(refresh(&mut rebooted, &[2], &[1, 2]).await, [true, false]);
    assert!(rebooted.is_contested((TCP, 2)));

    let later = Instant::now() + Duration::from_secs(600);
    let waiting = (TCP, "0.0.0.0:2".parse().unwrap());
    rebooted.observe(vec![waiting], &[(TCP, 1)].into(), later);
    assert!(!rebooted.is_a_pods((TCP, 1)) && rebooted.is_a_pods((TCP, 2)));
}

#[test]
fn the_hosts_addresses_and_listeners_are_read() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script("ip link add eth0 type veth peer name eth1; ip address add 192.0.2.1 peer 192.0.2.9 dev eth0").unwrap();
    let _tcp = ["192.0.2.1:80", "[::]:22", "[::ffff:127.0.0.1]:25"]
        .map(|it| TcpListener::bind(it).unwrap());
    let _udp = UdpSocket::bind("0.0.0.0:53").unwrap();
    let client = TcpStream::connect("127.0.0.1:22").unwrap();
    let mut host = Host::default();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(host.refresh()).unwrap();

    let has = |ip: &str| host.addresses.contains(&ip.parse().unwrap());
    assert!(has(OWN) && !has("192.0.2.9"));
    for (protocol, address, expected) in [
        (TCP, "192.0.2.1:80", true),
        (TCP, "127.0.0.1:80", false),
        (TCP, "192.0.2.1:22", true),
        (TCP, "127.0.0.1:25", true),
        (UDP, "192.0.2.1:53", true),
        (TCP, "192.0.2.1:53", false),
        (TCP, &client.local_addr().unwrap().to_string(), false),
    ] {
        let listens = host.listens_at(protocol, address.parse().unwrap());
        assert_eq!(listens, expected, "{protocol} {address}");
    }
}
