//! Optional parts of the machines' network, and scripts that set up and inspect it.

use super::{Machine, Network, result};
use crate::{DEADLINE, netns, output};

impl Network {
    /// Adds 2001:db8:`subnet`::/64 to both subnets.
    pub fn route_ipv6(&self) {
        let setup = "echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
            for subnet in 0 1; do ip address add 2001:db8:$subnet::fe/64 dev subnet$subnet nodad; done";
        netns::script(setup).unwrap();
    }

    /// Keeps the sockets of wireguard-go in the test's mount namespace. Its processes end with the PID namespace.
    pub fn isolate_wireguard(&self) {
        netns::script("mkdir -p /run/wireguard; mount -t tmpfs none /run/wireguard").unwrap();
    }
}

impl Machine {
    /// Gives the machine 10.99.S.N the address 2001:db8:S::N and a default route.
    pub fn add_ipv6(&mut self) {
        let [_, _, subnet, number] = self.address.octets();
        self.configure(&format!(
            "ip address add 2001:db8:{subnet}::{number}/64 dev eth0 nodad
            ip -6 route add default via 2001:db8:{subnet}::fe"
        ));
    }

    /// Runs a script now, and after each power cut.
    pub fn configure(&mut self, script: &str) {
        self.shell(script);
        self.boot_scripts.push(script.to_owned());
    }

    /// Runs a script until a command fails: its stdout, or else its stderr.
    pub fn try_shell(&self, script: &str) -> Result<String, String> {
        let done = output(self.command("sh").args(["-ec", script]), DEADLINE);
        result(done.map_err(|error| error.to_string())?)
    }

    /// The trimmed stdout of a script that must succeed.
    pub fn shell(&self, script: &str) -> String {
        match self.try_shell(script) {
            Ok(stdout) => stdout.trim().to_owned(),
            Err(error) => panic!("{script} on {}: {error}", self.name),
        }
    }

    /// The rows of `pintle doctor` about the paths to other machines.
    pub fn path_checks(&self) -> String {
        let doctor = format!("'{}' doctor | grep ^path", self.program.display());
        self.try_shell(&doctor).unwrap_or_else(|error| error)
    }
}
