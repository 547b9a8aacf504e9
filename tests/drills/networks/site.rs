//! The machines of a network drill, with web servers in pods. The first machine is a server.

use std::panic::Location;
use std::time::{Duration, Instant};

use harness::machines::{IMAGE, Machine, Network};
use harness::{eventually, netns};
use serde_json::{Value, json};

/// The content of every page.
pub(super) const PAYLOAD: &str = "confidential-pod-payload";
/// The size of a page, which takes many full-size packets.
pub(super) const SIZE: &str = "200000";
/// Prints the name of a machine's WireGuard device.
pub(super) const DEVICE: &str = "ip -o link | grep -o 'pintle-wg[0-9a-f]*'";
const TIMEOUT: Duration = Duration::from_secs(150);

/// If the test fails, dropping it prints the state of the cluster and of each machine's network.
pub(super) struct Site {
    pub(super) machines: Vec<Machine>,
    pub(super) network: Network,
}

impl Site {
    /// As [`Network::isolated`], with the machines `one`, `two` and `three` on these subnets.
    pub(super) fn isolated(subnets: &[u8]) -> Option<Self> {
        let network = Network::isolated()?;
        network.isolate_wireguard();
        let named = ["one", "two", "three"].into_iter().zip(subnets);
        let machines = named
            .map(|(name, subnet)| network.machine(name, *subnet))
            .collect();
        Some(Self { machines, network })
    }

    pub(super) fn server(&self) -> &Machine {
        &self.machines[0]
    }

    /// Starts the server with these arguments, and joins the others in this role.
    pub(super) fn start(&mut self, up: &[&str], role: &str) {
        self.machines[0].start(up);
        for index in 1..self.machines.len() {
            let token = self.server().pintle(&["token", "create", "--role", role]);
            self.machines[index].start(&["join", "--token", token.trim()]);
        }
        self.machines.iter().for_each(Machine::import_image);
        self.await_kubectl("get serviceaccount default -o name", "default");
    }

