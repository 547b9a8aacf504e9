//! `pintle keys rotate`.

use std::fs;
use std::process::Stdio;

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, output, wait_for_ok, wait_until};

use crate::join::{create, serve};
use crate::removal::await_rejection;

const ROTATE: [&str; 3] = ["keys", "rotate", "--grace=0s"];
const MOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const LEGACY_SECRET: &str =
    "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
    metadata: {name: legacy, annotations: {kubernetes.io/service-account.name: default}}}";
const LEGACY_TOKEN: &str = "get secret legacy -o go-template={{.data.token|base64decode}}";

fn read(machine: &Machine, name: &str) -> String {
    fs::read_to_string(machine.data_dir().join(name)).unwrap()
}

/// Repeats a kubectl command until it succeeds.
#[track_caller]
fn await_output(server: &Machine, command: &str) -> String {
    wait_for_ok(command, || server.try_kubectl(command))
}

/// A kubectl command that authenticates with a token, and trusts the CA in the server's file `old-ca`.
fn with_token(server: &Machine, token: &str) -> String {
    let url = server.url();
    format!(
        "--kubeconfig=/dev/null --server={url} --certificate-authority=old-ca --token={} get --raw /api",
        token.trim()
    )
}

/// Waits until extension API servers trust the present CAs, and no others.
fn await_published_cas(server: &Machine) {
    let published = "-n kube-system get configmap extension-apiserver-authentication -o jsonpath={.data.*client-ca-file}";
    for (key, file) in [
        ("", "pki/ca.crt"),
        ("requestheader-", "pki/front-proxy-ca.crt"),
    ] {
        server.await_kubectl(&published.replace('*', key), read(server, file).trim());
    }
}

#[test]
fn a_node_that_has_joined_again_after_a_rotation_starts_with_its_first_token() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut node) = (network.machine("one", 0), network.machine("node", 1));
    one.start(&["up"]);
    let first = create(&one, &[]);
    one.pintle(&ROTATE);
    node.start(&["join", "--token", &create(&one, &[])]);
    node.pintle(&["down"]);
    assert!(node.wait());
    node.start(&["join", "--token", &first]);
    wait_for_ok("status", || node.try_pintle(&["status"]));
}

mod long {
    use super::*;

