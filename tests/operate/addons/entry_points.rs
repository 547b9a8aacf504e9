//! What the gateway's own tests cannot show of entry points and TLSRoutes: Services, status, and CRDs.

use super::*;

const POOL: &str = "--address-pool=10.99.0.200-10.99.0.201";
const INNER_SERVICE: &str = "pintle-gateway-default--inner";
const OUTER_SERVICE: &str = "pintle-gateway-default--outer";

fn object(version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    let version = format!("gateway.networking.k8s.io/{version}");
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// A Gateway that redirects the host of its own name, and so needs no pod.
fn add_gateway(server: &Machine, name: &str, addresses: &Value) {
    let gateway = json!({"gatewayClassName": "pintle", "addresses": addresses, "listeners": [
        {"name": "http", "port": 80, "protocol": "HTTP"},
        {"name": "tls", "port": 443, "protocol": "TLS", "tls": {"mode": "Passthrough"}},
    ]});
    let filter = json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}});
    let route = json!({"parentRefs": [{"name": name}], "hostnames": [name], "rules": [{"filters": [filter]}]});
    apply(
        server,
        &[
            object("v1", "Gateway", name, &gateway),
            object("v1", "HTTPRoute", name, &route),
        ],
    );
}

/// Waits until a request for `url` to the cluster IP of a Service gets a status.
fn await_through(server: &Machine, service: &str, url: &str, status: &str) {
    let request = || {
        let address = server.try_kubectl(&format!(
            "get service -n kube-system {service} -o jsonpath={{.spec.clusterIP}}"
        ))?;
        server.try_shell(&format!("curl -sSk -m 5 --noproxy '*' -o /dev/null -w '%{{http_code}}' --connect-to ::{address}: {url}"))
    };
    let is_met = eventually(DEADLINE, || request().is_ok_and(|it| it == status));
    assert!(is_met, "{url}: {:?}", request());
}

fn await_programmed(server: &Machine, name: &str, expected: &str) {
    let fields = "{.status.conditions[1].reason}:{.status.addresses[*].value}";
    server.await_kubectl(
        &format!("get gateway {name} -o jsonpath={fields}"),
        expected,
    );
}

/// Passes a host through to the API server, which is the TLS server at hand.
fn check_tls_route(server: &Machine, version: &str) {
    let backends = json!([{"name": "kubernetes", "port": 443}]);
    let spec = json!({"parentRefs": [{"name": "inner"}], "hostnames": [version], "rules": [{"backendRefs": backends}]});
    apply(server, &[object(version, "TLSRoute", version, &spec)]);
    let kind = "tlsroutes.v1alpha3.gateway.networking.k8s.io";
    let conditions = "{.status.parents[0].conditions[*].status}";
    server.await_kubectl(
        &format!("get {kind} {version} -o jsonpath={conditions}"),
        "True True",
    );
    await_through(
        server,
        "pintle-gateway",
        &format!("https://{version}/livez"),
        "200",
    );
}

/// A Gateway that had an address of its own must not fall back on the node's.
fn check_loss_of_the_pool(server: &Machine) {
    server.kubectl(r#"patch configmap -n kube-system pintle-addresses -p {"data":{"pool":""}}"#);
    await_event(server, "the address pool is gone");
    let at_node = fetch((server.address, 80).into(), "late", "/");
    assert!(at_node.unwrap().contains(" 404 "));
}

mod long {
    use super::*;

    #[test]
    fn gateways_share_the_node_until_a_pool_gives_each_an_address() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("server", 0);
        server.start(&["up"]);
        server.await_kubectl(
            "get gatewayclass -o jsonpath={.items[*].metadata.name}",
            "pintle",
        );
        add_gateway(&server, "inner", &json!([]));
        await_through(&server, "pintle-gateway", "http://inner/", "302");
        add_gateway(&server, "outer", &json!([]));
        await_event(&server, "which Gateway/default/inner has on the servers'");
        await_through(&server, "pintle-gateway", "http://outer/", "404");
        let owners = r"get service -n kube-system pintle-gateway -o jsonpath={.metadata.annotations.pintle\.io/port-owners}";
        let both = ["Gateway/default/inner", "Gateway/default/outer"];
        server.await_kubectl(owners, &json!({"80": both}).to_string());
        server.kubectl(&format!(
            "create configmap -n kube-system pintle-gateway --from-literal=sharedAddress={}",
            both.join(",")
        ));
        await_through(&server, "pintle-gateway", "http://outer/", "302");
        await_through(&server, "pintle-gateway", "http://inner/", "302");

        // An invalid pool is undone, and the Gateways stay on the shared entry point.
        server.kubectl("create configmap -n kube-system pintle-addresses --from-literal=pool=typo");
        server.await_kubectl(
            "get configmap -n kube-system pintle-addresses -o jsonpath={.data.pool}",
            "",
        );
        check_tls_route(&server, "v1alpha2");
        // Like the standard channel of Gateway API 1.5.
        server.kubectl(r#"patch crd tlsroutes.gateway.networking.k8s.io --type=json -p [{"op":"replace","path":"/spec/versions/0/served","value":false}]"#);
        check_tls_route(&server, "v1");

        server.kubectl(&format!(
            "create service clusterip -n kube-system {OUTER_SERVICE} --tcp=7"
        ));
        add_gateway(&server, "inner", &json!([{"value": "10.99.0.201"}]));
        server.stop();
        server.start(&["up", POOL]);
        await_programmed(&server, "inner", "Programmed:10.99.0.201");
        await_event(&server, "until the foreign Service");
        let ports = format!(
            "get service -n kube-system {OUTER_SERVICE} -o jsonpath={{.spec.ports[*].port}}"
        );
        assert_eq!(server.kubectl(&ports), "7");
        server.kubectl(&format!("delete service -n kube-system {OUTER_SERVICE}"));
        await_programmed(&server, "outer", "Programmed:10.99.0.200");
        add_gateway(&server, "late", &json!([]));
        await_programmed(&server, "late", "AddressNotAssigned:");

        let [outer, inner] = [200, 201].map(|it| SocketAddr::from(([10, 99, 0, it], 80)));
        await_response(inner, "inner", "/", " 302 ");
        await_response(outer, "outer", "/", " 302 ");
        await_through(&server, INNER_SERVICE, "http://inner/", "302");
        for host in ["inner", "late"] {
            assert!(fetch(outer, host, "/").unwrap().contains(" 404 "));
            let at_node = fetch((server.address, 80).into(), host, "/");
            assert!(at_node.unwrap().contains(" 404 "));
        }

        server.await_kubectl(
        r"get configmap -n kube-system pintle-addresses -o jsonpath={.metadata.annotations.pintle\.io/last-gateways}",
        &json!({"10.99.0.200": OUTER_SERVICE, "10.99.0.201": INNER_SERVICE}).to_string(),
    );
        server.kubectl("delete gateway inner");
        await_response(inner, "late", "/", " 302 ");
        let slices = format!(
            "get endpointslices -n kube-system -l kubernetes.io/service-name={INNER_SERVICE} -o name"
        );
        server.await_kubectl(&slices, "");
        check_loss_of_the_pool(&server);
    }
}
