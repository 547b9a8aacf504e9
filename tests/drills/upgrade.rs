//! The upgrades of docs/operate/upgrades.md. They start from the release in `PINTLE_RELEASED_BINARY`.
//!
//! The restart test takes the same steps from a copy of this build, so it cannot find an incompatibility.

mod defaults;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, output, wait_until};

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
    let join = ["join", "--token", &first.token("server")];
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

/// Runs `work` while ConfigMaps are created through a server. `written` counts them.
fn while_writing<T>(server: &Machine, written: &mut usize, work: impl FnOnce() -> T) -> T {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        // Every write must succeed: a stopping leader hands over first.
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                server.kubectl(&format!("create configmap write-{written}"));
                *written += 1;
            }
        });
        let done = catch_unwind(AssertUnwindSafe(work));
        is_done.store(true, Ordering::Relaxed);
        done.unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Restarts a server with this build, while another takes writes.
fn upgrade(server: &mut Machine, other: &Machine, written: &mut usize) {
    while_writing(other, written, || {
        server.stop();
        server.program = harness::binary("pintle").unwrap();
        server.respawn();
        server.wait_until_ready();
        await_voters(server, &SERVERS);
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

#[test]
fn three_servers_and_a_node_go_forward_back_and_forward_again() {
    let Some(released) = harness::released_binary() else {
        return;
    };
    let Some(network) = Network::isolated() else {
        return;
    };
    let build = harness::binary("pintle").unwrap();
    let mut machines = ["one", "three", "two", "node"].map(|name| network.machine(name, 0));
    for machine in &mut machines {
        machine.program = machine.directory().join("pintle");
        std::fs::copy(&released, &machine.program).unwrap();
    }
    let [first, others @ ..] = &mut machines;
    first.start(&["up"]);
    for (machine, role) in others.iter_mut().zip(["server", "server", "node"]) {
        machine.start(&["join", "--token", &first.token(role)]);
    }
    await_voters(first, &SERVERS);
    controllers_run(first, "released");
    let [one, three, two, node] = &machines;
    for machine in &machines {
        machine.import_image();
        apply_pod(one, &machine.name, &machine.name);
        write(one, &machine.name, "released");
    }
    one.kubectl("wait --for=condition=Ready pods --all --timeout=2m");
    let containers = CONTAINERS.replace(" one three two", "");
    let before = one.kubectl(&containers);
    // As the manual says, the new binary runs the command.
    let command = |machine: &Machine, argument: &str| {
        result(
            output(
                machine.command(&build).args(["upgrade", argument]),
                DEADLINE * 2,
            )
            .unwrap(),
        )
    };
    let mut written = 0;
    let mut step = |machine: &Machine, argument: &str| {
        wait_until(|| machine.try_pintle(&["status"]).is_ok());
        let other = if machine.name == "one" { two } else { one };
        let printed = while_writing(other, &mut written, || command(machine, argument));
        println!("{}: {printed:?}", machine.name);
        printed
    };
    let new = build.to_str().unwrap();
    assert!(
        step(node, new)
            .unwrap_err()
            .contains("servers go before nodes")
    );
    let crashing = network.directory().join("crashing");
    std::fs::write(
        &crashing,
        "#!/bin/sh\n[ \"$1\" = --version ] && echo pintle 99.0.0\n",
    )
    .unwrap();
    assert!(
        step(two, crashing.to_str().unwrap())
            .unwrap_err()
            .contains("rolled back")
    );
    for machine in &machines {
        step(machine, new).unwrap();
    }
    for machine in [node, two, three, one] {
        step(machine, "--rollback").unwrap();
        assert_eq!(
            machine.program.metadata().unwrap().len(),
            released.metadata().unwrap().len()
        );
    }
    controllers_run(one, "rolled-back");
    // The release restores a snapshot that this build has written.
    let file = network.directory().join("new.snapshot");
    result(
        output(
            one.command(&build).args(["snapshot", "save"]).arg(&file),
            DEADLINE,
        )
        .unwrap(),
    )
    .unwrap();
    node.pintle(&[
        "snapshot",
        "restore",
        "--data-dir=elsewhere",
        file.to_str().unwrap(),
    ]);
    assert!(step(one, new).unwrap().contains("Upgrade t"));
    assert!(
        command(one, "--finalize")
            .unwrap_err()
            .contains("upgrade three, two first")
    );
    for machine in [three, two, node] {
        step(machine, new).unwrap();
    }
    for machine in &machines {
        command(machine, "--finalize").unwrap();
        let read = format!("exec {} -- cat /data/released", machine.name);
        one.await_kubectl(&read, &machine.name);
    }
    controllers_run(one, "upgraded");
    assert_eq!(one.kubectl(&containers), before);
    for server in [one, two, three] {
        assert_eq!(
            server
                .kubectl("get configmaps -o name")
                .matches("/write-")
                .count(),
            written
        );
    }
    println!("{written} writes");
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