    #[test]
    fn pods_and_a_node_outlast_an_interrupted_rotation() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut one, mut node) = (network.machine("one", 0), network.machine("node", 1));
        one.start(&["up"]);
        node.start(&["join", "--token", &create(&one, &[])]);
        await_output(&one, "get serviceaccount default");
        for machine in [&one, &node] {
            machine.import_image();
            let name = &machine.name;
            one.apply(&format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {{nodeName: {name},
             containers: [{{name: main, image: '{IMAGE}', command: [sleep, '1000']}}]}}}}"
            ));
        }
        one.apply(LEGACY_SECRET);
        let mounted = |server: &Machine, pod, file| {
            await_output(server, &format!("exec {pod} -- cat {MOUNT}/{file}"))
        };
        let tokens = |server: &Machine| {
            let [own, other] = ["one", "node"].map(|pod| mounted(server, pod, "token"));
            [own, other, await_output(server, LEGACY_TOKEN)].map(|it| with_token(server, &it))
        };
        let (old_tokens, old_ca) = (tokens(&one), read(&one, "pki/ca.crt"));
        fs::write(one.directory().join("old-ca"), &old_ca).unwrap();
        fs::write(
            one.directory().join("old-admin"),
            read(&one, "admin.kubeconfig"),
        )
        .unwrap();
        // A container runs before its ID is in the pod's status.
        one.await_kubectl(
            "get pods -o jsonpath={.items[*].status.phase}",
            "Running Running",
        );
        let containers = "get pods -o jsonpath={..containerID}";
        let before = [containers, "config current-context"].map(|it| one.kubectl(it));

        // The command and the server are killed in the first phase, and the node is away for the next attempt.
        let mut command = one.command(&one.program);
        let mut command = command.args(ROTATE).stdout(Stdio::null()).spawn().unwrap();
        wait_until(|| one.data_dir().join("pki/rotation.json").exists());
        command.kill().unwrap();
        command.wait().unwrap();
        one.kill();
        node.kill();
        one.respawn();
        one.wait_until_ready();
        wait_until(|| {
            let error = one
                .try_pintle(&["keys", "rotate", "--timeout=3s"])
                .unwrap_err();
            error.contains("the node node has not followed")
        });
        let error = one
            .try_pintle(&["token", "create", "--role=server"])
            .unwrap_err();
        assert!(error.contains("being rotated"), "{error}");
        node.respawn();
        one.pintle(&["keys", "rotate", "--until=switch"]);
        one.kubectl("--kubeconfig=old-admin get nodes");
        one.kubectl(&old_tokens[1]);

        one.pintle(&ROTATE);
        await_rejection(&one, "--kubeconfig=old-admin get --raw /api");
        old_tokens.iter().for_each(|it| await_rejection(&one, it));
        // A client that still has the old CA verifies the server.
        wait_until(|| tokens(&one).iter().all(|it| one.try_kubectl(it).is_ok()));
        let ca = read(&one, "pki/ca.crt");
        assert!(!ca.contains(&old_ca) && ca == read(&node, "pki/ca.crt"));
        wait_until(|| mounted(&one, "node", "ca.crt") == ca);
        await_published_cas(&one);
        assert_eq!(
            [containers, "config current-context"].map(|it| one.kubectl(it)),
            before
        );
        assert!(!one.kubectl("get nodes -o yaml").contains("key-rotation"));

        // The node's command line still has the token of the old CA.
        node.stop();
        node.respawn();
        node.wait_until_ready();
        let mut late = network.machine("late", 1);
        late.start(&["join", "--token", &create(&one, &[])]);
    }

    #[test]
    fn a_rotation_shuts_a_removed_server_out() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let one = serve(&network, "one", &[]);
        let [mut two, mut gone] = ["two", "gone"].map(|name| network.machine(name, 0));
        let token = create(&one, &["--role=server"]);
        for machine in [&mut two, &mut gone] {
            machine.start(&["join", "--no-node", "--token", &token]);
        }
        let removed = output(
            one.command(&one.program).args(["server", "remove", "gone"]),
            DEADLINE,
        )
        .unwrap();
        assert!(String::from_utf8_lossy(&removed.stderr).contains("`pintle keys rotate`"));
        result(removed).unwrap();
        gone.kill();
        // Whether each port accepts a certificate from the removed server's disk.
        let accepts = |server: &Machine| {
            [
                (2379, "apiserver-etcd-client", "version"),
                (2380, "etcd/peer", "version"),
                (6443, "admin", "api"),
            ]
            .map(|(port, stem, path)| {
                let mut curl = gone.command("curl");
                curl.args(["--silent", "--insecure", "--write-out", "\n%{http_code}"]);
                curl.args(["--cert", &format!("pintle-data/pki/{stem}.crt")]);
                curl.args(["--key", &format!("pintle-data/pki/{stem}.key")]);
                curl.arg(format!("https://{}:{port}/{path}", server.address));
                let printed = output(&mut curl, DEADLINE).unwrap().stdout;
                !printed.ends_with(b"\n000") && !printed.ends_with(b"\n401")
            })
        };
        assert_eq!([&one, &two].map(accepts), [[true; 3]; 2]);

        one.pintle(&["keys", "rotate", "--until=trust"]);
        two.pintle(&ROTATE);
        assert_eq!([&one, &two].map(accepts), [[false; 3]; 2]);
        for name in ["ca.key", "etcd/ca.key", "front-proxy-ca.key", "sa.key"] {
            let [first, second, old] =
                [&one, &two, &gone].map(|it| read(it, &format!("pki/{name}")));
            assert!(first == second && first != old, "{name}");
        }
        assert!(!one.pintle(&["token", "list"]).contains("server"));

        // A server that joins afterwards gets the new keys.
        gone.pintle(&["server", "reset"]);
        gone.start(&[
            "join",
            "--no-node",
            "--token",
            &create(&two, &["--role=server"]),
        ]);
        gone.kubectl("get namespaces");
    }

    #[test]
    fn a_restore_to_a_time_within_a_rotation_keeps_the_new_keys() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut one = serve(&network, "one", &["--point-in-time-restore"]);
        fs::write(one.directory().join("old-ca"), read(&one, "pki/ca.crt")).unwrap();
        await_output(&one, "get serviceaccount default");
        one.apply(LEGACY_SECRET);
        let old_token = await_output(&one, LEGACY_TOKEN);
        one.pintle(&["keys", "rotate", "--until=trust"]);
        let within = jiff::Timestamp::now().to_string();
        one.pintle(&ROTATE);
        let rotated = read(&one, "pki/ca.key");
        one.stop();

        one.pintle(&["snapshot", "restore", "--to", &within]);
        one.respawn();
        one.wait_until_ready();
        assert_eq!(read(&one, "pki/ca.key"), rotated);
        await_rejection(&one, &with_token(&one, &old_token));
        wait_until(|| {
            let token = await_output(&one, LEGACY_TOKEN);
            one.try_kubectl(&with_token(&one, &token)).is_ok()
        });
        await_published_cas(&one);
        one.pintle(&ROTATE);
        assert_ne!(read(&one, "pki/ca.key"), rotated);
    }
}
