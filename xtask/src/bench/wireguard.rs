//! `cargo xtask bench wireguard`: TCP throughput between pods on two nodes, as a ratio to that of a WireGuard tunnel set up
//! by hand between the same hosts. Both use the kernel's WireGuard, or else wireguard-go.
//!
//! ```text
//! pod1 ─────┐         ┌─ Pintle's tunnel ─┐         ┌───── pod2
//!           ├─ host1 ─┤                   ├─ host2 ─┤
//! behind1 ──┘         └─ manual1, manual2 ┘         └── behind2
//! ```

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Parser as _;
use serde_json::{Value, json};

use crate::images::{Image, Layer, stand_ins};
use crate::process::{self, Process};
use crate::{isolation, peers, run_quietly, say};

const PACKAGES: [(&str, &str); 3] = [
    ("/usr/bin/iperf3", "iperf3"),
    ("/usr/bin/wg", "wireguard-tools"),
    ("/usr/bin/wireguard-go", "wireguard-go"),
];
const IMAGE: &str = "localhost/iperf3:1";
const ROUNDS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(120);
const KUBECTL: &str = r#""$KUBECTL" --kubeconfig=host1/admin.kubeconfig --cache-dir=cache"#;
/// The hosts, the manual tunnel and its iperf3 servers. All of it ends with the run's namespaces.
const NETWORK: &str = r#"
for path in /run/netns /run/wireguard /var/lib /var/log; do mkdir -p $path; mount -t tmpfs none $path; done
for n in 1 2; do ip netns add host$n; ip netns add behind$n; (umask 077; wg genkey > key$n); done
ip -n host1 link add eth0 type veth peer name eth0 netns host2
for n in 1 2; do
    other=$((3 - n)) on="nsenter --net=/run/netns/host$n"
    $on sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
    $on ip link add manual$n type wireguard || $on wireguard-go manual$n >manual$n.log 2>&1
    $on wg set manual$n listen-port 51820 private-key key$n peer "$(wg pubkey < key$other)" \
        endpoint 192.0.2.$other:51820 allowed-ips 172.20.$other.0/24
    $on ip link add lan mtu 1420 type veth peer name eth0 mtu 1420 netns behind$n
    for link in lo eth0 lan manual$n; do $on ip link set $link up; done
    $on ip address add 192.0.2.$n/24 dev eth0
    $on ip address add 172.20.$n.1/16 dev manual$n
    $on ip address add 172.20.$n.129/25 dev lan
    $on ip route add default via 192.0.2.254
    ip -n behind$n address add 172.20.$n.130/25 dev eth0
    ip -n behind$n link set eth0 up
    ip -n behind$n route add default via 172.20.$n.129
done
for name in host2 behind2; do nsenter --net=/run/netns/$name iperf3 --server --daemon; done
"#;

#[derive(clap::Parser)]
#[command(no_binary_name = true, bin_name = "cargo xtask bench wireguard")]
struct Options {
    /// Measure this binary instead of a release build of the workspace
    #[arg(long, value_name = "FILE")]
    pintle: Option<PathBuf>,
    /// Duration of each measurement
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    seconds: u16,
}

/// The two hosts. Dropping it removes their pods, whose cgroups would outlive the namespaces.
struct Hosts {
    pintle: PathBuf,
    kubectl: PathBuf,
    directory: PathBuf,
    processes: Vec<Process>,
}

