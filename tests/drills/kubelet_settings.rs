//! The kubelet's settings take effect through `--kubelet-arg` (docs/applications/pods.md).

use std::fs;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, Registry, netns, output, wait_until};
use serde_json::json;

const UP: [&str; 3] = ["up", "--disable=gateway-api", "--bind-address=0.0.0.0"];

#[test]
fn a_cloud_provider_initializes_nodes_whose_serving_certificates_follow() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, mut node) = (network.machine("a", 0), network.machine("b", 0));
    let flags = [
        "--kubelet-arg=cloud-provider=external",
        "--kubelet-arg=rotate-server-certificates",
    ];
    server.start(&[&UP[..], &flags, &["--kubelet-arg=provider-id=test://a"]].concat());
    let token = server.pintle(&["token", "create"]);
    node.start(
        &[
            &[
                "join",
                "--token",
                token.trim(),
                "--kubelet-arg=provider-id=test://b",
            ][..],
            &flags,
        ]
        .concat(),
    );
    for machine in [&server, &node] {
        let name = &machine.name;
        let spec =
            format!("get node {name} -o jsonpath={{.spec.providerID}},{{.spec.taints[*].key}}");
        server.await_kubectl(
            &spec,
            &format!("test://{name},node.cloudprovider.kubernetes.io/uninitialized"),
        );
        let health = format!("get --raw /api/v1/nodes/{name}/proxy/healthz");
        server.await_kubectl(&health, "ok");

        let patch =
            json!({"status": {"addresses": [{"type": "ExternalDNS", "address": "cloud.test"}]}});
        server.kubectl(&format!(
            "patch node {name} --subresource=status -p {patch}"
        ));
        assert!(!serves_cloud_name(machine));
        wait_until(|| {
            for request in server.kubectl("get csr -o name").lines() {
                // The signer may be updating it.
                let _ = server.try_kubectl(&format!("certificate approve {request}"));
            }
            serves_cloud_name(machine)
        });
        server.await_kubectl(&health, "ok");
    }
    node.stop();
    node.respawn();
    wait_until(|| serves_cloud_name(&node));
}

fn serves_cloud_name(machine: &Machine) -> bool {
    let line = "s_client -connect 127.0.0.1:10250 -CAfile pintle-data/pki/ca.crt -verify_hostname cloud.test -verify_return_error";
    output(machine.command("openssl").args(line.split(' ')), DEADLINE)
        .unwrap()
        .status
        .success()
}

#[test]
fn credential_providers_image_ages_log_rotation_and_sysctls() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut machine = network.machine("a", 0);
    let directory = machine.directory().to_owned();
    harness::image::write(&directory, IMAGE).unwrap();
    let registry = Registry::start(&directory).unwrap();
    // The same files behind a password, on the machine's loopback. The server ends with the test's PID namespace.
    fs::write(directory.join("httpd.conf"), "/:node:secret\n").unwrap();
    netns::script(&format!(
        "ip netns exec {} busybox httpd -p 127.0.0.1:5000 -h {} -c {}/httpd.conf >/dev/null 2>&1",
        machine.namespace,
        registry.files().display(),
        directory.display()
    ))
    .unwrap();
    let version = "credentialprovider.kubelet.k8s.io/v1";
    let response = json!({
        "apiVersion": version, "kind": "CredentialProviderResponse", "cacheKeyType": "Registry",
        "auth": {"127.0.0.1:5000": {"username": "node", "password": "secret"}},
    });
    let providers = json!({"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig", "providers": [{
        "name": "echo", "args": [response.to_string()], "apiVersion": version,
        "matchImages": ["127.0.0.1:5000"], "defaultCacheDuration": "1m",
    }]});
    let config = json!({
        "kind": "KubeletConfiguration", "imageMinimumGCAge": "1s", "imageMaximumGCAge": "5s",
        "containerLogMaxSize": "1Ki", "containerLogMaxFiles": 2, "containerLogMonitorInterval": "3s",
        "allowedUnsafeSysctls": ["kernel.msg*"],
        "evictionHard": {"memory.available": "1Mi"}, "mergeDefaultEvictionSettings": true,
    });
    fs::write(directory.join("providers.json"), providers.to_string()).unwrap();
    fs::write(directory.join("kubelet.json"), config.to_string()).unwrap();
    let flags = [
        "--kubelet-arg=config=kubelet.json",
        "--kubelet-arg=image-credential-provider-config=providers.json",
        "--kubelet-arg=image-credential-provider-bin-dir=/bin",
    ];
    machine.start(&[UP, flags].concat());
    assert!(!machine.log().contains("no effect"), "{}", machine.log());

    let image = "127.0.0.1:5000/busybox:1";
    machine.try_pintle(&["image", "pull", image]).unwrap_err();
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {
        "containers": [{"name": "c", "image": image, "command": ["sh", "-c", "while seq 100; do sleep 1; done"]}],
        "securityContext": {"sysctls": [{"name": "kernel.msgmax", "value": "4321"}]},
    }});
    machine.apply(&pod.to_string());
    machine.await_kubectl("exec a -- cat /proc/sys/kernel/msgmax", "4321");
    let effective = machine.kubectl("get --raw /api/v1/nodes/a/proxy/configz");
    for threshold in [r#""memory.available":"1Mi""#, r#""nodefs.available":"1Gi""#] {
        assert!(effective.contains(threshold), "{effective}");
    }
    for switch in [
        r#""enableServer":true"#,
        r#""enableDebuggingHandlers":true"#,
    ] {
        assert!(effective.contains(switch), "{effective}");
    }

    let uid = machine.kubectl("get pod a -o jsonpath={.metadata.uid}");
    let logs = machine.data_dir().join(format!("logs/default_a_{uid}/c"));
    let mut seen = std::collections::BTreeSet::new();
    wait_until(|| {
        let names = Vec::from_iter(
            fs::read_dir(&logs)
                .unwrap()
                .map(|it| it.unwrap().file_name()),
        );
        assert!(names.len() <= 2, "{names:?}");
        seen.extend(names);
        seen.len() > 3
    });

    let has_image = || machine.pintle(&["image", "ls"]).contains("busybox");
    assert!(has_image());
    machine.kubectl("delete pod a --now");
    wait_until(|| !has_image());
}
