use super::*;

mod long {
    use super::*;

    #[test]
    fn external_addresses_get_only_the_free_ports_of_nodes() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let server = server(&network);
        let node = join(&network, &server);
        // A program on the node's own network, and a pod that the Service leads to.
        let mut program = pod(
            "program",
            "node",
            "mkdir /w; echo host > /w/index.html; exec httpd -f -p 22 -h /w",
        );
        program["spec"]["hostNetwork"] = true.into();
        apply(&server, &[program, pod("web", "server", WEB_SERVER)]);
        let at = |machine: &Machine, port| SocketAddr::from((machine.address, port));
        await_response(at(&node, 22), "", "/", "host");

        let mut taking = service("web", 80);
        let port = |it| json!({"name": format!("p{it}"), "port": it, "targetPort": 8080});
        taking["spec"]["ports"] = json!([22, 80, 6443, 10250].map(port));
        taking["spec"]["externalIPs"] = json!([server.address, node.address]);
        apply(&server, &[taking]);
        for address in [
            at(&server, 80),
            at(&server, 22),
            at(&node, 80),
            at(&node, 6443),
        ] {
            await_response(address, "", "/", "web");
        }
        await_event(&server, "Node server does not forward port TCP/6443");
        await_event(&server, "Node node does not forward port TCP/22");
        await_response(at(&node, 22), "", "/", "host");
        // Each machine still reaches the other: the server the kubelet, and the node the API.
        let through_node = format!("exec web -- wget -qO- {}", at(&node, 22));
        assert_eq!(server.kubectl(&through_node).trim(), "host");
        let through_server = format!("exec program -- wget -qO- {}", at(&server, 80));
        assert_eq!(server.kubectl(&through_server).trim(), "web");
        let to_api = format!("exec program -- wget -qO- {}", at(&server, 6443));
        assert!(
            !server
                .try_kubectl(&to_api)
                .is_ok_and(|it| it.contains("web"))
        );

        // A program that starts later gets its port too.
        let mut later = pod(
            "later",
            "server",
            "mkdir /w; echo later > /w/index.html; exec httpd -f -p 80 -h /w",
        );
        later["spec"]["hostNetwork"] = true.into();
        apply(&server, &[later]);
        await_response(at(&server, 80), "", "/", "later");
    }
}
