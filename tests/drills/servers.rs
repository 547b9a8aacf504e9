//! The drills of docs/operate/high-availability.md.

use harness::machines::{Machine, Network};
use harness::{wait_for, wait_until};
use serde_json::Value;

const LEASE_HOLDER: &str =
    "-n kube-system get lease kube-controller-manager -o jsonpath={.spec.holderIdentity}";
const ENDPOINTS: &str = "get endpointslice kubernetes -o jsonpath={.endpoints[*].addresses[0]}";

/// The arguments that join a server without a node to the cluster of `server`.
fn joining(server: &Machine) -> Vec<String> {
    let token = server.pintle(&["token", "create", "--role=server"]);
    ["join", "--no-node", "--token", token.trim()]
        .map(str::to_owned)
        .into()
}

pub(crate) fn strs(arguments: &[String]) -> Vec<&str> {
    arguments.iter().map(String::as_str).collect()
}

/// Three servers without nodes; the second and third join at the same time.
fn three_servers(network: &Network) -> [Machine; 3] {
    let mut one = network.machine("one", 0);
    one.start(&["up", "--no-node", "--bind-address=0.0.0.0"]);
    one.kubectl("create secret generic first --from-literal=key=value");
    let arguments = joining(&one);
    let mut others = [network.machine("two", 0), network.machine("three", 1)];
    others.iter_mut().for_each(|it| it.spawn(&strs(&arguments)));
    others.iter_mut().for_each(Machine::wait_until_ready);
    let [two, three] = others;
    await_voters(&three, &["one", "three", "two"]);
    [one, two, three]
}

/// Waits until exactly these servers, in alphabetical order, are members, and all are healthy voters.
pub(crate) fn await_voters(machine: &Machine, names: &[&str]) {
    let list = || machine.try_pintle(&["server", "list", "-o", "json"]);
    let listed = wait_for("the voters", list, |last| {
        let listed = last.as_deref().unwrap_or("[]");
        let listed: Vec<Value> = serde_json::from_str(listed).unwrap();
        let is_voter = |it: &Value| it["role"] == "leader" || it["role"] == "follower";
        listed.iter().map(|it| &it["name"]).eq(names) && listed.iter().all(is_voter)
    });
    listed.unwrap();
}

fn has_the_secret(machine: &Machine) {
    machine.await_kubectl("get secret first -o jsonpath={.data.key}", "dmFsdWU=");
}

/// The controllers create every namespace's ServiceAccount.
pub(crate) fn controllers_run(machine: &Machine, namespace: &str) {
    machine.kubectl(&format!("create namespace {namespace}"));
    let get = format!("-n {namespace} get serviceaccount default -o name");
    machine.await_kubectl(&get, "serviceaccount/default");
}

#[test]
fn a_dead_server_is_replaced() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, two, three] = three_servers(&network);
    two.await_kubectl(LEASE_HOLDER, "one");
    two.await_kubectl(ENDPOINTS, "10.99.0.1 10.99.0.2 10.99.1.3");
    one.kill();
    one.cut_off();
    controllers_run(&two, "while-dead");
    let error = two.try_pintle(&["status"]).unwrap_err();
    assert_eq!(error, "pintle status: found 1 problem\n");
    assert_ne!(two.kubectl(LEASE_HOLDER), "one");

    let mut new = network.machine("one", 1);
    let arguments = joining(&two);
    let error = new.try_pintle(&strs(&arguments)).unwrap_err();
    assert!(error.contains("`pintle server remove one`"), "{error}");
    assert!(!new.data_dir().exists());
    assert_eq!(
        two.pintle(&["server", "remove", "one"]),
        "removed server one\n"
    );
    new.start(&strs(&arguments));
    await_voters(&three, &["one", "three", "two"]);
    has_the_secret(&new);
    new.await_kubectl(ENDPOINTS, "10.99.0.2 10.99.1.3 10.99.1.4");

    // The old machine comes back under the same name, and must not disturb its replacement.
    one.reconnect();
    one.respawn();
    assert!(!one.wait());
    assert!(
        one.log().contains("was removed from its cluster"),
        "{}",
        one.log()
    );
    await_voters(&new, &["one", "three", "two"]);
    controllers_run(&new, "replaced");
}

#[test]
fn a_cluster_without_quorum_is_recovered_from_one_server() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, mut two, mut three] = three_servers(&network);
    three.kubectl("create configmap last");
    three.stop();
    let error = three.try_pintle(&["server", "recover"]).unwrap_err();
    assert!(error.contains("has not lost its majority"), "{error}");
    one.kill();
    two.kill();

    three.respawn();
    wait_until(|| three.log().contains("`pintle server recover`"));
    three.stop();
    let recovered = three.pintle(&["server", "recover"]);
    assert!(
        recovered.starts_with("three is the cluster's only server"),
        "{recovered}"
    );
    three.start(&["up", "--no-node"]);
    await_voters(&three, &["three"]);
    has_the_secret(&three);
    three.kubectl("get configmap last");
    controllers_run(&three, "recovered");

    let arguments = joining(&three);
    for machine in [&mut one, &mut two] {
        machine.pintle(&["server", "reset"]);
        machine.start(&strs(&arguments));
    }
    await_voters(&one, &["one", "three", "two"]);
    one.kubectl("get namespace recovered");
}

#[test]
fn a_server_follows_its_new_address() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [one, mut two, _three] = three_servers(&network);
    two.stop();
    harness::netns::script(&format!(
        "ip -n {0} address flush dev eth0
         ip -n {0} address add 10.99.0.20/24 dev eth0
         ip -n {0} route add default via 10.99.0.254",
        two.namespace
    ))
    .unwrap();
    two.respawn();
    two.wait_until_ready();
    await_voters(&one, &["one", "three", "two"]);
    one.await_kubectl(ENDPOINTS, "10.99.0.1 10.99.0.20 10.99.1.3");
    controllers_run(&two, "moved");
}

#[test]
fn a_cluster_of_the_last_release_grows_to_three_servers() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let archive = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/support/fixtures/565fbf1/golden-cluster.tar.xz"
    );
    assert!(
        one.command("tar")
            .args(["-xJf", archive])
            .status()
            .unwrap()
            .success()
    );
    one.start(&["up", "--no-node", "--bind-address=0.0.0.0"]);
    let list = "-n golden get configmaps,secrets,deployments,statefulsets,services -o jsonpath={.items[*].metadata.uid}";
    let objects = one.kubectl(list);
    assert!(objects.split(' ').count() > 5, "{objects}");
    let arguments = joining(&one);
    let mut others = [network.machine("two", 0), network.machine("three", 1)];
    others.iter_mut().for_each(|it| it.start(&strs(&arguments)));
    await_voters(&one, &["one", "three", "two"]);
    one.stop();
    for other in &others {
        other.await_kubectl(list, &objects);
    }
    controllers_run(&others[1], "grown");
}
