//! What the host can pull, a node can; and nodes share what they download.

mod server;

use std::fs;
use std::net::TcpListener;
use std::sync::atomic::Ordering::SeqCst;

use harness::{netns, wait_until};
use serde_json::json;

use crate::laptop::{Laptop, web_pod};
use server::{LOGIN, Server};

const APP: &str = "localhost:5000/app:1";
const HOSTING: &str = "-n kube-public get configmap local-registry-hosting -o jsonpath={.data.*}";

#[test]
fn a_node_pulls_through_the_hosts_loopback_settings_and_proxy() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    let server = Server::new(&laptop);
    server.listen("127.0.0.1:5000");
    server.listen("10.99.0.1:5000");
    user.run("HTTP_PROXY=http://me:hush@127.0.0.1:3128 NO_PROXY=10.99.0.1 pintle cluster create dev --subnet 10.213.1.0/24");
    laptop.cluster(&pull("dev", APP));

    let plain = pull("dev", "10.99.0.1:5000/app:1");
    laptop.refused(&plain, "server = \"http://10.99.0.1:5000\"");
    allow_http("10.99.0.1:5000");
    laptop.cluster(&plain);
    fs::remove_dir_all("/etc/containerd/certs.d").unwrap();
    laptop.refused(&plain, "HTTP response to HTTPS client");

    user.run("pintle cluster stop dev; pintle cluster start dev");
    allow_http("far.test");
    let proxied = pull("dev", "far.test/app:1");
    laptop.refused(&proxied, "the proxy 127.0.0.1:3128,");
    server.listen("127.0.0.1:3128");
    laptop.cluster(&proxied);

    let mut pod = web_pod("near", "server-1");
    pod["spec"]["hostNetwork"] = true.into();
    pod["spec"]["containers"][0] =
        json!({"name": "near", "image": APP, "command": ["sleep", "999"]});
    laptop.apply(&pod);
    let fetch = |host| format!("exec near -- wget -qO- http://{host}:5000/v2/app/manifests/1");
    laptop.await_kubectl(&fetch("10.99.0.1"), "schemaVersion");
    for host in ["127.0.0.1", "10.213.1.1"] {
        let error = laptop.try_kubectl(&fetch(host)).unwrap_err();
        assert!(error.contains("refused"), "{error}");
    }
    // A registry in the cluster comes before the host's.
    laptop.kubectl("exec near -- httpd -p 127.0.0.1:3128 -h /srv");
    laptop.refused(&pull("dev", "127.0.0.1:3128/app:1"), "not found");

    laptop.cluster("node disconnect dev server-1");
    laptop.refused(&pull("dev", APP), "refused");
    laptop.cluster("node connect dev server-1");
    laptop.cluster(&pull("dev", APP));
}

#[test]
fn only_a_registry_on_the_hosts_loopback_redirects_there() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    let server = Server::new(&laptop);
    for address in ["10.99.0.1:5000", "127.0.0.1:5000", "127.0.0.1:5001"] {
        server.listen(address);
    }
    allow_http("10.99.0.1:5000");
    let hosts = laptop.home().join("hosts");
    fs::write(&hosts, "127.0.0.1 localhost near.test\n").unwrap();
    netns::script(&format!("mount --bind {} /etc/hosts", hosts.display())).unwrap();
    user.run("pintle cluster create dev");
    for host in ["127.0.0.1", "localhost", "near.test"] {
        let image = format!("10.99.0.1:5000/moved-to-{host}:1");
        laptop.refused(&pull("dev", &image), "is on the host's loopback");
    }
    assert_eq!(server.config_downloads.load(SeqCst), 0);
    laptop.cluster(&pull("dev", "localhost:5000/moved-to-127.0.0.1:1"));
}

