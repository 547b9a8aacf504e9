//! Machines that run `pintle`, each in a network namespace, on subnets that the test's own namespace routes between.
//!
//! ```text
//! 10.99.0.N ── subnet0 (10.99.0.254) ── the test ── subnet1 (10.99.1.254) ── 10.99.1.N
//! ```

#![allow(
    clippy::unwrap_used,
    reason = "a fixture that cannot unwrap fails its test"
)]

mod files;
mod networking;

use std::cell::Cell;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::{DEADLINE, Process, Signal, control_plane, netns, output, wait_for, wait_for_ok};

/// The image that [`Machine::import_image`] provides: busybox.
pub const IMAGE: &str = "localhost/busybox:1";
/// What `up` and `join` print once they serve, with and without a node.
const READY: [&str; 2] = [control_plane::READY, " has joined."];

/// The router, and the directory of all machines' files.
pub struct Network {
    directory: tempfile::TempDir,
    machines: Cell<u8>,
}

impl Network {
    /// Reruns the calling test in namespaces of its own, and returns the network there. In the outer process it
    /// returns `None` once that run has passed.
    pub fn isolated() -> Option<Self> {
        let is_inside = netns::isolate().unwrap_or_else(|error| panic!("{error}"));
        is_inside.then(Self::new)
    }

    /// The network of a process that is already isolated.
    #[allow(
        clippy::new_without_default,
        reason = "it changes the namespaces of the process"
    )]
    pub fn new() -> Self {
        assert!(netns::is_isolated());
        netns::private_node_paths().unwrap();
        let setup = "echo 1 > /proc/sys/net/ipv4/ip_forward
            for subnet in 0 1; do
                ip link add subnet$subnet type bridge
                ip link set subnet$subnet address 02:00:00:00:00:0$subnet
                ip address add 10.99.$subnet.254/24 dev subnet$subnet
                ip link set subnet$subnet up
            done";
        netns::script(setup).unwrap();
        Self {
            directory: tempfile::tempdir().unwrap(),
            machines: Cell::new(0),
        }
    }

    /// For the test's own files.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Adds a machine with the host name `name` to subnet 0 or 1.
    pub fn machine(&self, name: &str, subnet: u8) -> Machine {
        self.machines.set(self.machines.get() + 1);
        let number = self.machines.get();
        let address = Ipv4Addr::new(10, 99, subnet, number);
        let link = format!("m{number}");
        netns::script(&format!(
            "ip netns add {link}
             ip link add {link} type veth peer name eth0 netns {link}
             ip link set {link} master subnet{subnet} up
             ip -n {link} address add {address}/24 dev eth0
             ip -n {link} link set lo up
             ip -n {link} link set eth0 up
             ip -n {link} route add default via 10.99.{subnet}.254"
        ))
        .unwrap();
        let directory = self.directory().join(&link);
        fs::create_dir(&directory).unwrap();
        Machine {
            name: name.to_owned(),
            address,
            program: crate::binary("pintle").unwrap(),
            namespace: link,
            directory,
            arguments: Vec::new(),
            boot_scripts: Vec::new(),
            process: None,
            mounts: None,
        }
    }
}

/// A machine. Dropping it removes its pods and data, and prints the end of its log if the test has failed.
pub struct Machine {
    /// Its host name, and that of its Node.
    pub name: String,
    /// Its address on the test's network.
    pub address: Ipv4Addr,
    /// The binary that it runs.
    pub program: PathBuf,
    /// The name of its network namespace, and of its link on the router.
    pub namespace: String,
    /// The working directory of its commands, so that they find `pintle-data` by default.
    directory: PathBuf,
    arguments: Vec<String>,
    boot_scripts: Vec<String>,
    process: Option<Process>,
    /// The process that holds its mount namespace, if it does not share the test's.
    mounts: Option<Process>,
}

impl Machine {
    /// The working directory of its commands.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The directory that it runs on.
    pub fn data_dir(&self) -> PathBuf {
        self.directory.join("pintle-data")
    }

    /// The URL of its API server.
    pub fn url(&self) -> String {
        format!("https://{}:6443", self.address)
    }

    /// What the latest `pintle up` or `pintle join` has printed.
    pub fn log(&self) -> String {
        self.process.as_ref().map(Process::log).unwrap_or_default()
    }

