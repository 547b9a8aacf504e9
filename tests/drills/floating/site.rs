//! A site as people build it: behind a default-deny policy, with Services on the gateway's address.

use std::sync::atomic::{AtomicBool, Ordering};

use harness::machines::IMAGE;
use serde_json::json;

use super::lan::{Lan, SITE, await_text, curl};

const POOL: &str = "--address-pool=10.99.0.110-10.99.0.119";

#[test]
fn a_policy_selects_the_gateway_of_every_server() {
    check_site(&["up", POOL]);
}

#[test]
fn a_policy_selects_the_gateway_through_wireguard() {
    check_site(&["up", POOL, "--wireguard"]);
}

fn check_site(up: &[&str]) {
    let Some(mut lan) = Lan::isolated(&["one", "two"]) else {
        return;
    };
    lan.start(up, "server");
    lan.run_pod("one");
    let first = lan.first();
    first.kubectl("expose pod one --name=web --port=8080 --type=NodePort");
    first.kubectl("create ingress site --rule=site.test/*=web:8080");
    let get = |address: &str| curl(&lan.client, &format!("-H Host:site.test {address}"));
    let node_port = first.kubectl("get service web -o jsonpath={.spec.ports[0].nodePort}");
    let forwarded = format!("10.99.0.2:{node_port}");
    for address in [SITE, "10.99.0.2", &forwarded] {
        await_text("served by one", || get(address));
    }
    check_shared_address(&lan);

    let policy = |ingress| {
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "site"},
            "spec": {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": ingress},
        });
        std::fs::write(first.directory().join("policy.json"), policy.to_string()).unwrap();
        first.try_kubectl("apply --warnings-as-errors -f policy.json")
    };
    let warning = policy(json!([])).unwrap_err();
    assert!(warning.contains("k8s-app=pintle-gateway"), "{warning}");
    harness::wait_until(|| !get("10.99.0.2").is_ok_and(|it| it.contains("served by")));
    let gateway = json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"k8s-app": "pintle-gateway"}}});
    policy(json!([{"from": [gateway], "ports": [{"port": 8080}]}])).unwrap();
    await_text("served by one", || get("10.99.0.2"));
    // These have the gateway's address too.
    assert!(get(&forwarded).is_err());
    let pod = first.kubectl("get pod one -o jsonpath={.status.podIP}");
    assert!(curl(&lan.machines[1], &format!("{pod}:8080")).is_err());

    let holder = lan.holder(SITE);
    let [holder, other] = [holder, 1 - holder].map(|it| &lan.machines[it]);
    first.kubectl(&format!("cordon {}", holder.name));
    let moved = format!("{} has taken the floating address {SITE}", other.name);
    lan.await_kubectl("get events -n kube-system", &moved);
    assert!(other.log().contains("took a floating address over"));
    let metrics = format!("get --raw /api/v1/nodes/{}/proxy/metrics", other.name);
    lan.await_kubectl(
        &metrics,
        &format!("pintle_floating_address_held{{address=\"{SITE}\"}} 1"),
    );
    await_text("served by one", || get(SITE));
}

/// The kubelet's port stays closed, although a Service without endpoints has it there.
fn check_shared_address(lan: &Lan) {
    for (name, app, port) in [("git", "web", 22), ("empty", "none", 10250)] {
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "annotations": {"kube-vip.io/loadbalancerIPs": SITE}},
            "spec": {"type": "LoadBalancer", "selector": {"app": app}, "ports": [{"port": port, "targetPort": 8080}]},
        });
        lan.first().apply(&service.to_string());
        lan.await_kubectl(&format!("get service {name}"), SITE);
    }
    await_text("served by one", || curl(&lan.client, &format!("{SITE}:22")));
    let error = curl(&lan.client, &format!("{SITE}:10250")).unwrap_err();
    assert!(error.contains("(7)") || error.contains("(28)"), "{error}");
}

#[test]
fn an_orderly_stop_of_a_worker_fails_no_request() {
    let Some(mut lan) = Lan::isolated(&["one", "two"]) else {
        return;
    };
    lan.start(&["up"], "node");
    lan.run_pod("one");
    // It ends at once at SIGTERM.
    let serve =
        "trap exit TERM; echo served by two > /srv/index.html; httpd -f -p 8080 -h /srv & wait";
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "two", "labels": {"app": "web"}},
        "spec": {"nodeName": "two", "containers": [{"name": "web", "image": IMAGE, "command": ["sh", "-c", serve]}]},
    });
    let (first, worker) = (lan.first(), &lan.machines[1]);
    first.apply(&pod.to_string());
    first.kubectl("expose pod one --name=web --port=8080 --selector=app=web");
    let service = first.kubectl("get service web -o jsonpath={.spec.clusterIP}") + ":8080";
    for pod in ["one", "two"] {
        await_text(&format!("served by {pod}"), || curl(first, &service));
    }
    let is_down = AtomicBool::new(false);
    let failures = std::thread::scope(|scope| {
        let client = scope.spawn(|| {
            let during = std::iter::from_fn(|| (!is_down.load(Ordering::Relaxed)).then_some(0));
            Vec::from_iter(
                during
                    .chain(0..20)
                    .filter_map(|_| curl(first, &service).err()),
            )
        });
        let down = worker
            .command(&worker.program)
            .env_remove("PINTLE_STOP_NOW")
            .arg("down")
            .output();
        is_down.store(true, Ordering::Relaxed);
        assert!(down.unwrap().status.success());
        client.join().unwrap()
    });
    assert_eq!(failures, [""; 0]);
    assert!(first.kubectl("get node two").contains("NotReady"));
}
