//! LoadBalancer Services on the addresses of a pool.

use harness::{wait_for, wait_until};
use serde_json::{Value, json};

use super::lan::{API, API_IPV6, Lan, ROUTER_MAC, await_text, curl};

/// It begins with the router's address and a node's, and has two free IPv4 addresses.
const POOL: &str = "--address-pool=10.99.0.254,10.99.0.2,10.99.0.110-10.99.0.111,2001:db8::110/124";
const WEB: &str = "10.99.0.110";
const LOCAL: &str = "10.99.0.111";
/// A host firewall that admits nothing new but ICMP and the API. Loading it also deletes all of Pintle's rules.
const FIREWALL: &str = "nft 'flush ruleset; table inet filter {
    chain input { type filter hook input priority 0; policy drop; ct state established,related accept; iif lo accept; meta l4proto { icmp, ipv6-icmp } accept; tcp dport { 6443, 10250 } accept; }
    chain forward { type filter hook forward priority 0; policy drop; }
}'";

fn apply(lan: &Lan, name: &str, fields: &Value) {
    let mut spec = json!({"type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]});
    spec.as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    let service =
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec});
    lan.first().apply(&service.to_string());
}

fn addresses_of(name: &str) -> String {
    format!("get service {name} -o jsonpath={{.status.loadBalancer.ingress[*].ip}}")
}

#[track_caller]
fn await_event(lan: &Lan, name: &str, expected: &str) {
    lan.await_kubectl(
        &format!("get events --field-selector=involvedObject.name={name}"),
        expected,
    );
}

#[track_caller]
fn await_holder(lan: &Lan, address: &str, machine: usize) {
    wait_for(address, || lan.holders(address), |it| *it == [machine]);
    await_text("served by", || curl(&lan.client, address));
}

#[test]
fn services_get_addresses_that_follow_their_endpoints_and_leave_drained_nodes() {
    let Some(mut lan) = Lan::isolated(&["one", "two"]) else {
        return;
    };
    lan.machines.push(lan.network.machine("elsewhere", 1));
    lan.machines[2].add_ipv6();
    lan.start(&["up", "--ip-family=dual", "--wireguard", POOL], "node");
    lan.run_pod("one");
    lan.run_pod("two");
    apply(&lan, "web", &json!({"ipFamilyPolicy": "RequireDualStack"}));
    await_text("served by one", || curl(&lan.client, WEB));
    await_text("served by two", || curl(&lan.client, WEB));
    await_text("served by", || curl(&lan.client, "http://[2001:db8::110]/"));
    assert_eq!(
        lan.first().kubectl(&addresses_of("web")),
        "10.99.0.110 2001:db8::110"
    );

    check_local_policy(&lan);
    check_refusals(&lan);
    check_closed_ports(&lan);
    check_moves(&lan);

    lan.first().kubectl("-n kube-system delete configmap/pintle-addresses configmap/pintle-addons secret/pintle-addresses");
    lan.await_kubectl("-n kube-system get configmap pintle-addresses -o yaml", WEB);
    lan.await_health();
    assert_eq!(
        lan.first().kubectl(&addresses_of("web")),
        "10.99.0.110 2001:db8::110"
    );

    lan.machines[0].stop();
    lan.machines[0].start(&["up", "--address-pool=none"]);
    lan.await_kubectl(&addresses_of("web"), "10.99.0.2");
    wait_until(|| {
        lan.machines
            .iter()
            .all(|it| !it.shell("nft list tables").contains("pintle-addresses"))
    });
    assert!(lan.holders(WEB).is_empty());
}

fn check_local_policy(lan: &Lan) {
    let mut fields = json!({"externalTrafficPolicy": "Local", "loadBalancerIP": LOCAL, "loadBalancerSourceRanges": ["10.99.0.3/32"]});
    for (machine, name) in ["one", "two"].into_iter().enumerate() {
        fields["selector"] = json!({"on": name});
        apply(lan, "local", &fields);
        await_holder(lan, LOCAL, machine);
        lan.await_kubectl(&format!("logs {name}"), &lan.client.address.to_string());
    }
    let stranger = lan.network.machine("stranger", 0);
    await_text("served by", || curl(&stranger, WEB));
    assert!(curl(&stranger, LOCAL).is_err());
}

