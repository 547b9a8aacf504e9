//! The exercises, as an ordinary user with sudo does them.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::Path;

use harness::{DEADLINE, netns, output};

use crate::laptop::Laptop;
use crate::laptop::user::User;

const EXERCISES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/exercises");
const NEARLY_RIGHT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/exercises");
/// The user's current context, which no exercise may use or change.
const KUBECONFIG: &str = "current-context: work
contexts: [{name: work, context: {cluster: work}}]
clusters: [{name: work, cluster: {server: 'http://127.0.0.1:8080'}}]
";

#[test]
fn cluster() {
    solve_all("cluster");
}

#[test]
fn networking() {
    solve_all("networking");
}

#[test]
fn storage() {
    solve_all("storage");
}

#[test]
fn store() {
    solve_all("store");
}

#[test]
fn troubleshooting() {
    solve_all("troubleshooting");
}

#[test]
fn workloads() {
    solve_all("workloads");
}

#[test]
fn the_runner_lists_every_exercise_and_spares_a_cluster_that_it_did_not_make() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = learner(&laptop);
    let listed = user.run("exercises/run list");
    let domains = directories(Path::new(EXERCISES));
    assert_eq!(domains.len(), 6, "each domain needs a test above");
    for domain in domains {
        for name in directories(&Path::new(EXERCISES).join(domain)) {
            assert_eq!(listed.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }
    assert!(listed.matches("(broken)").count() >= 8, "{listed}");
    user.refused("exercises/run start nothing", "there is no exercise");
    user.refused("exercises/run check", "no exercise is started");
    user.refused("bash exercises/cluster/rbac/solution.sh", "run this with");

    user.run("exercises/run start rbac");
    assert!(user.run("exercises/run solution").starts_with("kubectl "));
    user.run(
        "export KUBECONFIG=~/.local/state/pintle-exercises/kubeconfig
         kubectl create clusterrolebinding all --clusterrole=cluster-admin --user=alice",
    );
    user.refused("exercises/run check >&2", "alice may delete pods");

    user.run("pintle cluster delete cka; pintle cluster create cka");
    for command in ["start rbac", "check", "solution --apply", "stop"] {
        user.refused(&format!("exercises/run {command}"), "was not made by");
    }
    user.refused("kubectl get namespace shop", "NotFound");
}

fn solve_all(domain: &str) {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let user = learner(&laptop);
    if domain == "cluster" {
        let helm = netns::script("command -v helm").expect("helm is on the PATH");
        user.install("helm", Path::new(helm.trim()));
    }
    let other_cluster = TcpListener::bind("127.0.0.1:8080").unwrap();
    other_cluster.set_nonblocking(true).unwrap();
    user.run(&format!(
        "mkdir .kube; echo -n \"{KUBECONFIG}\" > .kube/config"
    ));

    for name in directories(&Path::new(EXERCISES).join(domain)) {
        let run = |arguments: &[&str], code: i32| {
            let done = output(user.command("exercises/run").args(arguments), DEADLINE);
            let done = done.unwrap_or_else(|error| panic!("{name}: {error}"));
            let printed = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
            let context = format!("{name}, {arguments:?}: {printed}");
            assert_eq!(done.status.code(), Some(code), "{context}");
            printed
        };
        run(&["start", &name], 0);
        let complaint = run(&["check"], 1);
        assert!(complaint.starts_with("Not yet: "), "{name}: {complaint}");
        run(&["solution", "--apply"], 0);
        assert_eq!(run(&["check", "--wait", "180"], 0), "Solved.\n");
        user.run(&format!("nearly/run.sh exercises {domain} {name}"));
    }

    user.run("exercises/run stop");
    assert!(laptop.list().is_empty());
    assert_eq!(user.run("cat .kube/config"), KUBECONFIG);
    let connection = other_cluster.accept();
    assert_eq!(connection.unwrap_err().kind(), ErrorKind::WouldBlock);
}

/// A user with a copy of the exercises and their tests, since the checkout may be closed to other users.
fn learner(laptop: &Laptop) -> User {
    for (source, target) in [(EXERCISES, "exercises"), (NEARLY_RIGHT, "nearly")] {
        let copied = laptop.command("cp").args(["-r", source, target]).status();
        assert!(copied.unwrap().success());
    }
    laptop.user()
}

fn directories(parent: &Path) -> Vec<String> {
    let entries = fs::read_dir(parent).unwrap().map(Result::unwrap);
    let mut names: Vec<String> = entries
        .filter(|it| it.path().is_dir())
        .map(|it| it.file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert!(!names.is_empty(), "{}", parent.display());
    names
}
