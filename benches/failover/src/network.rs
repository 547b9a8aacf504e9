//! A routed network of hosts in namespaces, with faults at the level of packets.
//!
//! ```text
//!   host i ── 10.77.i.2 (peers) ──── peer<i> ──┐
//!          └─ 10.78.i.2 (clients) ─ client<i> ─┴─ this process's namespace: the router, and all clients
//!                                                   └─ delay line, while there is a distance
//! ```
//!
//! Unlike the harness's proxies, it leaves TCP to the members: a dead one refuses connections, and a cut loses packets.
//! Everything here ends with the private namespaces that the process must run in.

mod delay;

use std::net::{Ipv4Addr, SocketAddrV4, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{anyhow, ensure};
use harness::{Host, netns};

use self::delay::DelayLine;

const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;
/// The routing table that leads into the delay line.
const DELAY_TABLE: u32 = 100;
/// Processes of the group `PINNED_GROUP + i` reach only host `i` while clients are pinned.
const PINNED_GROUP: usize = 61_000;

/// Hosts, numbered from 0, and the router between them. A process has at most one.
#[derive(Debug)]
pub struct Network {
    hosts: usize,
    delay: DelayLine,
}

/// Which packets of one host are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cut {
    /// All, including those of clients.
    All,
    /// Those from and to its peers.
    Peers,
    /// Those from its peers; its own still arrive.
    Inbound,
    /// Those of connections that peers open to it.
    IncomingConnections,
    /// Those of connections that it opens to peers.
    OutgoingConnections,
}

impl Network {
    /// Creates the hosts.
    ///
    /// # Errors
    /// If the process was not started by [`netns::reexec_with_host_pids`], or the kernel lacks veth, TUN or nftables.
    pub fn new(hosts: usize) -> anyhow::Result<Network> {
        ensure!(netns::is_isolated(), "not in a private network namespace");
        // Packets return from the delay line on another device than their source's.
        netns::script(
            "cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 >conf/all/rp_filter; echo 0 >conf/default/rp_filter",
        )?;
        for i in 0..hosts {
            netns::script(&format!(
                "ip netns add host{i}
                 ip -n host{i} link set lo up
                 attach() {{
                   ip link add name $1{i} type veth peer name $1s netns host{i}
                   ip address add 10.$2.{i}.1/24 dev $1{i}
                   ip link set dev $1{i} up
                   ip -n host{i} address add 10.$2.{i}.2/24 dev $1s
                   ip -n host{i} link set dev $1s up
                 }}
                 attach peer 77
                 attach client 78
                 ip -n host{i} route add 10.77.0.0/16 via 10.77.{i}.1
                 ip rule add iif peer{i} lookup {DELAY_TABLE}"
            ))?;
        }
        netns::script(
            "nft 'add table ip faults
                  add chain ip faults forward { type filter hook forward priority 0; }
                  add chain ip faults output { type filter hook output priority 0; }'",
        )?;
        let delay = DelayLine::start()?;
        Ok(Network { hosts, delay })
    }

    /// Host `i`, for clients without TLS.
    pub(crate) fn host(i: usize) -> Host {
        let subnet = u8::try_from(i).expect("there are only a few hosts");
        Host {
            namespace: format!("host{i}"),
            client: SocketAddrV4::new(Ipv4Addr::new(10, 78, subnet, 2), CLIENT_PORT),
            client_scheme: "http",
            peer: SocketAddrV4::new(Ipv4Addr::new(10, 77, subnet, 2), PEER_PORT),
            disk: None,
        }
    }

    /// Sets the round-trip time between any two hosts. Clients stay close to all.
    pub(crate) fn set_distance(&self, round_trip: Duration) -> anyhow::Result<()> {
        self.delay.set(round_trip / 2);
        let device = delay::DEVICE;
        netns::script(&format!(
            "ip route replace default dev {device} table {DELAY_TABLE}"
        ))?;
        Ok(())
    }

