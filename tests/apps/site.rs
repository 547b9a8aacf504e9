//! Builds a program's images, and runs its transcript against a cluster that pulls them.

use std::cell::RefCell;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use harness::machines::{Machine, Network};
use harness::{DEADLINE, Registry, netns, output, peers, script, succeed};

use crate::containers::Containers;

pub(crate) const SUITE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/apps");
/// The test's own address on the machines' subnet.
pub(crate) const ROUTER: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 254);
pub(crate) const MACHINES: [&str; 3] = ["one", "two", "three"];
/// A build may wait for others, which share the compiler's cache with it.
const BUILD_TIMEOUT: Duration = Duration::from_secs(2 * 3600);
/// Most attempts start kubectl, which would otherwise take the CPU from the pods.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs `programs/<transcript>.txt`.
pub(crate) fn run(transcript: &str) {
    let (program, _) = transcript.split_once('/').unwrap();
    let Some(network) = build(&[program]) else {
        return;
    };
    let mut site = Site::new(&network, &[program]);
    let text = fs::read_to_string(format!("{SUITE}/programs/{transcript}.txt")).unwrap();
    if let Err(mismatch) = site.follow(&text) {
        site.fail(transcript, &mismatch);
    }
}

/// Builds the programs, and then continues as [`Network::isolated`], whose network leads nowhere.
pub(crate) fn build(programs: &[&str]) -> Option<Network> {
    for program in programs.iter().filter(|_| !netns::is_isolated()) {
        let mut build = Command::new(format!("{SUITE}/build.sh"));
        succeed(build.arg(program).arg(builds()), BUILD_TIMEOUT);
    }
    Network::isolated()
}

fn builds() -> PathBuf {
    harness::target_dir().unwrap().join("peers/apps")
}

pub(crate) struct Site<'a> {
    network: &'a Network,
    /// The working directory of the transcript.
    pub(crate) directory: PathBuf,
    /// What the first program's recipe has built.
    built: PathBuf,
    pub(crate) machines: Vec<Machine>,
    /// A machine without Pintle.
    bare: Option<Machine>,
    /// Those that ran before the last restart of Pintle.
    survivors: Option<Containers>,
    _registry: Registry,
}

impl<'a> Site<'a> {
    pub(crate) fn new(network: &'a Network, programs: &[&str]) -> Self {
        let [directory, images] = ["work", "images"].map(|it| network.directory().join(it));
        let copy = |option: &str, from: &Path, to: &Path| {
            let mut copy = Command::new("cp");
            copy.args(["--recursive", "--force", option]);
            succeed(copy.arg(from.join(".")).arg(to), DEADLINE);
        };
        for program in programs {
            let (suite, built) = (Path::new(SUITE), builds().join(program));
            let own = suite.join("programs").join(program);
            for files in [suite.join("shared"), own, built.join("files")] {
                copy("--no-preserve=mode", &files, &directory);
            }
            copy("--symbolic-link", &built.join("registry"), &images);
        }
        let registry = Registry::serve(&images, ROUTER).unwrap();
        let hosts = directory.join("certs.d/_default");
        fs::create_dir_all(&hosts).unwrap();
        let mirror = format!("server = \"http://{}\"\n", registry.address());
        fs::write(hosts.join("hosts.toml"), mirror).unwrap();
        Self {
            network,
            directory,
            built: builds().join(programs[0]),
            machines: Vec::new(),
            bare: None,
            survivors: None,
            _registry: registry,
        }
    }

    /// Runs the commands, and carries out the lines that begin with `@`.
    fn follow(&mut self, transcript: &str) -> Result<(), script::Mismatch> {
        let mut part = String::new();
        for (number, line) in transcript.lines().enumerate() {
            let Some(order) = line.strip_prefix("@ ") else {
                part += line;
                part.push('\n');
                continue;
            };
            self.run_commands(&part)?;
            // Blank lines keep the numbers in messages true.
            part = "\n".repeat(number + 1);
            match order.split(' ').collect::<Vec<_>>()[..] {
                ["up", ref flags @ ..] => self.start(&["node"], flags),
                ["servers", ref flags @ ..] => self.start(&["server", "server"], flags),
                ["bare"] => self.bare = Some(self.machine(MACHINES[self.machines.len()])),
                ["restart"] => self.restart(),
                _ => panic!("line {}: unknown order {order:?}", number + 1),
            }
        }
        self.run_commands(&part)?;
        // The programs that use only the store start its members themselves.
        if self.machines.is_empty() {
            return Ok(());
        }
        let survivors = self.survivors.as_ref().expect("Pintle has been restarted");
        survivors.assert_none_was_killed(&self.machines[0]);
        for machine in &mut self.machines {
            assert!(machine.is_running(), "Pintle has exited on a machine");
        }
        Ok(())
    }