#[test]
fn pods_get_loaded_images_and_the_logins_that_the_owner_chooses() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.run("pintle cluster create dev");
    user.run("pintle cluster load dev image.tar --name my-app");
    run_pod(&laptop, "bare", "my-app", "running");
    let hint = user.run("pintle cluster load dev image.tar --name localhost:5000/app 2>&1");
    assert!(hint.contains("IfNotPresent"), "{hint}");
    run_pod(&laptop, "unpushed", "localhost:5000/app", "running");

    Server::new(&laptop).listen("127.0.0.1:5000");
    let private = "localhost:5000/private:1";
    run_pod(&laptop, "anonymous", private, "DOCKER_CONFIG");
    let login = json!({"auths": {"localhost:5000": {"auth": LOGIN}}});
    for (name, directory, file) in [
        ("podman", ".config/containers", "auth.json"),
        ("docker", ".docker", "config.json"),
    ] {
        user.run(&format!(
            "mkdir -p {directory}; echo '{login}' > {directory}/{file}"
        ));
        run_pod(&laptop, &format!("{name}-unasked"), private, "denied");
        user.run(&format!(
            "DOCKER_CONFIG={directory} pintle cluster start dev"
        ));
        run_pod(&laptop, name, private, "running");
        user.run(&format!("rm {directory}/{file}"));
    }

    user.run(r#"echo '{"credsStore": "ring"}' > .docker/config.json"#);
    run_pod(
        &laptop,
        "no-helper",
        private,
        "docker-credential-ring failed",
    );
    let helper = "#!/bin/sh\necho $(id -un) $(cat) > ~/asked\necho '{\"Username\": \"me\", \"Secret\": \"secret\"}'";
    fs::write(laptop.home().join("helper"), helper).unwrap();
    user.run("install helper .local/bin/docker-credential-ring");
    run_pod(&laptop, "helper", private, "running");
    assert_eq!(user.run("cat asked"), "you localhost:5000\n");
    user.run(&format!("pintle image pull {private}"));

    user.run(
        "pintle cluster stop dev --grace-period 0s; DOCKER_CONFIG=none pintle cluster start dev",
    );
    run_pod(&laptop, "withheld", private, "pull access denied");

    user.run("DOCKER_CONFIG=.docker pintle cluster start dev");
    run_pod(&laptop, "granted-live", private, "running");
    let said = user.run("DOCKER_CONFIG=none NO_PROXY=far.test pintle cluster start dev 2>&1");
    assert!(said.contains("NO_PROXY has no effect"), "{said}");
    run_pod(&laptop, "withheld-live", private, "pull access denied");
}

#[test]
fn nodes_and_clusters_download_a_layer_once() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    fs::create_dir(laptop.state_dir()).unwrap();
    let disk = laptop.state_dir().display().to_string();
    netns::script(&format!("mount -t tmpfs -o size=8g none {disk}")).unwrap();
    let server = Server::new(&laptop);
    server.listen("127.0.0.1:5000");
    let downloads = || server.layer_downloads.load(SeqCst);
    laptop.cluster("create first --nodes 1");
    server.is_paused.store(true, SeqCst);
    std::thread::scope(|scope| {
        scope.spawn(|| laptop.cluster(&pull("first server-1", APP)));
        scope.spawn(|| laptop.cluster(&pull("first node-1", APP)));
        wait_until(|| server.config_downloads.load(SeqCst) == 2);
        server.is_paused.store(false, SeqCst);
    });
    assert_eq!(downloads(), 1);
    laptop.cluster("delete first");

    let mirror = "[plugins.\"io.containerd.grpc.v1.cri\".registry.mirrors.\"far.test\"]\nendpoint = [\"http://localhost:5000\"]";
    let file = json!({"kind": "Cluster", "apiVersion": "kind.x-k8s.io/v1alpha4", "containerdConfigPatches": [mirror]});
    fs::write(laptop.home().join("kind.yaml"), file.to_string()).unwrap();
    laptop.cluster("create second --config kind.yaml");
    for image in ["localhost:5000/private:1", "localhost:5000/teaser:1"] {
        laptop.refused(&pull("second", image), "pull access denied");
    }
    let downloads_after_pull = |image| {
        laptop.cluster(&pull("second", image));
        laptop.cluster(&format!("shell second -- pintle image rm {image}"));
        downloads()
    };
    assert_eq!(downloads_after_pull(APP), 1);
    assert_eq!(downloads_after_pull("far.test/other:1"), 1);

    let damage =
        format!("echo damage | dd of=$(echo {disk}/.layer-cache/*) bs=1k seek=500 conv=notrunc");
    netns::script(&damage).unwrap();
    assert_eq!(downloads_after_pull(APP), 2);
    assert_eq!(downloads_after_pull(APP), 2);
    assert!(laptop.cluster("cache --clear").contains("Removed 1 layer"));
    assert_eq!(downloads_after_pull(APP), 3);

    let is_empty = || laptop.cluster("cache").contains(" 0 layers");
    assert!(!is_empty());
    netns::script(&format!("mount -o remount,size=2g {disk}")).unwrap();
    wait_until(is_empty);
    assert_eq!(downloads_after_pull(APP), 4);
    assert!(is_empty());
    laptop.cluster("delete second");
    netns::script(&format!("umount -l {disk}")).unwrap();
}

