//! The flags of `pintle up` that shape a cluster, and a node's name.

use std::fs;

use harness::machines::{IMAGE, Network};

mod long {
    use super::*;

    #[test]
    fn a_node_keeps_its_name_and_pod_cidr_and_runs_static_pods() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut machine = network.machine("first", 0);
        let mut route = machine.command("ip");
        let added = route.args(["address", "add", "10.244.0.50/24", "dev", "eth0"]);
        assert!(added.status().unwrap().success());
        let manifests = machine.directory().join("manifests");
        fs::create_dir(&manifests).unwrap();
        machine.start(&[
            "up",
            "--node-cidr-mask-size=26",
            "--pod-manifest-path=manifests",
        ]);
        assert!(
            machine
                .log()
                .contains("pods get addresses from 10.245.0.0/16")
        );
        machine.import_image();
        let pod = format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: web}}, spec: {{containers: \
         [{{name: c, image: '{IMAGE}', command: [sleep, '1000']}}]}}}}"
        );
        fs::write(manifests.join("web.yaml"), pod).unwrap();
        let state = "get pod web-first -o jsonpath={.status.phase},{.status.podIP}";
        machine.await_kubectl(state, "Running,10.245.0.2");
        machine.stop();

        let error = machine
            .try_pintle(&["up", "--cluster-cidr=10.32.0.0/12"])
            .unwrap_err();
        assert!(
            error.contains("is 10.245.0.0/16 and cannot be changed"),
            "{error}"
        );
        // As in a data directory of release 565fbf1.
        fs::remove_file(machine.data_dir().join("pintle.node")).unwrap();
        machine.name = "second".to_owned();
        machine.start(&["up", "--tls-san=api.example.com", "--log-level=info"]);
        let nodes = "get nodes -o jsonpath={.items[*].metadata.name},{.items[*].spec.podCIDR}";
        let nodes = machine.kubectl(&format!("--tls-server-name=api.example.com {nodes}"));
        assert_eq!(nodes, "first,10.245.0.0/26");
        assert!(machine.log().contains(" INFO "));
    }
}
