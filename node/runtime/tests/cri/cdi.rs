//! CDI devices in running containers.

use std::fs;
use std::path::Path;

use proto::cri::*;
use serde_json::json;

use crate::node::{Node, secured, shell, strings};

const PRIVATE_DIRECTORY: &str = r#"mount -t tmpfs run /var/run; ln -s "$DIR/cdi" /var/run/cdi"#;

/// Finds the root through the OCI state, copies a mounted file into it, and leaves a process behind.
const HOOK: &str = r#"
    bundle=$(sed 's/.*"bundle":"\([^"]*\)".*/\1/')
    root=$(sed 's/.*"root":{"path":"\([^"]*\)".*/\1/' "$bundle/config.json")
    cp "$root/opt/firmware" "$root/$COPY"
    sleep 1000 &
"#;

const PROBE: &str =
    "echo $CARD; head -c 3 /dev/card | wc -c; cat /opt/firmware /hooked; id -G | grep -ow 4242
    for file in /opt/firmware /hooked; do touch $file 2>/dev/null && echo rw || echo ro; done
    pidof sleep; ls /proc/self/fd | xargs";

fn write_specs(directory: &Path) {
    let hooks = |script: &str| {
        json!([{
            "hookName": "createContainer", "path": "/bin/sh", "args": ["sh", "-ec", script],
            "env": ["PATH=/usr/bin:/bin", "COPY=hooked"],
        }])
    };
    let (firmware, specs) = (directory.join("firmware"), directory.join("cdi"));
    let spec = json!({"cdiVersion": "0.7.0", "kind": "pintle.test/card", "devices": [
        {"name": "good", "containerEdits": {
            "env": ["CARD=good"],
            "deviceNodes": [{"path": "/dev/card", "hostPath": "/dev/zero"}],
            "mounts": [{"hostPath": firmware, "containerPath": "/opt/firmware", "options": ["bind", "ro"]}],
            "additionalGids": [4242],
            "hooks": hooks(HOOK),
        }},
        {"name": "failing", "containerEdits": {"hooks": hooks("echo overheated >&2; exit 3")}},
    ]});
    fs::write(firmware, "v1\n").unwrap();
    fs::create_dir(&specs).unwrap();
    fs::write(specs.join("card.json"), spec.to_string()).unwrap();
    fs::write(specs.join("broken.json"), "{").unwrap();
}

fn with_device(mut config: ContainerConfig, name: &str) -> ContainerConfig {
    let name = format!("pintle.test/{name}");
    config.cdi_devices = vec![CdiDevice { name }];
    config
}

#[tokio::test]
async fn a_cdi_device_edits_or_fails_only_its_container() {
    let mut node = Node::start_with(PRIVATE_DIRECTORY, write_specs).await;
    let options = |pid: NamespaceMode| NamespaceOption {
        pid: pid.into(),
        ..NamespaceOption::default()
    };
    let mut config = node.pod_config("cdi");
    // The host's resolv.conf may be in the covered directory.
    config.dns_config.get_or_insert_default().servers = strings(&["127.0.0.1"]);
    let linux = config.linux.get_or_insert_default();
    linux
        .security_context
        .get_or_insert_default()
        .namespace_options = Some(options(NamespaceMode::Pod));
    let pod = node.pod(config).await;

    let request = CreateContainerRequest {
        pod_sandbox_id: pod.clone(),
        config: Some(with_device(shell("true"), "broken=0")),
        sandbox_config: None,
    };
    let error = node.cri.create_container(request).await.unwrap_err();
    assert!(error.message().contains("broken.json"), "{error}");

    for (pid, root) in [(NamespaceMode::Container, "rw"), (NamespaceMode::Pod, "ro")] {
        let context = LinuxContainerSecurityContext {
            namespace_options: Some(options(pid)),
            readonly_rootfs: root == "ro",
            ..LinuxContainerSecurityContext::default()
        };
        let failing = with_device(secured("true", context.clone()), "card=failing");
        let error = node.start_error(&pod, failing).await;
        assert!(error.contains("overheated"), "{pid:?}: {error}");

        let good = with_device(secured(PROBE, context), "card=good");
        // Descriptor 3 is the directory that `ls` reads.
        let expected = format!("good\n3\nv1\nv1\n4242\nro\n{root}\n0 1 2 3\n");
        assert_eq!(node.output(&pod, good).await, (0, expected), "{pid:?}");
    }
    let plain = r#"[ -z "$CARD" ] && [ ! -e /dev/card ] && [ ! -e /hooked ]"#;
    assert_eq!(node.script(&pod, plain).await, (0, String::new()));
    node.end().await;
}