    /// Starts `pintle` with these arguments, and waits until it is ready.
    pub fn start(&mut self, arguments: &[&str]) {
        self.spawn(arguments);
        self.wait_until_ready();
    }

    /// Starts `pintle` with these arguments.
    pub fn spawn(&mut self, arguments: &[&str]) {
        assert!(!self.is_running(), "{} is running", self.name);
        self.arguments = arguments.iter().map(|it| (*it).to_owned()).collect();
        let mut command = self.command(&self.program);
        let log = self.directory.join("log");
        self.process = Some(Process::start(command.args(arguments), log));
    }

    /// Starts `pintle` again with the last arguments, without waiting.
    pub fn respawn(&mut self) {
        let arguments = self.arguments.clone();
        self.spawn(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    }

    /// Waits until the process serves, and fails as soon as it exits.
    #[track_caller]
    pub fn wait_until_ready(&mut self) {
        self.process.as_mut().unwrap().wait_for_line(&READY);
    }

    /// Whether its process is alive.
    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(Process::is_running)
    }

    /// Signals the process: `STOP` pauses it and `CONT` resumes it.
    pub fn signal(&mut self, signal: Signal) {
        self.process.as_mut().unwrap().signal(signal).unwrap();
    }

    /// Waits until the process has exited, and returns whether it succeeded.
    pub fn wait(&mut self) -> bool {
        self.process.as_mut().unwrap().wait().success()
    }

    /// Stops the process with SIGTERM; pods keep running.
    pub fn stop(&mut self) {
        self.signal(Signal::TERM);
        assert!(self.wait(), "{} failed to stop", self.name);
    }

    /// Kills the process; pods keep running.
    pub fn kill(&mut self) {
        if let Some(process) = &mut self.process {
            process.kill();
        }
    }

    /// Whether the latest `pintle up` or `pintle join` has printed that it serves.
    pub fn has_been_ready(&self) -> bool {
        self.times_ready() > 0
    }

    /// How often it has printed that. It does so again when it restarts itself, which keeps its PID.
    pub fn times_ready(&self) -> usize {
        let log = self.log();
        READY.iter().map(|line| log.matches(*line).count()).sum()
    }

    /// The ID that names its cgroup and its directory in `/run/pintle`.
    pub fn node_id(&self) -> String {
        let id = fs::read_to_string(self.data_dir().join("pintle.id"));
        id.as_deref().map_or("none", str::trim).to_owned()
    }

    /// Leaves the machine as after a boot: without processes, cgroups or firewall rules. Files and mounts stay.
    pub fn reset(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        self.kill();
        let id = self.node_id();
        let link = &self.namespace;
        let subnet = self.address.octets()[2];
        // The shims go first, so that they record no exit.
        netns::script(&format!(
            r#"cgroups() {{ find /sys/fs/cgroup/pintle-{id} /sys/fs/cgroup/*/pintle-{id} "$@" 2>/dev/null || true; }}
            ip link delete {link}
            while pids=$(ip netns pids {link}; cgroups -name cgroup.procs -exec cat {{}} +)
                [ -n "$pids$(cgroups -maxdepth 0)" ]
            do
                for pid in $pids; do [ "$pid" = 0 ] || kill -KILL "$pid" 2>/dev/null || true; done
                cgroups -depth -type d -delete
            done
            ip netns delete {link}
            ip netns add {link}
            ip link add {link} type veth peer name eth0 netns {link}
            ip link set {link} master subnet{subnet} up
            ip -n {link} link set lo up
            ip -n {link} link set eth0 up"#
        ))?;
        self.set_address(self.address);
        for script in &self.boot_scripts {
            self.try_shell(script)?;
        }
        Ok(())
    }

    /// Silently drops all of the machine's traffic.
    pub fn cut_off(&self) {
        netns::script(&format!("ip link set {} nomaster", self.namespace)).unwrap();
    }

    /// Ends [`Machine::cut_off`].
    pub fn reconnect(&self) {
        let link = &self.namespace;
        let subnet = self.address.octets()[2];
        netns::script(&format!("ip link set {link} master subnet{subnet}")).unwrap();
    }

