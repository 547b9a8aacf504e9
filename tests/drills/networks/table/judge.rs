//! Captures what reaches each receiver and what crosses the router, and compares that with the cells' promises.

use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::net::UdpSocket;
use std::path::PathBuf;
use std::time::Duration;

use harness::{eventually, netns};
use tokio_util::sync::CancellationToken;

use super::cells::{API_PORT, Cell, GROUP, Kind};
use super::pods::{Pod, Role};
use super::send::{Probe, round};
use crate::networks::site::{await_text, router};

/// The name of the router's capture.
pub(super) const WIRE: &str = "wire";
pub(super) const TIMEOUT: Duration = Duration::from_secs(45);

/// It collects faults, so that one run shows those of all stages.
pub(super) struct Judge {
    directory: PathBuf,
    pub(super) has_policies: bool,
    pub(super) has_wireguard: bool,
    /// The tokens of each capture.
    seen: HashMap<String, HashSet<String>>,
    /// What must never be captured. It is checked at the end, so that late packets count.
    bans: Vec<Ban>,
    faults: Vec<String>,
    cells: usize,
    /// They keep the hosts in the multicast group.
    members: Vec<UdpSocket>,
}

struct Ban {
    capture: String,
    token: String,
    fault: String,
}

impl Judge {
    pub(super) fn new(directory: PathBuf) -> Self {
        let mut judge = Self {
            directory,
            has_policies: false,
            has_wireguard: false,
            seen: HashMap::new(),
            bans: Vec::new(),
            faults: Vec::new(),
            cells: 0,
            members: Vec::new(),
        };
        judge.capture(WIRE, "tcpdump -i any -Q in -s 2000");
        judge
    }