    /// Starts a server, and joins a machine for each of the roles.
    fn start(&mut self, roles: &[&str], flags: &[&str]) {
        let mirror = self.mirror_flag();
        let mut names = MACHINES.iter();
        let mut add = |arguments: &[&str]| {
            let mut machine = self.machine(names.next().unwrap());
            machine.start(&[arguments, &[&mirror]].concat());
            machine
        };
        let server = add(&[&["up"], flags].concat());
        let join = |role: &&str| {
            let token = server.pintle(&["token", "create", "--role", role]);
            let flags = if *role == "server" { flags } else { &[] };
            add(&[&["join", "--token", token.trim()], flags].concat())
        };
        self.machines = roles.iter().map(join).collect();
        let kubeconfig = server.pintle(&["kubeconfig", "--server", &server.url()]);
        fs::write(self.directory.join("kubeconfig"), kubeconfig).unwrap();
        self.machines.insert(0, server);
    }

    /// A new machine, without Pintle.
    pub(crate) fn machine(&self, name: &str) -> Machine {
        let mut machine = self.network.machine(name, 0);
        machine.separate_files();
        machine
    }

    /// The flag with which a machine pulls all images from the test's registry.
    pub(crate) fn mirror_flag(&self) -> String {
        format!("--registry-config-dir={}/certs.d", self.directory.display())
    }

    /// Stops Pintle on all machines, and starts it again.
    fn restart(&mut self) {
        self.survivors = Some(Containers::running(&self.machines[0]));
        self.machines.iter_mut().rev().for_each(Machine::stop);
        self.machines.iter_mut().for_each(Machine::respawn);
        self.machines.iter_mut().for_each(Machine::wait_until_ready);
        for machine in &self.machines {
            let health = format!("get --raw=/api/v1/nodes/{}/proxy/healthz", machine.name);
            self.machines[0].await_kubectl(&health, "ok");
        }
    }

    pub(crate) fn run_commands(&self, commands: &str) -> Result<(), script::Mismatch> {
        let last = RefCell::new((String::new(), Instant::now()));
        let shell = |command: &str| {
            let mut last = last.borrow_mut();
            if last.0 == command {
                std::thread::sleep(RETRY_INTERVAL);
            } else {
                eprintln!("+{} s $ {command}", last.1.elapsed().as_secs());
                *last = (command.to_owned(), Instant::now());
            }
            self.shell(command)
        };
        script::run_in(commands, &self.directory, &shell, "").map(drop)
    }

    /// A shell with the functions of `steps.sh`. A command such as `two: ip link` runs on that machine.
    pub(crate) fn shell(&self, command: &str) -> Command {
        let on = |machine: &Machine| {
            let command = command.strip_prefix(&format!("{}: ", machine.name))?;
            Some((machine.command("bash"), command))
        };
        let here = || {
            let mut bash = Command::new("bash");
            bash.current_dir(&self.directory);
            (bash, command)
        };
        let mut machines = self.machines.iter().chain(&self.bare);
        let (mut shell, command) = machines.find_map(on).unwrap_or_else(here);
        shell.args(["-ec", &format!("exec 2>&1; {command}")]);
        shell
            .env("BASH_ENV", format!("{SUITE}/steps.sh"))
            .env("BUILT", &self.built)
            .env("HOME", &self.directory)
            .env("KUBECONFIG", self.directory.join("kubeconfig"))
            .env("KUBECTL", peers::kubectl().unwrap())
            .env("PINTLE", harness::binary("pintle").unwrap());
        shell
    }

    /// Saves the objects, the Events, and the logs of pods and machines, and fails the test.
    pub(crate) fn fail(&self, test: &str, why: &dyn std::fmt::Display) -> ! {
        let directory = &harness::target_dir().unwrap().join("apps").join(test);
        let _ = fs::remove_dir_all(directory);
        fs::create_dir_all(directory).unwrap();
        for machine in &self.machines {
            let file = directory.join(format!("{}.log", machine.name));
            fs::write(file, machine.log()).unwrap();
        }
        let mut save = self.shell(r#"save_logs "$LOGS""#);
        if let Ok(summary) = output(save.env("LOGS", directory), DEADLINE) {
            eprintln!("{}", String::from_utf8_lossy(&summary.stdout));
        }
        panic!("{test}, {why}logs: {}", directory.display());
    }
}

impl Drop for Site<'_> {
    /// Removes the cgroup `pintle-none`, which would outlive the test's namespaces.
    fn drop(&mut self) {
        let _ = self.bare.as_mut().map(Machine::reset);
    }
}