pub(super) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let options = Options::parse_from(arguments);
    let Some(pintle) = isolation::binary() else {
        peers::install(&PACKAGES)?;
        return isolation::enter(workspace, options.pintle.as_deref());
    };
    process::catch_interrupts()?;
    let directory = workspace.join("target/bench-wireguard");
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    fs::create_dir_all(&directory)?;
    let iperf = Layer::default().program("usr/bin/iperf3", 0o755, "/usr/bin/iperf3");
    let archive = Image::new(&[&stand_ins::base()?, &iperf.build()?], json!({})).archive(IMAGE)?;
    archive.write(&directory.join("image.tar"))?;
    let kubectl = peers::directory(workspace)?.join("kubectl");
    run_quietly(
        Command::new("sh")
            .args(["-ec", NETWORK])
            .current_dir(&directory),
    )?;
    let mut hosts = Hosts {
        pintle,
        kubectl,
        directory,
        processes: Vec::new(),
    };
    let pod = hosts
        .start_cluster()
        .context("failed to start the cluster; its logs are in target/bench-wireguard")?;

    let iperf = format!(
        "iperf3 --json --connect-timeout 10000 --omit 1 --time {} --client",
        options.seconds
    );
    let paths = [
        (
            "by hand, host to host",
            "host1",
            format!("{iperf} 172.20.2.1"),
        ),
        (
            "Pintle, pod to pod",
            "host1",
            format!("{KUBECTL} exec pod1 -- {iperf} {pod}"),
        ),
        (
            "by hand, between namespaces behind the hosts",
            "behind1",
            format!("{iperf} 172.20.2.130"),
        ),
    ];
    let mut rates: [Vec<f64>; 3] = Default::default();
    for _ in 0..ROUNDS {
        for ((_, namespace, client), rates) in paths.iter().zip(&mut rates) {
            process::check_interrupt()?;
            let report: Value = serde_json::from_str(&hosts.run(namespace, client)?)?;
            let rate = report["end"]["sum_received"]["bits_per_second"].as_f64();
            rates.push(rate.with_context(|| format!("iperf3 failed: {}", report["error"]))? / 1e6);
            rates.sort_by(f64::total_cmp);
        }
    }
    let (mut out, baseline) = (std::io::stdout(), rates[0][ROUNDS / 2]);
    writeln!(
        out,
        "| tunnel | median, Mbit/s | range | ratio |\n|---|--:|--:|--:|"
    )?;
    for ((name, ..), rates) in paths.iter().zip(&rates) {
        let (low, median, high) = (rates[0], rates[ROUNDS / 2], rates[ROUNDS - 1]);
        writeln!(
            out,
            "| {name} | {median:.0} | {low:.0} to {high:.0} | {:.2} |",
            median / baseline
        )?;
    }
    Ok(())
}

impl Hosts {
    /// Starts both nodes and their pods. Returns the address of the second pod, once the first reaches it.
    fn start_cluster(&mut self) -> anyhow::Result<String> {
        self.start_node("host1", "up --wireguard")?;
        let token = self.retry(
            "host1",
            r#""$PINTLE" token create --role=node --data-dir=host1"#,
        )?;
        self.start_node("host2", &format!("join --token='{token}'"))?;
        for number in [1, 2] {
            let overrides = json!({"spec": {"nodeName": format!("host{number}"), "terminationGracePeriodSeconds": 1}});
            self.retry("host1", &format!("{KUBECTL} run pod{number} --image={IMAGE} --overrides='{overrides}' --command -- iperf3 --server"))?;
        }
        self.retry(
            "host1",
            &format!("{KUBECTL} wait --for=condition=Ready pod/pod1 pod/pod2"),
        )?;
        let pod = self.run(
            "host1",
            &format!("{KUBECTL} get pod pod2 -o jsonpath={{.status.podIP}}"),
        )?;
        self.retry(
            "host1",
            &format!(
                "{KUBECTL} exec pod1 -- iperf3 --connect-timeout 2000 --time 1 --client {pod}"
            ),
        )?;
        let route = self.run("host1", &format!("ip route get {pod}"))?;
        ensure!(
            route.contains("pintle-wg"),
            "pod traffic is not encrypted: {route}"
        );
        Ok(pod)
    }

    fn start_node(&mut self, host: &str, arguments: &str) -> anyhow::Result<()> {
        let mut start = self.command(
            host,
            &format!(r#"exec "$PINTLE" {arguments} --data-dir={host} --node-name={host}"#),
        );
        let log = self.directory.join(format!("{host}.log"));
        self.processes
            .push(Process::start_logged(&mut start, &log)?);
        self.retry(
            host,
            &format!(r#""$PINTLE" image import image.tar --data-dir={host}"#),
        )?;
        Ok(())
    }

    /// Repeats a script until it succeeds.
    fn retry(&self, namespace: &str, script: &str) -> anyhow::Result<String> {
        let mut last = String::new();
        let done = process::wait_for(script, TIMEOUT, || {
            Ok(self
                .run(namespace, script)
                .inspect_err(|error| last = format!("{error:#}"))
                .ok())
        });
        done.context(last)
    }

    fn run(&self, namespace: &str, script: &str) -> anyhow::Result<String> {
        Ok(run_quietly(&mut self.command(namespace, script))?
            .trim()
            .to_owned())
    }

    fn command(&self, namespace: &str, script: &str) -> Command {
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/run/netns/{namespace}"))
            .args(["sh", "-ec", script])
            .current_dir(&self.directory)
            .env("HOME", &self.directory)
            .env("PINTLE", &self.pintle)
            .env("KUBECTL", &self.kubectl);
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        self.processes.clear();
        for host in ["host2", "host1"] {
            if let Err(error) = self.run(
                host,
                &format!(r#""$PINTLE" down --purge --data-dir={host}"#),
            ) {
                let _ = say(&format!("failed to remove {host}: {error:#}"));
            }
        }
    }
}