    /// A host's interfaces also show what it forwards or drops, so its capture comes after its input chains.
    pub(super) fn watch(&mut self, pod: &Pod) {
        let inside = format!("ip netns exec {}", pod.name);
        let source = if pod.role == Role::Host {
            self.members.push(join_group(pod));
            router(&format!(
                "{inside} nft 'table inet capture {{ chain input {{ type filter hook input priority 500;
                    ct direction reply accept; tcp dport {{ 80, 6443, {API_PORT} }} accept;
                    udp dport {{ 4789, 51880 }} accept; log group 1; }}; }}'"
            ));
            // The kernel sends these packets in batches, and tcpdump loses what exceeds its snapshot length.
            "nflog:1 -s 65535"
        } else {
            "eth0 -Q in -s 2000"
        };
        self.capture(&pod.name, &format!("{inside} tcpdump -i {source}"));
    }

    /// Sends until all that must be captured has been, and then the rest once more.
    pub(super) fn check(&mut self, stage: &str, cells: &[Cell]) {
        let mut probes = self.probes(stage, cells);
        // What is still missing then is reported below.
        let _ = eventually(TIMEOUT, || {
            round(&probes);
            self.read();
            probes.retain(|it| !self.is_allowed(&it.cell) || self.lacks(it).is_some());
            probes.iter().all(|it| self.lacks(it).is_none())
        });
        round(&probes);
        for probe in &probes {
            if let Some(capture) = self.lacks(probe) {
                self.fault(format!("{stage}: missing at {capture}: {}", probe.cell));
            }
        }
    }

    /// Sends throughout a change, during which allowed packets may be lost.
    pub(super) fn during(&mut self, stage: &str, cells: &[Cell], change: impl FnOnce()) {
        let all = self.probes(stage, cells);
        let mut frequent = all.clone();
        frequent.retain(|it| it.cell.kind == Kind::Udp && !it.cell.is_allowed());
        let done = &CancellationToken::new();
        std::thread::scope(|scope| {
            let _also_after_a_panic = done.clone().drop_guard();
            for (probes, pause) in [(all, 500), (frequent, 50)] {
                scope.spawn(move || {
                    while !done.is_cancelled() {
                        round(&probes);
                        std::thread::sleep(Duration::from_millis(pause));
                    }
                });
            }
            change();
        });
    }

    /// A new payload, which is also a DNS label.
    pub(super) fn token(&mut self) -> String {
        self.cells += 1;
        format!("token-{}-x", self.cells)
    }

    pub(super) fn ban(&mut self, capture: &str, token: &str, fault: impl Display) {
        self.bans.push(Ban {
            capture: capture.to_owned(),
            token: token.to_owned(),
            fault: fault.to_string(),
        });
    }

    /// Calls `send` until a capture has the token.
    pub(super) fn await_token(&mut self, capture: &str, token: &str, send: impl Fn()) {
        await_text(&format!("{token} at {capture}"), "true", || {
            send();
            self.read();
            Ok(self.seen[capture].contains(token).to_string())
        });
    }

    pub(super) fn fault(&mut self, fault: String) {
        println!("FAULT {fault}");
        self.faults.push(fault);
    }

    pub(super) fn finish(mut self) {
        self.read();
        let bans = std::mem::take(&mut self.bans);
        println!("{} cells, {} bans", self.cells, bans.len());
        for ban in bans {
            if self.seen[&ban.capture].contains(&ban.token) {
                self.fault(ban.fault);
            }
        }
        assert!(self.faults.is_empty(), "{} faults", self.faults.len());
    }

    fn probes(&mut self, stage: &str, cells: &[Cell]) -> Vec<Probe> {
        let mut probes = Vec::new();
        for cell in cells {
            if !self.has_wireguard && cell.narrows_vxlan() {
                continue;
            }
            let token = self.token();
            if !self.is_allowed(cell) {
                self.ban(&cell.to.name, &token, format!("{stage}: forbidden: {cell}"));
            }
            if !self.is_plain(cell) {
                self.ban(WIRE, &token, format!("{stage}: plain text: {cell}"));
            }
            probes.push(Probe {
                cell: cell.clone(),
                token,
            });
        }
        println!("{stage}: {} cells", probes.len());
        probes
    }

    fn is_allowed(&self, cell: &Cell) -> bool {
        !self.has_policies || cell.is_allowed()
    }

    fn is_plain(&self, cell: &Cell) -> bool {
        cell.crosses_nodes() && !(self.has_wireguard && cell.is_encrypted())
    }

    /// The positive controls: a capture that should have the probe, and does not.
    fn lacks<'a>(&self, Probe { cell, token }: &'a Probe) -> Option<&'a str> {
        let captures = [
            Some(cell.to.name.as_str()),
            self.is_plain(cell).then_some(WIRE),
        ];
        let mut captures = captures.into_iter().flatten();
        captures.find(|it| self.is_allowed(cell) && !self.seen[*it].contains(token))
    }

    /// The programs end with their interface, or with the test's PID namespace.
    fn capture(&mut self, name: &str, tcpdump: &str) {
        let file = self.directory.join(name).display().to_string();
        router(&format!(
            "touch {file}.log
            setsid -f {tcpdump} -p -B 16384 --immediate-mode -U -Z root -w - >{file} 2>{file}.log </dev/null"
        ));
        await_text(tcpdump, "listening", || {
            Ok(router(&format!("cat {file}.log")))
        });
        self.seen.insert(name.to_owned(), HashSet::new());
    }

    fn read(&mut self) {
        for (name, tokens) in &mut self.seen {
            let file = self.directory.join(name);
            let found = router(&format!(
                "export LC_ALL=C; grep -ao 'token-[0-9]*-x' {} | sort -u",
                file.display()
            ));
            *tokens = found.lines().map(str::to_owned).collect();
        }
    }
}

fn join_group(host: &Pod) -> UdpSocket {
    let index = router(&format!(
        "ip -n {} -o link show pintle0 | cut -d: -f1",
        host.name
    ));
    let joining = netns::within(&host.name, move || {
        let socket = UdpSocket::bind("[::]:0").unwrap();
        socket
            .join_multicast_v6(&GROUP.parse().unwrap(), index.trim().parse().unwrap())
            .unwrap();
        socket
    });
    joining.unwrap().join().unwrap().unwrap()
}