    /// Gives the machine another address in its subnet.
    pub fn set_address(&mut self, address: Ipv4Addr) {
        let link = &self.namespace;
        let subnet = address.octets()[2];
        netns::script(&format!(
            "ip -n {link} -4 address flush dev eth0
             ip -n {link} address add {address}/24 dev eth0
             ip -n {link} route add default via 10.99.{subnet}.254
             ip -all netns exec ip neighbour flush all
             ip neighbour flush all"
        ))
        .unwrap();
        self.address = address;
    }

    /// A command that runs on the machine, with its host name and its administrator's kubeconfig.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        // `ip netns exec` would hide the cgroups.
        let mut command = Command::new("nsenter");
        let rename = r#"echo "$0" > /proc/sys/kernel/hostname && exec "$@""#;
        command
            .args(self.mount_namespace())
            .arg(format!("--net=/run/netns/{}", self.namespace))
            .args(["unshare", "--uts", "sh", "-c", rename, &self.name])
            .arg(program.as_ref())
            .current_dir(&self.directory)
            .env("HOME", &self.directory)
            // Unlike `--now`, it does no harm to an older binary.
            .env("PINTLE_STOP_NOW", "1")
            .env("KUBECONFIG", self.data_dir().join("admin.kubeconfig"));
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }

    /// Runs a `pintle` command to its end: its stdout, or its stderr if it fails.
    pub fn try_pintle(&self, arguments: &[&str]) -> Result<String, String> {
        result(output(self.command(&self.program).args(arguments), DEADLINE).unwrap())
    }

    /// The stdout of a `pintle` command that must succeed.
    pub fn pintle(&self, arguments: &[&str]) -> String {
        let done = self.try_pintle(arguments);
        done.unwrap_or_else(|error| panic!("pintle {arguments:?} on {}: {error}", self.name))
    }

    /// A new join token of this server, for the role `node` or `server`.
    pub fn token(&self, role: &str) -> String {
        let printed = self.pintle(&["token", "create", "--role", role]);
        printed.trim().to_owned()
    }

    /// The JSON that `pintle status` prints, whether or not it finds problems.
    pub fn printed_status(&self) -> String {
        let mut command = self.command(&self.program);
        let done = output(command.args(["status", "-o", "json"]), DEADLINE).unwrap();
        String::from_utf8_lossy(&done.stdout).into_owned()
    }

    /// Runs kubectl on a server, with arguments that are separated by spaces.
    pub fn try_kubectl(&self, arguments: &str) -> Result<String, String> {
        let mut command = self.command(crate::peers::kubectl().unwrap());
        result(output(command.args(arguments.split(' ')), DEADLINE).unwrap())
    }

    /// The stdout of a kubectl command that must succeed.
    pub fn kubectl(&self, arguments: &str) -> String {
        let done = self.try_kubectl(arguments);
        done.unwrap_or_else(|error| panic!("kubectl {arguments} on {}: {error}", self.name))
    }

    /// Repeats a kubectl command until it prints `expected`, apart from surrounding white space.
    #[track_caller]
    pub fn await_kubectl(&self, arguments: &str, expected: &str) {
        let what = format!("kubectl {arguments} to print {expected:?}");
        let printed = || {
            self.try_kubectl(arguments)
                .map(|text| text.trim().to_owned())
        };
        drop(wait_for(&what, printed, |text| {
            text.as_deref() == Ok(expected)
        }));
    }

    /// Applies a YAML or JSON manifest on a server.
    pub fn apply(&self, manifest: &str) {
        fs::write(self.directory.join("manifest.yaml"), manifest).unwrap();
        self.kubectl("apply --validate=false -f manifest.yaml");
    }

    /// Imports [`IMAGE`] into the machine's node, once its runtime listens.
    pub fn import_image(&self) {
        self.import_archive(&crate::image::write(&self.directory, IMAGE).unwrap());
    }

    /// Imports the images of an archive in the same way.
    pub fn import_archive(&self, archive: &Path) {
        let arguments = ["image", "import", archive.to_str().unwrap()];
        wait_for_ok("an image import", || self.try_pintle(&arguments));
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        drop(self.process.take());
        // Cgroups outlive the test's namespaces. A machine that never started has nothing to remove.
        let _ = output(
            self.command(&self.program).args(["down", "--purge"]),
            DEADLINE,
        );
    }
}

/// The stdout of a command, or its stderr if it has failed.
pub fn result(output: Output) -> Result<String, String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stderr))
    }
}
