//! Tilt and Docker on a local cluster, as an ordinary user: the procedures of docs/start/own-images.md.

use std::fs;
use std::path::Path;

use harness::{netns, wait_for, wait_until};
use serde_json::json;

use crate::laptop::Laptop;

const PAGE: &str = include_str!("../../../docs/start/own-images.md");
const DOCKERFILE: &str = r#"FROM scratch
ADD layer.tar /
COPY site /srv
COPY edition /
CMD ["httpd", "-f", "-h", "/srv"]
"#;
const ENVIRONMENT: &str =
    "export DOCKER_HOST=unix:///run/engine/socket TILT_DISABLE_ANALYTICS=1 DO_NOT_TRACK=1; cd app";
const POD_NAMES: &str = "get pods -l app=my-app -o name";

#[test]
fn tilt_builds_deploys_and_updates_an_application() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    write_project(laptop.home());
    let user = laptop.user();
    let tilt = std::env::var("PINTLE_TEST_TILT").expect("`cargo xtask test drills` sets it");
    user.install("tilt", Path::new(&tilt));
    user.install("docker", Path::new("/usr/bin/docker"));
    let run = |script: &str| user.run(&format!("{ENVIRONMENT}; {script}"));
    start_docker();
    run("pintle cluster create dev --nodes 1 --registry");

    run(
        "docker build -t my-app .; pintle cluster load dev my-app; kubectl run loaded --image=my-app",
    );
    run("docker build -t localhost:5001/my-app:2 .; docker push localhost:5001/my-app:2");
    run("kubectl run pushed --image=localhost:5001/my-app:2");
    for pod in ["loaded", "pushed"] {
        laptop.await_kubectl(&format!("exec {pod} -- cat /srv/index.html"), "one");
    }

    // It ends with the test's PID namespace.
    run("tilt up --stream > ../tilt.log 2>&1 &");
    let await_page = |expected: &str| {
        let look = || user.run("curl -s --max-time 5 localhost:8000 || true; cat tilt.log");
        wait_for("Tilt's port to serve the page", look, |it| {
            it.starts_with(expected)
        });
    };
    await_page("one");
    let image = laptop.kubectl("get deployment my-app -o jsonpath={..image}");
    assert!(image.starts_with("localhost:5001/my-app:tilt-"), "{image}");

    let first_pod = laptop.kubectl(POD_NAMES);
    run("echo two > site/index.html");
    await_page("two");
    assert_eq!(laptop.kubectl(POD_NAMES), first_pod);

    run("echo second >> edition");
    let look = || {
        run(
            "kubectl exec deployment/my-app -- cat /edition || true; kubectl get all; cat ../tilt.log",
        )
    };
    wait_for("the new image to run", look, |it| {
        it.starts_with("first\nsecond")
    });
    run("echo three > site/index.html");
    await_page("three");

    run("tilt down");
    wait_until(|| laptop.kubectl(POD_NAMES).is_empty());
}

/// The application, with the manual's Tiltfile.
fn write_project(home: &Path) {
    let project = home.join("app");
    fs::create_dir_all(project.join("site")).unwrap();
    fs::copy(home.join("layer.tar"), project.join("layer.tar")).unwrap();
    let (_, rest) = PAGE.split_once("# Tiltfile\n").unwrap();
    let (tiltfile, _) = rest.split_once("```").unwrap();
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "my-app"},
        "spec": {
            "selector": {"matchLabels": {"app": "my-app"}},
            "template": {
                "metadata": {"labels": {"app": "my-app"}},
                "spec": {"terminationGracePeriodSeconds": 1, "containers": [{"name": "web", "image": "my-app"}]},
            },
        },
    });
    for (name, text) in [
        (
            "Tiltfile",
            format!("version_settings(check_updates=False)\n{tiltfile}"),
        ),
        ("Dockerfile", DOCKERFILE.to_owned()),
        ("deployment.yaml", deployment.to_string()),
        ("edition", "first\n".to_owned()),
        ("site/index.html", "one\n".to_owned()),
    ] {
        fs::write(project.join(name), text).unwrap();
    }
}

/// Starts an engine for the user's group. It has no network, its files are in memory, and it ends with the test.
fn start_docker() {
    netns::script(
        "mount -t tmpfs -o mode=755 none /run
         mkdir /run/engine
         cd /run/engine
         echo '{}' > daemon.json
         unshare --mount sh -c 'mount -t tmpfs none /opt && exec \"$@\"' sh \
             /usr/sbin/dockerd --config-file daemon.json --host unix://$PWD/socket --group you --data-root $PWD/data \
             --storage-driver vfs --bridge none --iptables=false --ip-forward=false > log 2>&1 &",
    )
    .unwrap();
    let ask = || {
        netns::script(
            "/usr/bin/docker --host unix:///run/engine/socket version || ! cat /run/engine/log >&2",
        )
    };
    wait_for("Docker to start", ask, Result::is_ok).unwrap();
}
