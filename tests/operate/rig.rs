//! Machines that run `pintle`, each in a network namespace, on subnets that the test's own namespace routes between.
//!
//! ```text
//! 10.99.0.N ── subnet0 (10.99.0.254) ── the test ── subnet1 (10.99.1.254) ── 10.99.1.N
//! ```

#![allow(dead_code, reason = "two test binaries share this module")]

#[path = "rig/networking.rs"]
mod networking;

use std::cell::Cell;
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use harness::{Signal, eventually, netns, output};

/// How long anything may take on a busy machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(240);
/// The image that [`Machine::import_image`] provides: busybox.
pub(crate) const IMAGE: &str = "localhost/busybox:1";
/// What `up` and `join` print once they serve, with and without a node.
const READY: [&str; 2] = ["Kubernetes is ready at ", " has joined."];

/// The router, and the directory of all machines' files.
pub(crate) struct Network {
    directory: tempfile::TempDir,
    machines: Cell<u8>,
}

impl Network {
    /// Reruns the calling test in namespaces of its own, and returns the network there. In the outer process it
    /// returns `None` once that run has passed.
    pub(crate) fn isolated() -> Option<Self> {
        let test = std::thread::current().name().unwrap().to_owned();
        let is_inside = netns::isolate(&test).unwrap_or_else(|error| panic!("{error}"));
        is_inside.then(Self::new)
    }

    /// The network of a process that is already isolated.
    pub(crate) fn new() -> Self {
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
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Adds a machine with the host name `name` to subnet 0 or 1.
    pub(crate) fn machine(&self, name: &str, subnet: u8) -> Machine {
        self.machines.set(self.machines.get() + 1);
        let number = self.machines.get();
        let (address, link) = (Ipv4Addr::new(10, 99, subnet, number), format!("m{number}"));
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
            program: harness::binary("pintle").unwrap(),
            namespace: link,
            directory,
            arguments: Vec::new(),
            boot_scripts: Vec::new(),
            child: None,
        }
    }
}

/// A machine. Dropping it removes its pods and data, and prints the end of its log if the test has failed.
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) address: Ipv4Addr,
    /// The binary that it runs.
    pub(crate) program: PathBuf,
    /// The name of its network namespace, and of its link on the router.
    pub(crate) namespace: String,
    /// The working directory of its commands, so that they find `pintle-data` by default.
    directory: PathBuf,
    arguments: Vec<String>,
    boot_scripts: Vec<String>,
    child: Option<Child>,
}

