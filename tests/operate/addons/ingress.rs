use std::sync::atomic::{AtomicBool, Ordering};

use harness::{DEADLINE, wait_until};

use super::*;

mod long {
    use super::*;

    #[test]
    fn no_request_fails_during_a_rolling_update_and_route_changes() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let server = server(&network);
        let http = SocketAddr::from((server.address, 80));
        assert!(
            fetch(http, "", "/").is_err(),
            "the port is open without a route"
        );
        let mut template = pod("web", "server", WEB_SERVER);
        template["spec"]["containers"][0]["readinessProbe"] =
            json!({"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 30});
        // As process 1 the server ignores SIGTERM, and so finishes its responses before it is killed.
        template["spec"]["terminationGracePeriodSeconds"] = 60.into();
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {
                "replicas": 2, "selector": {"matchLabels": {"app": "web"}},
                "template": {"metadata": {"labels": {"app": "web"}}, "spec": template["spec"]},
            },
        });
        apply(&server, &[deployment, service("web", 80)]);
        server.kubectl(
            "create configmap pintle-gateway -n kube-system --from-literal=sharedAddress=*",
        );
        server.kubectl("create ingress web --rule=shop.example/*=web:80");
        server.kubectl("create ingress broken --rule=broken.example/*=gone:80,tls=gone");
        server.kubectl("create ingress foreign --class=other --rule=foreign.example/*=web:80");
        server.kubectl("rollout status deployment web");
        await_response(http, "shop.example", "/", "web-");
        await_event(
            &server,
            "Secret default/gone of type kubernetes.io/tls does not exist",
        );
        let address =
            |name| format!("get ingress {name} -o jsonpath={{.status.loadBalancer.ingress[*].ip}}");
        server.await_kubectl(&address("web"), &server.address.to_string());
        assert_eq!(server.kubectl(&address("foreign")), "");
        assert!(
            fetch(http, "foreign.example", "/")
                .unwrap()
                .contains(" 404 ")
        );

        let gateway = json!({
            "apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": {"name": "main"},
            "spec": {"gatewayClassName": "pintle", "listeners": [
                {"name": "http", "port": 80, "protocol": "HTTP"}, {"name": "taken", "port": 6443, "protocol": "HTTP"},
            ]},
        });
        let route = json!({
            "apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"name": "web"},
            "spec": {"parentRefs": [{"name": "main"}], "hostnames": ["route.example"], "rules": [{"backendRefs": [{"name": "web", "port": 80}]}]},
        });
        let old_pods = server.kubectl("get pods -o jsonpath={.items[*].metadata.name}");
        let reaches_new_pod = || {
            let response = fetch(http, "shop.example", "/");
            response.is_ok_and(|it| !old_pods.split(' ').any(|name| it.contains(name)))
        };
        let is_done = AtomicBool::new(false);
        let failures = std::thread::scope(|scope| {
            let client = scope.spawn(|| {
                let responses = std::iter::repeat_with(|| {
                    std::thread::sleep(Duration::from_millis(10));
                    fetch(http, "shop.example", "/")
                });
                let responses = responses
                    .take_while(|_| !is_done.load(Ordering::Relaxed))
                    .take(10_000);
                responses
                    .filter(|it| !it.as_ref().is_ok_and(|it| it.contains("web-")))
                    .collect::<Vec<_>>()
            });
            server.kubectl("rollout restart deployment web");
            apply(&server, &[gateway, route]);
            await_response(http, "route.example", "/", "web-");
            server.kubectl("rollout status deployment web");
            // The grace period is cut short once the gateway has dropped the old pods.
            wait_until(|| (0..20).all(|_| reaches_new_pod()));
            server.kubectl(&format!(
                "delete pods {old_pods} --now --ignore-not-found --wait=false"
            ));
            server.await_kubectl(
                "get pods -o jsonpath={.items[*].status.phase}",
                "Running Running",
            );
            is_done.store(true, Ordering::Relaxed);
            client.join().unwrap()
        });
        assert!(failures.is_empty(), "{failures:?}");
        server.await_kubectl(
            "get httproute web -o jsonpath={.status.parents[0].conditions[*].status}",
            "True True",
        );
        server.await_kubectl(
            "get gateway main -o jsonpath={.status.listeners[*].conditions[0].reason}",
            "Accepted PortUnavailable",
        );

        // Another version of a CRD replaces the built-in one without a conflict.
        let name = "referencegrants.gateway.networking.k8s.io";
        let mut crd: Value =
            serde_json::from_str(&server.kubectl(&format!("get crd {name} -o json"))).unwrap();
        crd["metadata"] = json!({"name": name, "annotations": {"api-approved.kubernetes.io": "unapproved", "gateway.networking.k8s.io/bundle-version": "v9"}});
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["description"] =
            "Another version.".into();
        std::fs::write(server.directory().join("crd.json"), crd.to_string()).unwrap();
        server.kubectl("apply --server-side -f crd.json");