    /// The median time of a TCP handshake from one host with the peer port of another.
    pub(crate) fn round_trip(from: usize, to: usize) -> anyhow::Result<Duration> {
        let handshake = move |_| {
            let start = Instant::now();
            TcpStream::connect(Network::host(to).peer).map(|_| start.elapsed())
        };
        let measure = move || (0..21).map(handshake).collect::<Result<Vec<_>, _>>();
        let thread = netns::within(&Network::host(from).namespace, measure)?;
        let mut times = thread
            .join()
            .map_err(|_| anyhow!("a thread panicked"))???;
        times.sort_unstable();
        Ok(times[times.len() / 2])
    }

    /// Drops packets of host `i` silently.
    pub(crate) fn cut(&self, i: usize, cut: Cut) -> anyhow::Result<()> {
        let rule = |rule: String| format!("nft 'add rule ip faults forward {rule}'\n");
        let inbound = rule(format!("oifname peer{i} drop"));
        let both = rule(format!("iifname peer{i} drop")) + &inbound;
        // Established connections are reset, as after a reboot with a wrong firewall; new ones time out.
        let connections = |side: &str| {
            let port = format!("{side} peer{i} tcp dport {PEER_PORT}");
            rule(format!("{port} tcp flags & syn == syn drop"))
                + &rule(format!("{port} reject with tcp reset"))
        };
        netns::script(&match cut {
            // In the host, so that a client's kernel does not learn of the loss.
            Cut::All => format!(
                "{both}{} nft 'add table ip faults
                   add chain ip faults input {{ type filter hook input priority 0; }}
                   add rule ip faults input iifname clients drop
                   add chain ip faults output {{ type filter hook output priority 0; }}
                   add rule ip faults output oifname clients drop'",
                enter(i)
            ),
            Cut::Peers => both,
            Cut::Inbound => inbound,
            Cut::IncomingConnections => connections("oifname"),
            Cut::OutgoingConnections => connections("iifname"),
        })?;
        Ok(())
    }

    /// Limits the link between host `i` and its peers to 1 Mbit/s in each direction.
    pub(crate) fn throttle(&self, i: usize) -> anyhow::Result<()> {
        let limit = "root tbf rate 1mbit burst 32k latency 400ms";
        netns::script(&format!(
            "tc qdisc add dev peer{i} {limit}; tc -n host{i} qdisc add dev peers {limit}"
        ))?;
        Ok(())
    }

    /// Ends all faults of host `i`, and the distance.
    pub(crate) fn heal(&self, i: usize) -> anyhow::Result<()> {
        // `tc` and `ip` refuse to remove what does not exist.
        netns::script(&format!(
            "nft flush chain ip faults forward
             {} nft flush ruleset
             if tc qdisc show dev peer{i} | grep -q tbf; then
               tc qdisc del dev peer{i} root; tc -n host{i} qdisc del dev peers root
             fi
             ip route flush table {DELAY_TABLE} || true",
            enter(i)
        ))?;
        Ok(())
    }

    /// The group whose processes reach only host `i` while clients are pinned.
    pub(crate) fn pinned_group(i: usize) -> usize {
        PINNED_GROUP + i
    }

    /// Makes other hosts refuse each [`Network::pinned_group`], which decides where a client's streams start.
    pub(crate) fn pin_clients(&self) -> anyhow::Result<()> {
        let rule = |i| {
            let (group, home) = (Network::pinned_group(i), *Network::host(i).client.ip());
            format!(
                "add rule ip faults output meta skgid {group} ip daddr != {home} tcp dport {CLIENT_PORT} \
                 reject with tcp reset\n"
            )
        };
        let rules: String = (0..self.hosts).map(rule).collect();
        netns::script(&format!("nft '{rules}'"))?;
        Ok(())
    }

    /// Lets all clients reach all hosts.
    pub(crate) fn unpin_clients(&self) -> anyhow::Result<()> {
        netns::script("nft flush chain ip faults output")?;
        Ok(())
    }
}

/// The prefix of a shell command that runs on host `i`.
fn enter(i: usize) -> String {
    format!("nsenter --net=/run/netns/host{i}")
}