impl Machine {
    /// The working directory of its commands.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.directory.join("pintle-data")
    }

    /// The URL of its API server.
    pub(crate) fn url(&self) -> String {
        format!("https://{}:6443", self.address)
    }

    /// What the latest `pintle up` or `pintle join` has printed.
    pub(crate) fn log(&self) -> String {
        let log = fs::read(self.directory.join("log")).unwrap_or_default();
        String::from_utf8_lossy(&log).into_owned()
    }

    /// Starts `pintle` with these arguments, and waits until it is ready.
    pub(crate) fn start(&mut self, arguments: &[&str]) {
        self.spawn(arguments);
        self.wait_until_ready();
    }

    /// Starts `pintle` with these arguments.
    pub(crate) fn spawn(&mut self, arguments: &[&str]) {
        assert!(!self.is_running(), "{} is running", self.name);
        self.arguments = arguments.iter().map(|it| (*it).to_owned()).collect();
        let log = File::create(self.directory.join("log")).unwrap();
        let mut command = self.command(&self.program);
        command.args(arguments).stdin(Stdio::null());
        command.stdout(log.try_clone().unwrap()).stderr(log);
        self.child = Some(command.spawn().unwrap());
    }

    /// Starts `pintle` again with the last arguments, without waiting.
    pub(crate) fn respawn(&mut self) {
        let arguments = self.arguments.clone();
        self.spawn(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    }

    pub(crate) fn wait_until_ready(&mut self) {
        let is_ready = |it: &Self| READY.iter().any(|line| it.log().contains(line));
        let is_over = eventually(LIMIT, || is_ready(self) || !self.is_running());
        assert!(is_over && is_ready(self), "{} did not start", self.name);
    }

    pub(crate) fn is_running(&mut self) -> bool {
        let child = self.child.as_mut();
        child.is_some_and(|child| child.try_wait().unwrap().is_none())
    }

    /// Signals the process: `STOP` pauses it and `CONT` resumes it.
    pub(crate) fn signal(&mut self, signal: Signal) {
        harness::signal(self.child.as_mut().unwrap(), signal).unwrap();
    }

    /// Waits until the process has exited, and returns whether it succeeded.
    pub(crate) fn wait(&mut self) -> bool {
        assert!(
            eventually(LIMIT, || !self.is_running()),
            "{} runs on",
            self.name
        );
        self.child.take().unwrap().wait().unwrap().success()
    }

    /// Stops the process with SIGTERM; pods keep running.
    pub(crate) fn stop(&mut self) {
        self.signal(Signal::TERM);
        assert!(self.wait(), "{} failed to stop", self.name);
    }

    /// Kills the process; pods keep running.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // It may have exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Whether the latest `pintle up` or `pintle join` has printed that it serves.
    pub(crate) fn has_been_ready(&self) -> bool {
        let log = self.log();
        READY.iter().any(|line| log.contains(line))
    }

    /// Leaves the machine as after a power cut and a boot: without processes, cgroups, state in `/run`, firewall rules
    /// or mounts in and on its data directory. Unsynced writes survive.
    pub(crate) fn cut_power(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        self.kill();
        let id = fs::read_to_string(self.data_dir().join("pintle.id"));
        let id = id.as_deref().map_or("none", str::trim);
        let (link, address, subnet) = (&self.namespace, self.address, self.address.octets()[2]);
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
        self.set_address(address);
        for script in &self.boot_scripts {
            self.try_shell(script)?;
        }
        let state = Path::new("/run/pintle").join(id);
        sys::mount::unmount_below(&state)?;
        sys::fs::remove_tree(&state)?;
        sys::mount::unmount_below(&self.data_dir())?;
        Ok(sys::mount::detach(&self.data_dir())?)
    }

    /// Silently drops all of the machine's traffic.
    pub(crate) fn cut_off(&self) {
        netns::script(&format!("ip link set {} nomaster", self.namespace)).unwrap();
    }

    /// Ends [`Machine::cut_off`].
    pub(crate) fn reconnect(&self) {
        let (link, subnet) = (&self.namespace, self.address.octets()[2]);
        netns::script(&format!("ip link set {link} master subnet{subnet}")).unwrap();
    }

    /// Gives the machine another address in its subnet.
    pub(crate) fn set_address(&mut self, address: Ipv4Addr) {
        let (link, subnet) = (&self.namespace, address.octets()[2]);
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
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        // `ip netns exec` would hide the cgroups.
        let mut command = Command::new("nsenter");
        let rename = r#"echo "$0" > /proc/sys/kernel/hostname && exec "$@""#;
        command
            .arg(format!("--net=/run/netns/{}", self.namespace))
            .args(["unshare", "--uts", "sh", "-c", rename, &self.name])
            .arg(program.as_ref())
            .current_dir(&self.directory)
            .env("HOME", &self.directory)
            .env("KUBECONFIG", self.data_dir().join("admin.kubeconfig"));
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }

    /// Runs a `pintle` command to its end: its stdout, or its stderr if it fails.
    pub(crate) fn try_pintle(&self, arguments: &[&str]) -> Result<String, String> {
        result(output(self.command(&self.program).args(arguments), LIMIT).unwrap())
    }

    /// The stdout of a `pintle` command that must succeed.
    pub(crate) fn pintle(&self, arguments: &[&str]) -> String {
        let done = self.try_pintle(arguments);
        done.unwrap_or_else(|error| panic!("pintle {arguments:?} on {}: {error}", self.name))
    }

    /// Runs kubectl on a server, with arguments that are separated by spaces.
    pub(crate) fn try_kubectl(&self, arguments: &str) -> Result<String, String> {
        let mut command = self.command(harness::peers::kubectl().unwrap());
        result(output(command.args(arguments.split(' ')), LIMIT).unwrap())
    }

    /// The stdout of a kubectl command that must succeed.
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        let done = self.try_kubectl(arguments);
        done.unwrap_or_else(|error| panic!("kubectl {arguments} on {}: {error}", self.name))
    }

    /// Repeats a kubectl command until it prints `expected`, apart from surrounding white space.
    pub(crate) fn await_kubectl(&self, arguments: &str, expected: &str) {
        let mut last = Err(String::new());
        let is_met = eventually(LIMIT, || {
            last = self.try_kubectl(arguments);
            last.as_ref().is_ok_and(|text| text.trim() == expected)
        });
        assert!(
            is_met,
            "kubectl {arguments}: {last:?}, expected {expected:?}"
        );
    }

    /// Applies a YAML or JSON manifest on a server.
    pub(crate) fn apply(&self, manifest: &str) {
        fs::write(self.directory.join("manifest.yaml"), manifest).unwrap();
        self.kubectl("apply --validate=false -f manifest.yaml");
    }

    /// Imports [`IMAGE`] into the machine's node, once its runtime listens.
    pub(crate) fn import_image(&self) {
        self.import_archive(&harness::image::write(&self.directory, IMAGE).unwrap());
    }

    /// Imports the images of an archive in the same way.
    pub(crate) fn import_archive(&self, archive: &Path) {
        let arguments = ["image", "import", archive.to_str().unwrap()];
        let mut last = Ok(String::new());
        let is_imported = eventually(LIMIT, || {
            last = self.try_pintle(&arguments);
            last.is_ok()
        });
        assert!(is_imported, "{last:?}");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let tail = lines[lines.len().saturating_sub(30)..].join("\n");
            println!("== the end of {}'s log\n{tail}", self.name);
        }
        // Cgroups outlive the test's namespaces. A machine that never started has nothing to remove.
        let _ = output(self.command(&self.program).args(["down", "--purge"]), LIMIT);
    }
}

/// The stdout of a command, or its stderr if it has failed.
pub(crate) fn result(output: Output) -> Result<String, String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(text(&output.stderr)),
    }
}