        server.kubectl("delete ingress,gateway --all");
        assert!(
            eventually(DEADLINE, || fetch(http, "", "/").is_err()),
            "the port stays open"
        );
    }

    /// What the gateway's own tests cannot show: its informers, its confined daemon, and what it writes.
    #[test]
    fn an_ingress_written_for_ingress_nginx_is_served_logged_and_counted() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = server(&network);
        let http = SocketAddr::from((server.address, 80));
        let nginx = "--annotation=nginx.ingress.kubernetes.io";
        apply(
            &server,
            &[pod("web", "server", WEB_SERVER), service("web", 80)],
        );
        for command in [
            "create namespace guest",
            "create ingress older -n guest --rule=guest.example/*=web:80",
            &format!(
                "create configmap pintle-gateway -n kube-system --from-literal=accessLog=true --from-literal=sharedAddress=* --from-literal=backendHosts=localhost,{}",
                server.address
            ),
            "create configmap headers --from-literal=X-Frame-Options=DENY",
            "create secret generic users --from-literal=auth=ann:{PLAIN}a",
            "create service externalname local --external-name=localhost",
            &format!(
                "create service externalname circle --external-name={}",
                server.address
            ),
            "create ingress outside --rule=local.example/*=local:80 --rule=circle.example/*=circle:80",
            &format!(
                "create ingress web --class=nginx --rule=shop.example/*=web:80 {nginx}/auth-type=basic {nginx}/auth-secret=users {nginx}/custom-headers=headers"
            ),
        ] {
            server.kubectl(command);
        }
        await_event(&server, "IngressClass nginx does not exist");
        let advice = server.kubectl("get events --field-selector=reason=IngressClassNotFound");
        server.apply(advice.split('\'').nth(1).unwrap());
        let signed_in = "shop.example\r\nAuthorization: Basic YW5uOmE=";
        await_response(http, "shop.example", "/", " 401 ");
        await_response(http, signed_in, "/", " 200 ");
        await_response(http, signed_in, "/", "x-frame-options: DENY");
        await_response(http, "circle.example", "/", " 508 ");
        await_event(&server, "localhost is a loopback");
        let logged = r#""route":"Ingress/default/web""#;
        wait_until(|| server.log().contains(logged));
        let counted = r#"pintle_gateway_requests_total{kind="Ingress",namespace="default",name="web",code="401"}"#;
        wait_until(|| server.kubectl("get --raw /metrics").contains(counted));

        // The pods' informer tells whose address a hand-written endpoint is.
        let address = server.kubectl("get pod web -o jsonpath={.status.podIP}");
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"namespace": "guest", "name": "web", "labels": {"kubernetes.io/service-name": "web"}},
            "ports": [{"name": "", "port": 8080}], "endpoints": [{"addresses": [address]}],
        });
        let theirs = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "guest", "name": "web"}, "spec": {"ports": [{"port": 80}]},
        });
        apply(&server, &[slice, theirs]);
        await_event(&server, "of Service guest/web is left out");
        await_response(http, "guest.example", "/", " 503 ");

        server.kubectl(r#"patch ingress older -n guest --type=json -p [{"op":"replace","path":"/spec/rules/0/host","value":"shop.example"}]"#);
        server.await_kubectl(
            r"get ingressclass pintle -o jsonpath={.metadata.annotations.pintle\.io/host-owners}",
            "shop.example=default",
        );
        server.stop();
        server.start(&["up"]);
        server.kubectl("create ingress new --rule=new.example/*=web:80");
        await_response(http, "new.example", "/", " 200 ");
        await_response(http, signed_in, "/", " 200 ");

        let version = "gateway.networking.k8s.io/v1";
        let object = |kind: &str, spec: Value| json!({"apiVersion": version, "kind": kind, "metadata": {"name": "main"}, "spec": spec});
        let gateway = json!({"gatewayClassName": "pintle", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]});
        let route = json!({"parentRefs": [{"name": "main"}], "rules": [{"backendRefs": [{"name": "web", "port": 80}]}]});
        let policy = json!({
            "targetRefs": [{"group": "", "kind": "Service", "name": "web", "sectionName": "web"}],
            "validation": {"hostname": "web", "caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "kube-root-ca.crt"}]},
        });
        apply(
            &server,
            &[
                object("Gateway", gateway),
                object("HTTPRoute", route),
                object("BackendTLSPolicy", policy),
            ],
        );
        server.await_kubectl(
            "get backendtlspolicy main -o jsonpath={.status.ancestors[0].conditions[*].status}",
            "True True",
        );
        await_response(http, "new.example", "/", " 502 ");
    }
}