    /// Moves a machine to 192.168.`index`.2, behind the namespace `nat<index>`, which takes over its address and picks
    /// random ports.
    pub(super) fn put_behind_nat(&self, index: usize) {
        let machine = &self.machines[index];
        let (host, nat) = (&machine.namespace, format!("nat{index}"));
        router(&format!(
            "ip route replace blackhole 192.168.0.0/16
            ip netns add {nat}
            ip -n {host} link set eth0 netns {nat}
            ip -n {nat} link set eth0 up
            ip -n {nat} link add lan up type veth peer name eth0 netns {host}
            ip -n {nat} address add 192.168.{index}.1/24 dev lan
            ip -n {host} address add 192.168.{index}.2/24 dev eth0
            ip -n {host} link set eth0 up
            ip -n {host} route add default via 192.168.{index}.1
            ip netns exec {nat} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
            ip netns exec {nat} nft 'table ip nat {{
                chain inbound {{ type nat hook prerouting priority -100; }}
                chain outbound {{ type nat hook postrouting priority 100; oifname eth0 masquerade random; }}
                chain own {{ type filter hook input priority 0; iifname eth0 drop; }}
            }}'"
        ));
        self.set_nat_address(index, machine.address.octets()[3]);
    }

    /// Sets the last byte of a NAT's public address. The NAT forgets its connections.
    pub(super) fn set_nat_address(&self, index: usize, byte: u8) {
        let subnet = self.machines[index].address.octets()[2];
        router(&format!(
            "ip -n nat{index} -4 address flush dev eth0
            ip -n nat{index} address add 10.99.{subnet}.{byte}/24 dev eth0
            ip -n nat{index} route add default via 10.99.{subnet}.254
            ip netns exec nat{index} conntrack -F"
        ));
    }

    /// Starts a web server on each node, with a pod and a Service of the node's name.
    pub(super) fn serve_everywhere(&self) {
        for machine in &self.machines {
            self.serve(&machine.name, web(&machine.name));
        }
    }

    /// Creates a pod that listens on port 8080, and a Service of all families for it. Waits until the pod is ready.
    pub(super) fn serve(&self, name: &str, spec: Value) {
        let metadata = json!({"name": name, "labels": {"app": name}});
        let service = json!({"selector": {"app": name}, "ipFamilyPolicy": "PreferDualStack", "ports": [{"port": 8080}]});
        let list = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec},
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service},
        ]});
        self.server().apply(&list.to_string());
        self.await_kubectl(&format!("get pod {name}"), "1/1");
    }

    /// The values at a JSONPath of an object.
    pub(super) fn get(&self, object: &str, path: &str) -> Vec<String> {
        let printed = self
            .server()
            .kubectl(&format!("get {object} -o jsonpath={{{path}}}"));
        printed.split_whitespace().map(str::to_owned).collect()
    }

    /// Runs kubectl with arguments in the shell's syntax. It ends even if its connection hangs.
    pub(super) fn kubectl(&self, arguments: &str) -> Result<String, String> {
        let kubectl = harness::peers::kubectl().unwrap();
        self.server()
            .try_shell(&format!("timeout 30 {} {arguments}", kubectl.display()))
    }

    pub(super) fn exec(&self, pod: &str, script: &str) -> Result<String, String> {
        self.kubectl(&format!("exec {pod} -- sh -c '{script}'"))
    }

    #[track_caller]
    pub(super) fn await_kubectl(&self, arguments: &str, expected: &str) {
        await_text(arguments, expected, || self.kubectl(arguments));
    }

    /// Waits until a pod gets the whole page from a name or an address.
    #[track_caller]
    pub(super) fn await_download(&self, pod: &str, host: &str) {
        let script = format!("timeout 5 wget -qO- {} | wc -c", url(host, 8080));
        await_text(&format!("{pod}: {script}"), SIZE, || {
            self.exec(pod, &script)
        });
    }

    /// Waits until each node's pod reaches every node's Service by its name.
    #[track_caller]
    pub(super) fn await_mesh(&self) {
        for from in &self.machines {
            for to in &self.machines {
                self.await_download(&from.name, &to.name);
            }
        }
    }

    /// Waits until a row of `pintle doctor` on a machine matches a regular expression. No path may fail unless the
    /// expression asks for a failure.
    #[track_caller]
    pub(super) fn await_doctor(&self, index: usize, row: &str) {
        let (machine, pattern) = (&self.machines[index], regex::Regex::new(row).unwrap());
        await_text(&format!("doctor on {}: {row}", machine.name), "", || {
            let rows = machine.path_checks();
            let is_met =
                pattern.is_match(&rows) && rows.contains("FAILURE") == row.contains("FAILURE");
            is_met.then(String::new).ok_or(rows)
        });
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for what in [
            "nodes,pods,services,endpointslices -o wide",
            "events --field-selector=type=Warning",
        ] {
            println!(
                "{}",
                self.kubectl(&format!("get {what}"))
                    .unwrap_or_else(|error| error)
            );
        }
        let state = format!(
            "set +e; exec 2>&1; ip -br address
            for family in -4 -6; do
                ip $family rule; ip $family route show table all | grep -v 'table local\\|^fe80'
            done
            for device in $({DEVICE}); do timeout 5 wg show $device; done
            nft list ruleset | grep 'packets [1-9].*\\(drop\\|reject\\)'; true"
        );
        for machine in &self.machines {
            let state = machine.try_shell(&state).unwrap_or_else(|error| error);
            println!(
                "== the network of {}\n{state}{}",
                machine.name,
                machine.path_checks()
            );
        }
    }
}

/// The spec of a web server's pod.
pub(super) fn web(node: &str) -> Value {
    let serve = format!(
        "yes {PAYLOAD} | head -c {SIZE} > /srv/index.html; echo serving; exec httpd -f -p 8080 -h /srv"
    );
    json!({"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [{
        "name": "web", "image": IMAGE, "command": ["sh", "-c", serve],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 10},
    }]})
}

pub(super) fn url(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("http://[{host}]:{port}/"),
        false => format!("http://{host}:{port}/"),
    }
}

/// A script for a machine or the router that prints the size of a page.
pub(super) fn curl(host: &str, port: u16) -> String {
    format!("curl -gsm 5 --noproxy '*' '{}' | wc -c", url(host, port))
}

/// Runs a script on the router.
#[track_caller]
pub(super) fn router(script: &str) -> String {
    netns::script(script).unwrap_or_else(|error| panic!("{script}: {error}"))
}

/// Makes the links between machines drop exactly the packets that match one of these nftables expressions.
pub(super) fn block(matches: &[&str]) {
    let rules = Vec::from_iter(matches.iter().map(|it| format!("{it} drop;"))).join(" ");
    router(&format!(
        "nft 'flush ruleset; table bridge faults {{ chain links {{ type filter hook prerouting priority -300; {rules} }}; }}'"
    ));
}

/// Repeats an attempt until it succeeds with an output that contains `expected`, and prints how long that took.
#[track_caller]
pub(super) fn await_text(
    what: &str,
    expected: &str,
    mut attempt: impl FnMut() -> Result<String, String>,
) {
    let (began, mut last) = (Instant::now(), Ok(String::new()));
    let is_met = eventually(TIMEOUT, || {
        last = attempt();
        last.as_ref().is_ok_and(|it| it.contains(expected))
    });
    assert!(is_met, "{what}: expected {expected:?}, got {last:?}");
    println!("{:>6.0?} {}: {what}", began.elapsed(), Location::caller());
}
