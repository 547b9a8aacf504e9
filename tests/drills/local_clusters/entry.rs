//! The ways into a local cluster: as an ordinary user, under sudo, and through kubectl's current context.

use std::fs;
use std::process::Stdio;

use harness::{Signal, wait_until};
use serde_json::json;

use crate::laptop::user::{PASSWORD, User};
use crate::laptop::{Laptop, web_pod};

/// Gives the user a list of two kubeconfigs, whose current context is another cluster.
const AT_WORK: &str = "export KUBECONFIG=$HOME/first:$HOME/second
    echo 'current-context: work # mine' > first
    echo 'contexts: [{name: work, context: {cluster: office}}]' > second";
/// Runs the command that `create` has suggested in the file `said`.
const SUGGESTED: &str = "eval $(grep '^ *kubectl' said) -o name";

#[test]
fn an_ordinary_user_keeps_the_environment_and_shows_sudo_no_secret() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.refused(
        &format!("{AT_WORK}; pintle cluster create work"),
        "second already has a context",
    );
    let printed = user.run(&format!(
        "{AT_WORK}
         https_proxy=http://me:hush@127.0.0.1:9 pintle cluster create dev --image - < image.tar > said
         {SUGGESTED}
         kubectl config current-context
         stat -c %U first first.pintle-backup
         cat first.pintle-backup
         test ! -e .kube/config"
    ));
    assert_eq!(
        printed,
        "node/server-1\ndev\nyou\nyou\ncurrent-context: work # mine\n"
    );
    let record = fs::read_to_string(laptop.state_dir().join("dev/cluster.json")).unwrap();
    assert!(record.contains("me:hush@"), "{record}");
    let log = fs::read_to_string("/etc/sudo.log").unwrap();
    assert!(log.contains("create") && !log.contains("hush"), "{log}");

    user.run(
        r#"echo '#!/bin/sh
           echo $(id -un) $DOCKER_HOST $DOCKER_CONFIG > ~/asked; cat ~/image.tar' > .local/bin/docker
           chmod +x .local/bin/docker
           DOCKER_HOST=unix://$HOME/none.sock DOCKER_CONFIG=logins pintle cluster load dev app:1
           test "$(cat asked)" = "you unix://$HOME/none.sock logins"
           pintle cluster load dev <(cat image.tar)"#,
    );
    let piped = "echo in | pintle cluster shell dev -- sh -c 'cat; exit 7' || echo $?";
    assert_eq!(user.run(piped), "in\n7\n");
}

#[test]
fn sudo_asks_for_a_password_only_where_it_can_get_one() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.require_password();
    user.refused("pintle cluster list", "sudo has no terminal");
    user.refused(
        "PATH=~/.local/bin pintle cluster list",
        "failed to run sudo",
    );
    user.refused("pintle status", "found no running cluster");
    let in_background = user.run("script -qc 'set -m; pintle cluster list & wait' /dev/null");
    assert!(
        in_background.contains("sudo has no terminal"),
        "{in_background}"
    );
    let typed = user.run(&format!(
        "await() {{ until grep -qs $1 screen; do sleep 0.1; done; }}
         (await password; echo {PASSWORD}; await STATUS) | script -qefc 'pintle cluster list' screen"
    ));
    assert!(typed.contains("Local clusters need root"), "{typed}");
    user.run(&format!(
        "printf '#!/bin/sh\\necho {PASSWORD}' > ask; chmod +x ask
         SUDO_ASKPASS=~/ask pintle cluster list"
    ));
}

#[test]
fn the_suggested_command_reaches_the_cluster_under_sudo_and_in_root_shells() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    let pintle = ".local/bin/pintle cluster --state-dir clusters";
    let plain = format!(
        "{AT_WORK}; sudo {pintle} create plain > said; {SUGGESTED}; sudo {pintle} delete plain >&2"
    );
    assert_eq!(user.run(&plain), "node/server-1\n");
    for shell in ["su", "bash", "-E bash"] {
        let printed = user.run(&format!(
            "sudo {shell} <<'END'
             PATH=$PWD/.local/bin:$PATH
             {pintle} create dev > said; {SUGGESTED}
             kubectl config current-context
             {pintle} delete dev >&2\nEND"
        ));
        assert_eq!(printed, "node/server-1\ndev\n", "sudo {shell}");
    }
}

#[test]
fn commands_act_on_the_cluster_of_the_current_context() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.run("pintle cluster create dev --nodes 1");
    let status = user.run("pintle status 2>&1");
    assert!(
        status.starts_with("Using the local cluster dev"),
        "{status}"
    );
    user.run("pintle kubeconfig > own; kubectl --kubeconfig own get node node-1");
    user.run("pintle cluster kubeconfig dev > own; KUBECONFIG=own pintle token list");
    user.run("pintle doctor --pod >&2");

    let images = || laptop.cluster("shell dev node-1 -- pintle image ls");
    user.run("pintle image import --name mine:1 - < image.tar; pintle image ls | grep mine:1");
    assert!(images().contains("mine:1"));
    user.run("pintle image rm mine:1");
    assert!(!images().contains("mine:1"));

    snapshots_are_the_callers(&user);
    volume_archives_are_the_callers(&laptop, &user);
    a_volume_is_found_on_its_node(&laptop, &user);
    for command in [
        "server reset",
        "server remove server-1",
        "volume delete x",
        "volume import default/rows x --replace",
        "volume import default/rows x --move",
    ] {
        user.refused(
            &format!("pintle {command}"),
            "only deleted or replaced by name",
        );
    }
    user.refused(
        &format!("{AT_WORK}; pintle down"),
        "found no running cluster",
    );
    user.refused(
        "sed s/127.0.0.1/127.0.0.2/ .kube/config > namesake; KUBECONFIG=namesake pintle down",
        "found no running cluster",
    );
    user.run("kubectl config rename-context dev other");
    user.refused("pintle down --now", "pintle cluster stop dev");
    user.refused("pintle down --purge", "pintle cluster delete dev");
    // What `pintle up` has left here does not hide the running cluster.
    user.run("sudo install -d -m 700 pintle-data; pintle status; pintle kubectl get nodes; sudo rmdir pintle-data");
    user.run("pintle cluster stop dev --grace-period=0s");
    user.refused("pintle status", "pintle cluster start dev");
}

