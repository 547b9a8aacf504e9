//! The upgrade of docs/high-availability.md. It starts from the release in `PINTLE_RELEASED_BINARY`.
//!
//! The restart test takes the same steps from a copy of this build, so it cannot find an incompatibility.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use harness::machines::{IMAGE, Machine, Network};
use harness::wait_until;

use crate::backup::token;
use crate::servers::{await_voters, controllers_run};

const SERVERS: [&str; 3] = ["one", "three", "two"];
/// What changes when a pod or its container is replaced.
const CONTAINERS: &str = "get pods one three two -o jsonpath={.items[*].metadata.uid},{.items[*].status.containerStatuses[*]['containerID','restartCount','ready']}";

/// Applies a pod on a node, with the claim of its name at /data.
fn apply_pod(server: &Machine, name: &str, node: &str) {
    server.apply(&format!(
        "---
{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}},
  spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 16Mi}}}}}}}}
---
{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {{
  nodeSelector: {{kubernetes.io/hostname: {node}}}, terminationGracePeriodSeconds: 1,
  securityContext: {{runAsUser: 101, fsGroup: 102}},
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: {name}}}}}],
  containers: [{{name: main, image: '{IMAGE}', command: [sleep, '3600'], volumeMounts: [{{name: data, mountPath: /data}}]}}]}}}}"
    ));
}

/// Copies the pod's name to a file of its volume.
fn write(server: &Machine, pod: &str, file: &str) {
    server.await_kubectl(&format!("exec {pod} -- cp /etc/hostname /data/{file}"), "");
}

/// Three servers of the release, each with a pod of its name that has written the file `released`.
fn released_servers(network: &Network, program: &Path) -> [Machine; 3] {
    let mut servers = SERVERS.map(|name| network.machine(name, 0));
    for server in &mut servers {
        server.program = program.to_owned();
    }
    let [first, others @ ..] = &mut servers;
    first.start(&["up"]);
    let join = ["join", "--token", &token(first, "server")];
    others.iter_mut().for_each(|it| it.spawn(&join));
    others.iter_mut().for_each(Machine::wait_until_ready);
    await_voters(first, &SERVERS);
    controllers_run(first, "released");
    for server in &servers {
        server.import_image();
        apply_pod(server, &server.name, &server.name);
    }
    for pod in SERVERS {
        write(&servers[0], pod, "released");
    }
    servers[0].kubectl("wait --for=condition=Ready pods --all --timeout=2m");
    servers
}

/// Restarts a server with this build, while ConfigMaps are created through another. `written` counts them.
fn upgrade(server: &mut Machine, other: &Machine, written: &mut usize) {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        // Every write must succeed: a stopping leader hands over first.
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                other.kubectl(&format!("create configmap write-{written}"));
                *written += 1;
            }
        });
        let upgrading = scope.spawn(|| {
            server.stop();
            server.program = harness::binary("pintle").unwrap();
            server.respawn();
            server.wait_until_ready();
            await_voters(server, &SERVERS);
        });
        let upgraded = upgrading.join();
        is_done.store(true, Ordering::Relaxed);
        upgraded.unwrap();
    });
    wait_until(|| server.try_pintle(&["status"]).is_ok());
}

#[test]
fn three_servers_with_pods_and_volumes_are_upgraded_one_by_one() {
    if let Some(released) = harness::released_binary()
        && let Some(network) = Network::isolated()
    {
        replace_servers(&network, &released);
    }
}

#[test]
fn three_servers_with_pods_and_volumes_are_restarted_one_by_one() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let copy = network.directory().join("pintle");
    std::fs::copy(harness::binary("pintle").unwrap(), &copy).unwrap();
    replace_servers(&network, &copy);
}

fn replace_servers(network: &Network, old: &Path) {
    let mut servers = released_servers(network, old);
    let containers = servers[0].kubectl(CONTAINERS);
    assert_eq!(containers.matches("://").count(), 3, "{containers}");
    let mut written = 0;
    let [one, three, two] = &mut servers;

    // The release's controllers provision a volume for an upgraded node.
    upgrade(two, three, &mut written);
    apply_pod(two, "early", "two");
    write(two, "early", "upgraded");
    upgrade(one, two, &mut written);
    // Whichever server has them now provisions one for the release's node.
    apply_pod(one, "late", "three");
    write(one, "late", "upgraded");
    upgrade(three, one, &mut written);

    assert!(written > 0);
    for server in &servers {
        let names = server.kubectl("get configmaps -o name");
        assert_eq!(names.matches("/write-").count(), written);
        write(server, &server.name, "upgraded");
        let volumes = server.pintle(&["volume", "list"]);
        let count = if server.name == "one" { 1 } else { 2 };
        assert_eq!(volumes.matches("InUse").count(), count, "{volumes}");
    }
    let server = &servers[0];
    controllers_run(server, "upgraded");
    assert_eq!(server.kubectl(CONTAINERS), containers);
    for pod in ["early", "late"] {
        server.await_kubectl(&format!("exec {pod} -- cat /data/upgraded"), pod);
    }

    // New pods get the same volumes.
    server.kubectl("delete pods one three two");
    for pod in SERVERS {
        apply_pod(server, pod, pod);
    }
    for pod in SERVERS {
        let read = format!("exec {pod} -- cat /data/released /data/upgraded");
        server.await_kubectl(&read, &format!("{pod}\n{pod}"));
    }
}