fn check_refusals(lan: &Lan) {
    for (name, requested, cause) in [
        ("router", "10.99.0.254", ROUTER_MAC),
        ("node", "10.99.0.2", "belongs to node two"),
        ("outside", "10.99.0.77", "nor in an address pool"),
        ("waiting", "", "PoolExhausted"),
    ] {
        apply(lan, name, &json!({"loadBalancerIP": requested}));
        await_event(lan, name, cause);
        assert_eq!(lan.first().kubectl(&addresses_of(name)), "");
    }
    lan.first()
        .kubectl("delete service router node outside local");
    lan.await_kubectl(&addresses_of("waiting"), LOCAL);
}

/// Neither a node port nor the kubelet is reachable, even by a Service without endpoints that has the kubelet's port.
fn check_closed_ports(lan: &Lan) {
    apply(
        lan,
        "waiting",
        &json!({"selector": {"app": "none"}, "ports": [{"port": 10250}]}),
    );
    for machine in &lan.machines[..2] {
        machine.shell(FIREWALL);
        await_text("pintle-addresses", || machine.try_shell("nft list tables"));
    }
    await_text("served by", || curl(&lan.client, WEB));
    let node_port = lan
        .first()
        .kubectl("get service web -o jsonpath={.spec.ports[0].nodePort}");
    await_text("served by", || {
        curl(&lan.client, &format!("10.99.0.1:{node_port}"))
    });
    for closed in [
        format!("{WEB}:{node_port}"),
        format!("{WEB}:10250"),
        format!("{LOCAL}:10250"),
    ] {
        let error = curl(&lan.client, &closed).unwrap_err();
        assert!(
            error.contains("(7)") || error.contains("(28)"),
            "{closed}: {error}"
        );
    }
    lan.first().kubectl("delete service waiting");
    wait_until(|| lan.holders(LOCAL).is_empty());
}

fn check_moves(lan: &Lan) {
    let exclusion = "node.kubernetes.io/exclude-from-external-load-balancers";
    lan.first().kubectl(&format!("label node one {exclusion}="));
    await_holder(lan, WEB, 1);
    // The remaining node is on another link.
    lan.first().kubectl(&format!("label node two {exclusion}="));
    await_text("(default/web) has no holder", || {
        Ok(lan.first().printed_status())
    });
    assert!(lan.first().try_pintle(&["status"]).is_err());
    lan.first().kubectl(&format!("label node two {exclusion}-"));
    await_holder(lan, WEB, 1);
    lan.first().kubectl(&format!("label node one {exclusion}-"));
    lan.first().kubectl("drain two --force");
    await_holder(lan, WEB, 0);
}

#[test]
fn services_of_the_last_release_keep_their_addresses() {
    let Some(released) = harness::released_binary() else {
        return;
    };
    let Some(mut lan) = Lan::isolated(&["one"]) else {
        return;
    };
    let build = std::mem::replace(&mut lan.machines[0].program, released);
    let api = format!("--api-address={API},{API_IPV6}");
    let up = ["up", &api, "--address-pool=10.99.0.110-10.99.0.119"];
    lan.start(&up, "server");
    lan.run_pod("one");
    // A new allocation would fill the first one's gap, share an address among the ports, or follow the annotation.
    let services = [
        ("gone", WEB, 80),
        ("web", LOCAL, 80),
        ("other", "10.99.0.112", 81),
    ];
    for (name, address, port) in services {
        apply(
            &lan,
            name,
            &json!({"ports": [{"port": port, "targetPort": 8080}]}),
        );
        lan.await_kubectl(&addresses_of(name), address);
    }
    lan.first().kubectl("delete service gone");
    lan.first()
        .kubectl("annotate service other metallb.io/loadBalancerIPs=10.99.0.119");

    lan.machines[0].stop();
    lan.machines[0].program = build;
    lan.machines[0].start(&up);
    // Once a new Service has its address, the controller has seen the old ones.
    apply(&lan, "new", &json!({}));
    lan.await_kubectl(&addresses_of("new"), WEB);
    for (name, address, port) in &services[1..] {
        await_text("served by", || {
            curl(&lan.client, &format!("{address}:{port}"))
        });
        assert_eq!(lan.first().kubectl(&addresses_of(name)), *address);
    }
    lan.save_kubeconfig(0);
    lan.await_api();
    lan.await_health();
}
