use std::net::UdpSocket;

use harness::wait_until;

use super::*;

fn balancer(name: &str, port: u16) -> Value {
    let mut balancer = service("web", port);
    (balancer["metadata"]["name"], balancer["spec"]["type"]) = (name.into(), "LoadBalancer".into());
    balancer
}

mod long {
    use super::*;

    #[test]
    fn services_get_the_addresses_of_the_nodes_whose_ports_are_free() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = server(&network);
        let node = join(&network, &server);
        let (mut local, mut restricted, mut classed) = (
            balancer("local", 81),
            balancer("restricted", 82),
            balancer("classed", 83),
        );
        local["spec"]["externalTrafficPolicy"] = "Local".into();
        restricted["spec"]["loadBalancerSourceRanges"] = json!(["192.0.2.0/24"]);
        classed["spec"]["loadBalancerClass"] = "example.com/other".into();
        let mut udp = balancer("udp", 80);
        udp["spec"]["ports"][0]["protocol"] = "UDP".into();
        // busybox has no UDP server, so the endpoint is a socket of the test.
        udp["spec"]["selector"] = Value::Null;
        let endpoint = UdpSocket::bind("10.99.0.254:8080").unwrap();
        endpoint
            .set_read_timeout(Some(Duration::from_secs(1)))
            .unwrap();
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": "udp", "labels": {"kubernetes.io/service-name": "udp"}},
            "ports": [{"name": "web", "port": 8080, "protocol": "UDP"}], "endpoints": [{"addresses": ["10.99.0.254"]}],
        });
        let services = [
            classed,
            balancer("web", 80),
            local,
            restricted,
            udp,
            balancer("api", 6443),
        ];
        apply(
            &server,
            &[&[pod("web", "node", WEB_SERVER), slice], &services[..]].concat(),
        );
        let addresses =
            |name| format!("get service {name} -o jsonpath={{.status.loadBalancer.ingress[*].ip}}");
        let both = format!("{} {}", node.address, server.address);
        let at = |machine: &Machine, port| SocketAddr::from((machine.address, port));

        server.await_kubectl(&addresses("web"), &both);
        await_response(at(&server, 80), "", "/", "web");
        server.await_kubectl(&addresses("local"), &node.address.to_string());
        await_response(at(&node, 81), "", "/cgi-bin/client", "10.99.1.254");
        server.await_kubectl(&addresses("restricted"), &both);
        wait_until(|| TcpStream::connect_timeout(&at(&node, 82), Duration::from_secs(1)).is_err());
        let node_port =
            server.kubectl("get service restricted -o jsonpath={.spec.ports[0].nodePort}");
        let node_port = at(&node, node_port.parse().unwrap());
        wait_until(|| TcpStream::connect_timeout(&node_port, Duration::from_secs(1)).is_err());
        server.await_kubectl(&addresses("udp"), &both);
        let is_forwarded = || {
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            socket.send_to(b"ping", at(&server, 80)).unwrap();
            endpoint.recv(&mut [0; 16]).is_ok()
        };
        wait_until(is_forwarded);

        await_event(&server, "Port TCP/6443 is unavailable on node server");
        server.await_kubectl(&addresses("api"), &node.address.to_string());
        apply(&server, &[balancer("second", 80)]);
        await_event(&server, "Port TCP/80 is used by Service default/web");
        assert_eq!(
            [
                server.kubectl(&addresses("second")),
                server.kubectl(&addresses("classed"))
            ],
            ["", ""]
        );

        server.kubectl(r#"patch service second --subresource=status -p {"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.9"}]}}}"#);
        server.stop();
        server.start(&["up", "--disable", "load-balancer"]);
        server.await_kubectl(&addresses("web"), "");
        assert_eq!(server.kubectl(&addresses("second")), "192.0.2.9");
    }
}