#[test]
fn a_registry_is_announced_and_lives_with_its_cluster() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    let _taken = TcpListener::bind("127.0.0.1:5001").unwrap();
    laptop.refused(
        "create dev --registry --registry-port 5001",
        "stop the program",
    );
    user.refused(
        "sudo env PATH=/none .local/bin/pintle cluster --state-dir clusters create dev --registry",
        "install the package",
    );
    assert!(laptop.list().is_empty());

    let created = user.run("pintle cluster create dev --registry");
    assert!(created.contains("localhost:5002"), "{created}");
    assert_eq!(laptop.kubectl(HOSTING), "host: \"localhost:5002\"\n");
    user.run("XDG_RUNTIME_DIR=$HOME skopeo copy --dest-tls-verify=false docker-archive:image.tar docker://localhost:5002/app:1");
    assert_eq!(user.run("ps -o user= -C docker-registry").trim(), "you");

    user.run("pintle cluster stop dev");
    let squatter = TcpListener::bind("127.0.0.1:5002").unwrap();
    let started = user.run("pintle cluster start dev 2>&1");
    assert!(
        started.contains("The registry cannot start yet"),
        "{started}"
    );
    drop(squatter);
    let pushed = "localhost:5002/app:1";
    wait_until(|| laptop.try_cluster(&pull("dev", pushed)).is_ok());

    user.run("pintle cluster create other --use-registry localhost:5002");
    assert_eq!(laptop.kubectl(HOSTING), "host: \"localhost:5002\"\n");
    laptop.cluster(&pull("other", pushed));
    user.run("pintle cluster delete dev");
    TcpListener::bind("127.0.0.1:5002").unwrap();
}

/// The arguments of `pintle cluster` for a pull on a cluster's node.
fn pull(node: &str, image: &str) -> String {
    format!("shell {node} -- pintle image pull {image}")
}

/// Writes a `hosts.toml` into the scratch `/etc` of a laptop with a user.
fn allow_http(registry: &str) {
    let directory = format!("/etc/containerd/certs.d/{registry}");
    fs::create_dir_all(&directory).unwrap();
    let settings = format!("server = \"http://{registry}\"");
    fs::write(format!("{directory}/hosts.toml"), settings).unwrap();
}

/// Runs a pod that pulls its image, until its container's state has `expected` in it.
fn run_pod(laptop: &Laptop, name: &str, image: &str, expected: &str) {
    laptop.kubectl(&format!(
        "run {name} --image={image} --image-pull-policy=Always -- sleep 999"
    ));
    let state = format!("get pod {name} -o jsonpath={{.status.containerStatuses[0].state}}");
    laptop.await_kubectl(&state, expected);
    laptop.kubectl(&format!("delete pod {name} --force"));
}
