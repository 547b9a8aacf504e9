//! Dual-stack and IPv6-only clusters across a router.

use super::capture::Capture;
use super::nat::await_kubelet_api;
use super::site::{SIZE, Site, await_text, block, curl, router, url, web};

/// Router advertisements on subnet 1. A default route expires after 30 seconds unless the host keeps accepting them.
const ADVERTISE: &str = "setsid -f dnsmasq --no-daemon --conf-file=/dev/null --port=0 --leasefile-ro --enable-ra \
    --dhcp-range=2001:db8:1::,ra-only --ra-param=subnet1,4,30 >/dev/null 2>&1 </dev/null";
const DEFAULT_ROUTE: &str = "ip -6 route show default";
const POLICY: &str = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: friends},
    spec: {podSelector: {matchLabels: {app: two}}, ingress: [{from: [{podSelector: {matchLabels: {friend: sure}}}]}]}}";
const BALANCER: &str = "{apiVersion: v1, kind: Service, metadata: {name: balancer}, spec: {type: LoadBalancer,
    ipFamilyPolicy: PreferDualStack, selector: {app: two}, ports: [{port: 8000, targetPort: 8080}]}}";

#[test]
fn an_ipv4_cluster_gains_ipv6_and_then_wireguard() {
    let Some(mut site) = Site::isolated(&[0, 1]) else {
        return;
    };
    site.network.route_ipv6();
    site.machines[0].add_ipv6();
    router(ADVERTISE);
    await_text(DEFAULT_ROUTE, "proto ra", || {
        site.machines[1].try_shell(DEFAULT_ROUTE)
    });
    site.start(&["up"], "node");
    site.serve("old", web("two"));
    let old = site.get("pod/old", ".status.podIPs[*].ip");
    assert_eq!(old.len(), 1, "{old:?}");

    site.machines[0].stop();
    site.machines[0].start(&["up", "--ip-family=dual"]);
    for index in [0, 1] {
        site.await_doctor(index, "path-ipv6 +ok .*bytes pass through VXLAN");
    }
    site.serve_everywhere();
    let addresses = ["10.99.0.1", "2001:db8::1"];
    await_inside(&site, 2);
    await_outside(&site, &addresses);
    site.await_download("one", &old[0]);

    // The cluster remembers its families.
    site.machines[0].stop();
    site.machines[0].start(&["up", "--wireguard"]);
    for index in [0, 1] {
        site.await_doctor(index, "path-ipv6 +ok .*bytes pass through WireGuard");
    }
    await_outside(&site, &addresses);
    let capture = Capture::start(&site);
    await_inside(&site, 2);
    site.await_download("one", &old[0]);
    capture.assert_no_payload("dual");
    assert!(site.machines[1].shell(DEFAULT_ROUTE).contains("proto ra"));
}

#[test]
fn three_servers_work_without_ipv4() {
    let Some(mut site) = Site::isolated(&[0, 0, 1]) else {
        return;
    };
    site.network.route_ipv6();
    for machine in &mut site.machines {
        machine.add_ipv6();
        machine.shell("ip -4 address flush dev eth0");
    }
    site.start(&["up", "--ip-family=ipv6"], "server");
    site.serve_everywhere();
    await_kubelet_api(&site, "three");
    await_inside(&site, 1);
    await_outside(&site, &["2001:db8::1", "2001:db8:1::3"]);
    site.await_doctor(0, "path-ipv6 +ok +two: .*bytes pass directly");
    site.await_doctor(2, "path-ipv6 +ok +one, two: .*bytes pass through VXLAN");

    block(&["ip6 saddr 2001:db8:1::3 tcp dport 2380"]);
    site.await_doctor(2, "path-store +FAILURE .*TCP port 2380");
    block(&[]);

    site.machines[0].kill();
    let write = "--request-timeout=10s label --overwrite pod two written=once";
    await_text(write, "labeled", || site.machines[2].try_kubectl(write));
    site.machines[0].start(&["up"]);
    site.await_mesh();
}

/// Pods, Services, DNS and a NetworkPolicy, in each of this many families.
fn await_inside(site: &Site, families: usize) {
    site.await_mesh();
    let pods = site.get("pod/two", ".status.podIPs[*].ip");
    let services = site.get("service/two", ".spec.clusterIPs[*]");
    assert_eq!(
        [pods.len(), services.len()],
        [families; 2],
        "{pods:?} {services:?}"
    );
    for address in pods.iter().chain(&services) {
        site.await_download("one", address);
    }
    let lookup = "nslookup two.default.svc.cluster.local. || true";
    for address in &services {
        await_text(lookup, address, || site.exec("one", lookup));
    }
    site.server().apply(POLICY);
    for address in &pods {
        let script = format!(
            "timeout 3 wget -qO /dev/null {} || echo denied",
            url(address, 8080)
        );
        await_text(&script, "denied", || site.exec("one", &script));
    }
    site.server().kubectl("label pod one friend=sure");
    for address in &pods {
        site.await_download("one", address);
    }
    site.server().kubectl("delete networkpolicy friends");
    site.server().kubectl("label pod one friend-");
}

/// A load balancer and an Ingress at these addresses of servers, for a client outside the cluster.
fn await_outside(site: &Site, addresses: &[&str]) {
    site.server().apply(BALANCER);
    site.server()
        .kubectl("create ingress web --rule=/*=two:8080");
    for address in addresses {
        for (object, port) in [("service/balancer", 8000), ("ingress/web", 80)] {
            site.await_kubectl(&format!("get {object} -o jsonpath={{.status}}"), address);
            let download = curl(address, port);
            await_text(&download, SIZE, || Ok(router(&download)));
        }
    }
    site.server().kubectl("delete ingress web");
}
