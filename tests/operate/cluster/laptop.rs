//! A machine with one uplink and a user's home directory, on which a test runs `pintle cluster`.

#![allow(dead_code, reason = "two test binaries share this module")]

#[path = "laptop/user.rs"]
pub(crate) mod user;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::machines::{IMAGE, result};
use harness::{DEADLINE, netns, output, wait_for};
use serde_json::{Value, json};

/// Dropping it deletes its clusters, whose cgroups would outlive the test's namespaces.
pub(crate) struct Laptop {
    directory: tempfile::TempDir,
    /// It holds `/etc` and root's home directory once there is a [`user::User`].
    system: tempfile::TempDir,
}

impl Laptop {
    /// Reruns the calling test in namespaces of its own, as [`harness::machines::Network::isolated`] does. Only its single
    /// commands have a time limit.
    pub(crate) fn isolated() -> Option<Self> {
        if !netns::is_isolated() {
            let test = std::thread::current().name().unwrap().to_owned();
            let mut again = netns::reexec().unwrap();
            let done = again.args([&test, "--exact", "--nocapture"]).output();
            let done = done.unwrap();
            let printed = [done.stdout, done.stderr].concat();
            let printed = String::from_utf8_lossy(&printed);
            assert!(done.status.success(), "{printed}");
            return None;
        }
        netns::machine().unwrap();
        netns::script("echo 0 > /proc/sys/net/ipv4/ip_forward").unwrap();
        let directory = tempfile::tempdir().unwrap();
        harness::image::write(directory.path(), IMAGE).unwrap();
        let system = tempfile::tempdir().unwrap();
        Some(Self { directory, system })
    }

    /// Gives the home directory to an ordinary user with sudo. It replaces `/etc` with a copy, so it comes first.
    pub(crate) fn user(&self) -> user::User {
        user::User::create(self.system.path(), self.home(), self.state_dir())
    }

    /// The home and working directory. It has the archive `image.tar` of [`IMAGE`].
    pub(crate) fn home(&self) -> &Path {
        self.directory.path()
    }

    /// A scratch directory outside the home directory, which nodes therefore see.
    pub(crate) fn outside(&self) -> &Path {
        self.system.path()
    }

    pub(crate) fn state_dir(&self) -> PathBuf {
        self.home().join("clusters")
    }

    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.env_clear().current_dir(self.home());
        command.env("PATH", std::env::var_os("PATH").unwrap());
        command.env("HOME", self.home());
        command.env("PINTLE_CLUSTER_DIR", self.state_dir());
        command
    }

    /// `pintle cluster` with arguments that are separated by spaces.
    pub(crate) fn cluster_command(&self, arguments: &str) -> Command {
        let mut command = self.command(harness::binary("pintle").unwrap());
        command.arg("cluster").args(arguments.split(' '));
        command
    }

    /// Its stdout, or its stderr if it fails.
    pub(crate) fn try_cluster(&self, arguments: &str) -> Result<String, String> {
        result(output(&mut self.cluster_command(arguments), DEADLINE * 2).unwrap())
    }

    pub(crate) fn cluster(&self, arguments: &str) -> String {
        let done = self.try_cluster(arguments);
        done.unwrap_or_else(|error| panic!("pintle cluster {arguments}: {error}"))
    }

    /// Asserts that a command fails with a message that has `expected` in it.
    pub(crate) fn refused(&self, arguments: &str, expected: &str) {
        let error = self.try_cluster(arguments).unwrap_err();
        assert!(error.contains(expected), "{arguments}: {error}");
    }

    /// The entries of `pintle cluster list`.
    pub(crate) fn list(&self) -> Vec<Value> {
        serde_json::from_str(&self.cluster("list -o json")).unwrap()
    }

    pub(crate) fn try_kubectl(&self, arguments: &str) -> Result<String, String> {
        let mut command = self.command(harness::peers::kubectl().unwrap());
        result(output(command.args(arguments.split(' ')), DEADLINE).unwrap())
    }

    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        let done = self.try_kubectl(arguments);
        done.unwrap_or_else(|error| panic!("kubectl {arguments}: {error}"))
    }

    /// Repeats a kubectl command until its output has `expected` in it.
    pub(crate) fn await_kubectl(&self, arguments: &str, expected: &str) {
        let what = format!("kubectl {arguments} to print {expected:?}");
        let run = || self.try_kubectl(arguments);
        wait_for(&what, run, |it| {
            it.as_ref().is_ok_and(|text| text.contains(expected))
        })
        .unwrap();
    }

    /// Applies an object in the current context.
    pub(crate) fn apply(&self, object: &Value) {
        fs::write(self.home().join("object.json"), object.to_string()).unwrap();
        self.kubectl("apply --validate=false -f object.json");
    }

    /// The links, addresses, routes, rules, mounts and run-time files of the host, and its Pintle processes.
    pub(crate) fn traces(&self) -> String {
        netns::script(
            "ip -brief link | cut -d' ' -f1; ip -4 -brief address; ip -4 route show table all; nft -s list ruleset
             cat /proc/sys/net/ipv4/ip_forward /proc/self/mountinfo; ls -A /run/pintle
             cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep -Ex 'run-(init|relay)' || true",
        )
        .unwrap()
    }

    /// The directories of the cgroup that a running cluster has.
    pub(crate) fn cgroups(&self, entry: &Value) -> Vec<PathBuf> {
        let own = fs::read_to_string(format!("/proc/{}/cgroup", entry["nodes"][0]["pid"])).unwrap();
        let name = own.split('/').find(|it| it.starts_with("pintle-cluster-"));
        let hierarchies = fs::read_dir("/sys/fs/cgroup").unwrap();
        let roots = hierarchies.map(|it| it.unwrap().path());
        let all = roots.chain(["/sys/fs/cgroup".into()]);
        let found: Vec<PathBuf> = all
            .map(|it| it.join(name.unwrap()))
            .filter(|it| it.exists())
            .collect();
        assert!(!found.is_empty());
        found
    }
}

impl Drop for Laptop {
    fn drop(&mut self) {
        for entry in fs::read_dir(self.state_dir())
            .into_iter()
            .flatten()
            .flatten()
        {
            let name = entry.file_name().into_string().unwrap();
            if std::thread::panicking() {
                let logs = format!("tail -n 20 {}/nodes/*/init.log", entry.path().display());
                println!("{}", netns::script(&logs).unwrap_or_default());
            }
            // The test may have left it in any state.
            let _ = self.try_cluster(&format!("delete {name}"));
        }
    }
}

/// A pod on a node that serves its directory `/srv` on port 80, with its name as the index page.
pub(crate) fn web_pod(name: &str, node: &str) -> Value {
    let script = "hostname > /srv/index.html; trap exit TERM; httpd -f -h /srv & wait";
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
        "spec": {
            "nodeSelector": {"kubernetes.io/hostname": node},
            "containers": [{"name": "web", "image": IMAGE, "command": ["sh", "-c", script]}],
        },
    })
}
