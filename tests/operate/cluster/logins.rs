//! Which registry logins a node's kubelet gets. Pulls with them are in the drills.

use std::fs;

use serde_json::json;

use super::laptop::Laptop;

const LOOKUP: &str = "shell dev -- env PINTLE_PULLED_IMAGE=registry.test/app PINTLE_LOCAL_HOST=/run/node/host.json \
                      docker-credential-pintle-host get";

#[test]
fn a_node_gets_the_users_logins_only_with_docker_config() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let logins = json!({"auths": {"registry.test": {"username": "me", "password": "hush"}}});
    let directory = laptop.home().join(".docker");
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("config.json"), logins.to_string()).unwrap();
    laptop.cluster("create dev");
    let refusal = laptop.cluster_command(LOOKUP).output().unwrap();
    let said = String::from_utf8_lossy(&refusal.stdout);
    assert!(said.contains("start it with DOCKER_CONFIG"), "{said}");

    let mut start = laptop.cluster_command("start dev");
    let started = start.env("DOCKER_CONFIG", directory).output().unwrap();
    assert!(started.status.success(), "{started:?}");
    assert!(laptop.cluster(LOOKUP).contains("hush"));
}
