//! A node whose Node is deleted is shut out.

use std::fs::{self, File};
use std::process::Stdio;

use harness::machines::{IMAGE, Machine, Network};
use harness::{wait_for, wait_until};

use crate::join::{create, revoke, serve};

/// Copies a node's present kubeconfigs, and returns a kubectl command with each.
fn copy_credentials(node: &Machine, copy: &str) -> [String; 2] {
    [("kubelet", "get services"), ("kube-proxy", "get nodes")].map(|(user, command)| {
        let from = node.data_dir().join(format!("pki/{user}.kubeconfig"));
        fs::copy(from, node.directory().join(format!("{copy}-{user}"))).unwrap();
        format!("--kubeconfig={copy}-{user} {command}")
    })
}

/// Waits until the server responds with 401 to a kubectl command.
#[track_caller]
pub(crate) fn await_rejection(machine: &Machine, command: &str) {
    let error = || machine.try_kubectl(command).err().unwrap_or_default();
    wait_for(command, error, |it| it.contains("logged in"));
}

mod long {
    use super::*;

    #[test]
    fn a_deleted_node_is_shut_out_until_it_joins_with_a_token() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = serve(&network, "one", &[]);
        let (mut node, mut other) = (network.machine("node", 1), network.machine("other", 1));
        let token = create(&server, &[]);
        node.start(&["join", "--token", &token]);
        // As with an earlier release, the cluster has no record of the key of this node's kube-proxy.
        fs::copy(
            server.data_dir().join("admin.kubeconfig"),
            other.directory().join("admin"),
        )
        .unwrap();
        other.start(&["join", "--kubeconfig=admin"]);
        server.await_kubectl("get nodes -o name", "node/node\nnode/other");
        let (old, others) = (
            copy_credentials(&node, "old"),
            copy_credentials(&other, "old"),
        );
        for command in &old {
            node.kubectl(command);
        }
        let watched = node.directory().join("watched");
        let mut watch = node.command(harness::peers::kubectl().unwrap());
        watch.args([
            "--kubeconfig=old-kube-proxy",
            "get",
            "--raw",
            "/api/v1/namespaces?watch",
        ]);
        watch
            .stdin(Stdio::null())
            .stdout(File::create(&watched).unwrap());
        let mut watch = watch.spawn().unwrap();
        let read = || fs::read_to_string(&watched).unwrap();
        wait_until(|| read().contains("kube-system"));

        revoke(&server, &token);
        server.kubectl("delete node node");
        old.iter().for_each(|it| await_rejection(&node, it));
        server.kubectl("create namespace later");
        wait_until(|| watch.try_wait().unwrap().is_some());
        watch.wait().unwrap();
        assert!(!read().contains("later"));
        for command in &others {
            other.kubectl(command);
        }
        // A node that is deleted within moments of its start has exited by itself.
        node.kill();
        let error = node.try_pintle(&["join"]).unwrap_err();
        assert!(error.contains("rejects this node's certificate"), "{error}");
        let error = node.try_pintle(&["join", "--token", &token]).unwrap_err();
        assert!(error.contains("has been revoked"), "{error}");

        node.start(&["join", "--token", &create(&server, &[])]);
        server.await_kubectl("get nodes -o name", "node/node\nnode/other");
        other.stop();
        server.kubectl("delete node other");
        others.iter().for_each(|it| await_rejection(&other, it));
        server.stop();
        server.respawn();
        server.wait_until_ready();
        for command in copy_credentials(&node, "new") {
            node.kubectl(&command);
        }
        old.iter().for_each(|it| await_rejection(&node, it));
        others.iter().for_each(|it| await_rejection(&other, it));

        // The administrator's kubeconfig admits it again, too.
        other.respawn();
        server.await_kubectl("get nodes -o name", "node/node\nnode/other");
    }

    #[test]
    fn a_node_that_returns_with_another_pod_cidr_leaves_its_former_one() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut one = network.machine("one", 0);
        one.start(&["up"]);
        one.import_image();
        one.await_kubectl(
            "get serviceaccount default -o name",
            "serviceaccount/default",
        );
        one.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: web}}, spec: {{terminationGracePeriodSeconds: 1,
         containers: [{{name: main, image: '{IMAGE}', command: [sleep, '1000']}}]}}}}"
    ));
        let await_address = |prefix: &str| {
            let address = || one.kubectl("get pod web -o jsonpath={.status.podIP}");
            wait_for(prefix, address, |it| it.starts_with(prefix));
        };
        let register = |range: &str| {
            one.kubectl("delete node one");
            one.apply(&format!(
            "{{apiVersion: v1, kind: Node, metadata: {{name: one}}, spec: {{podCIDR: {range}}}}}"
        ));
        };
        await_address("10.244.0.");
        register("10.244.7.0/24");
        await_address("10.244.7.");

        // A wider range has the pod's address, but not its gateway.
        register("10.244.6.0/23");
        let routes = || one.shell("ip route");
        wait_for("the wider range", routes, |it| it.contains("10.244.6.0/23"));

        // No new pod sets the bridge up this time.
        one.kubectl("delete pod web");
        register("10.244.6.0/25");
        wait_for("the narrower range", routes, |it| {
            it.contains("10.244.6.0/25")
        });
        register("10.244.8.0/24");
        wait_until(|| !routes().contains("10.244.6.0/"));
    }
}