fn snapshots_are_the_callers(user: &User) {
    let owners = user.run(
        "mkdir -p new/below; ln -s new link; cd new/below
         for path in one ../two ~/link/three ~/more/; do pintle snapshot save $path >&2; done
         pintle snapshot verify one >&2
         pintle snapshot verify $(pintle snapshot save | cut -d' ' -f2) >&2
         stat -c %U one ../two ../three ~/more ~/more/*",
    );
    assert_eq!(owners, "you\n".repeat(5));
    user.refused("pintle snapshot save new/two", "exists already");
    user.refused(
        "sudo mkdir closed; pintle snapshot save closed/one",
        "Permission denied",
    );
}

fn volume_archives_are_the_callers(laptop: &Laptop, user: &User) {
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "rows"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    }));
    user.run(
        "pintle image import image.tar
         echo first > row; tar -cf in.tar row; pintle volume import default/rows in.tar",
    );
    let mut pod = web_pod("db", "server-1");
    pod["spec"]["volumes"] =
        json!([{"name": "rows", "persistentVolumeClaim": {"claimName": "rows"}}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "rows", "mountPath": "/rows"}]);
    laptop.apply(&pod);
    laptop.await_kubectl("exec db -- cat /rows/row", "first");
    let export = "pintle volume export default/rows out.tgz";
    user.refused(export, "a pod uses");
    let printed = user.run(&format!(
        "{export} --live >&2; stat -c %U out.tgz; tar -xOf out.tgz"
    ));
    assert_eq!(printed, "you\nfirst\n");
}

fn a_volume_is_found_on_its_node(laptop: &Laptop, user: &User) {
    laptop.apply(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "far", "annotations": {"volume.kubernetes.io/selected-node": "node-1"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    }));
    let list = || user.run("pintle volume list");
    wait_until(|| list().contains("Unused"));
    assert!(list().contains("default/rows"));
    user.run("pintle volume import default/far in.tar");
    let export = "pintle volume export default/far - | tar -xzO";
    assert_eq!(user.run(export), "first\n");

    user.run(
        "volume=$(kubectl get pv | grep default/far | cut -d' ' -f1)
         kubectl delete pvc far
         while kubectl get pv $volume; do sleep 0.2; done
         pintle volume restore default/far",
    );
    assert_eq!(user.run(export), "first\n");
}

#[test]
fn names_are_completed_logs_are_followed_and_deletion_goes_on_after_a_missing_name() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.run("pintle cluster create one; pintle cluster create two");
    let completed = user.run(
        "source <(pintle completion bash)
         COMP_WORDS=(pintle cluster node stop t) COMP_CWORD=4; _pintle pintle t stop; echo ${COMPREPLY[*]}",
    );
    assert_eq!(completed, "two\n");

    let path = laptop.home().join("followed");
    let mut follower = laptop.cluster_command("logs one -f");
    let mut follower = follower
        .stdout(fs::File::create(&path).unwrap())
        .spawn()
        .unwrap();
    let followed = || fs::read_to_string(&path).unwrap();
    let greeting = format!(
        "is ready at {}\n",
        laptop.list()[0]["api"].as_str().unwrap()
    );
    wait_until(|| followed().contains(&greeting));
    user.run("pintle cluster stop one; pintle cluster start one");
    wait_until(|| followed().matches(&greeting).count() == 2);
    assert!(!followed().contains("KUBECONFIG="));

    assert_eq!(
        user.run("pintle cluster delete nope two || echo $?"),
        "Deleted the cluster two.\n1\n"
    );
    assert_eq!(user.run("pintle cluster delete two --ignore-not-found"), "");
    user.refused("pintle cluster delete", "required");
    assert_eq!(
        user.run("pintle cluster delete --all"),
        "Deleted the cluster one.\n"
    );
    wait_until(|| follower.try_wait().unwrap().is_some());
    assert!(follower.wait().unwrap().success());
}

#[test]
fn a_create_that_ends_early_says_why() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = laptop.user();
    user.refused("pintle cluster create dev -- --disable traefik", "ingress");
    // As a terminal does, this signals the whole process group: here as soon as the relay is being started.
    let interrupted = "set -m; pintle cluster create dev --servers 3 &
        until [ -e clusters/dev/relay.log ]; do :; done; kill -INT -$!; wait $!";
    let as_root = "sudo -E env PATH=$PATH bash -c";
    user.refused(&format!("{as_root} '{interrupted}'"), "interrupted");

    let mut create = user.command("pintle");
    create.args(["cluster", "create", "dev", "--servers=3"]);
    let mut create = create.stderr(Stdio::piped()).spawn().unwrap();
    wait_until(|| laptop.state_dir().join("dev/relay.log").exists());
    harness::signal(&mut create, Signal::TERM).unwrap();
    let said = String::from_utf8(create.wait_with_output().unwrap().stderr).unwrap();
    assert!(said.contains("interrupted"), "{said}");
    assert!(laptop.list().is_empty());
}
