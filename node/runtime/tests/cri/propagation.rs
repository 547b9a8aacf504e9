//! Mount propagation and recursive read-only mounts.

use proto::cri::*;

use crate::node::{Node, secured};

fn privileged(node: &Node, script: &str, mount: Mount) -> ContainerConfig {
    let context = LinuxContainerSecurityContext {
        privileged: true,
        ..LinuxContainerSecurityContext::default()
    };
    let mut config = secured(script, context);
    config.mounts = vec![Mount {
        host_path: node.path("volume").display().to_string(),
        container_path: "/volume".to_owned(),
        ..mount
    }];
    config
}

#[tokio::test]
async fn mounts_propagate_in_the_requested_directions() {
    use MountPropagation::{
        PropagationBidirectional, PropagationHostToContainer, PropagationPrivate,
    };
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("propagation")).await;
    let with = |propagation: MountPropagation| Mount {
        propagation: propagation.into(),
        ..Mount::default()
    };
    let config = privileged(&node, "true", with(PropagationBidirectional));
    let id = node.create(&pod, config).await;
    let error = node.start_container(&id).await.unwrap_err();
    assert!(error.message().contains("not a shared mount"), "{error}");

    node.on_host("mount -t tmpfs volume volume && mount --make-shared volume");
    let mut containers = Vec::new();
    for propagation in [
        PropagationPrivate,
        PropagationHostToContainer,
        PropagationBidirectional,
    ] {
        let config = privileged(&node, "exec sleep 1000", with(propagation));
        containers.push(node.run(&pod, config).await);
    }
    let mount = |name: &str| format!("mkdir {name} && mount -t tmpfs x {name} && touch {name}/f");
    node.on_host(&mount("volume/host"));
    for (id, name) in containers
        .iter()
        .zip(["/volume/private", "/volume/slave", "/volume/shared"])
    {
        assert_eq!(node.exec(id, &mount(name)).await, (0, String::new()));
    }
    let expected = [
        "private/f\n",
        "host/f shared/f slave/f\n",
        "host/f shared/f\n",
    ];
    for (id, expected) in containers.iter().zip(expected) {
        assert_eq!(node.exec(id, "cd /volume; echo */f").await.1, expected);
    }
    node.on_host(r#"cd volume; test "$(echo */f)" = "host/f shared/f""#);

    for (recursive_read_only, code) in [(false, 0), (true, 1)] {
        let mount = Mount {
            readonly: true,
            recursive_read_only,
            ..Mount::default()
        };
        let config = privileged(&node, "touch /volume/host/g", mount);
        assert_eq!(node.output(&pod, config).await.0, code);
    }
    node.end().await;
}
