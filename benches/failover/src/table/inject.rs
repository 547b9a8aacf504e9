//! Injects and repairs the faults of the failure table.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use etcd_client::Client;
use rand::rngs::StdRng;
use rand::{RngCore as _, SeedableRng as _};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::measurements::{Measurement, Roles, Sample};
use super::testbed::{METRICS_PORT, REQUEST_TIMEOUT, Testbed};
use super::{Fault, MEMBERS};
use crate::Network;
use crate::network::Cut;

/// The host of the member that fails to join.
pub(super) const JOINER: usize = MEMBERS;
/// The value that crosses the slow link; etcd accepts 1.5 MiB.
const LARGE_VALUE_BYTES: usize = 1_400_000;
/// With a full disk, so many large values are written that the space which a server has reserved runs out.
const FULL_DISK_VALUES: u32 = 130;
const FULL_DISK_INTERVAL: Duration = Duration::from_millis(40);
/// How long those writes may take, and how long the disk stays full after them.
const FULL_DISK_LIMIT: Duration = Duration::from_secs(60);
const FULL_DISK_HOLD: Duration = Duration::from_secs(4);
/// What a kubelet and Prometheus request.
const PROBES: [&str; 4] = ["/livez", "/readyz", "/health", "/metrics"];
/// Less than the time until the other members start.
const PROBE_LIMIT: Duration = Duration::from_secs(9);

/// A fault in effect.
pub(super) struct Injected {
    fault: Fault,
    /// The member that the fault hits; for a fault of the cluster, the one that is treated differently, if any.
    member: usize,
    /// A client of a member that the fault spares.
    operator: Client,
    /// The ID of the member that failed to join.
    pub(super) joiner: Option<u64>,
    writes: JoinSet<()>,
    probes: JoinSet<Sample>,
}

impl Injected {
    /// Starts the fault. `ids` are the members' IDs.
    pub(super) async fn start(
        testbed: &mut Testbed<'_>,
        fault: Fault,
        roles: Roles,
        ids: &[u64],
    ) -> anyhow::Result<Injected> {
        let member = roles.faulty.unwrap_or(roles.leader);
        let mut injected = Injected {
            fault,
            member,
            operator: testbed.client(roles.healthy).await?,
            joiner: None,
            writes: JoinSet::new(),
            probes: JoinSet::new(),
        };
        let (cluster, network) = (&mut testbed.cluster, testbed.network);
        match fault {
            Fault::Killed => cluster.kill(member),
            Fault::Hung => cluster.pause(member)?,
            Fault::CutFromAll => network.cut(member, Cut::All)?,
            Fault::CutFromPeers => network.cut(member, Cut::Peers)?,
            Fault::OneWay => network.cut(member, Cut::Inbound)?,
            Fault::NotDialable => network.cut(member, Cut::IncomingConnections)?,
            Fault::CannotDial => network.cut(member, Cut::OutgoingConnections)?,
            Fault::Distance(millis) => network.set_distance(Duration::from_millis(millis))?,
            Fault::SlowDisk => testbed.freeze = Some(testbed.disks[member].slow_down()?),
            Fault::StalledDisk => testbed.freeze = Some(testbed.disks[member].stall()?),
            Fault::FullDisk => {
                testbed.disks[member].fill()?;
                injected.write_large_values(FULL_DISK_VALUES);
            }
            Fault::SlowLink => {
                network.throttle(member)?;
                injected.write_large_values(1);
            }
            Fault::Removed => {
                let removal = injected.operator.member_remove(ids[member]);
                let removed = timeout(REQUEST_TIMEOUT, removal).await;
                removed?.context("failed to remove a member")?;
            }
            Fault::NoQuorum => {
                (0..MEMBERS).for_each(|member| cluster.kill(member));
                cluster.spawn(member)?;
                injected.probe();
            }
            Fault::FailedJoin => {
                let addition = injected
                    .operator
                    .member_add([cluster.peer_url(JOINER)], None);
                let added = timeout(REQUEST_TIMEOUT, addition).await;
                let added = added?.context("failed to add a member")?;
                injected.joiner = added.member().map(etcd_client::Member::id);
                cluster.bootstrap(&[JOINER]);
                cluster.spawn(JOINER)?;
            }
        }
        Ok(injected)
    }

    /// Waits until `end`. A full disk is held longer if its large values are still being written.
    pub(super) async fn hold_until(&mut self, end: Instant) {
        if self.fault == Fault::FullDisk {
            // A cluster that takes longer shows that in the probes.
            drop(timeout(FULL_DISK_LIMIT, self.writes.join_next()).await);
            sleep(FULL_DISK_HOLD).await;
        }
        sleep(end.saturating_duration_since(Instant::now())).await;
    }

    /// Ends the fault as an operator would, and restarts members that are down. Returns what it saw meanwhile.
    pub(super) async fn repair(mut self, testbed: &mut Testbed<'_>) -> anyhow::Result<Vec<Sample>> {
        self.writes.abort_all();
        let mut samples = std::mem::take(&mut self.probes).join_all().await;
        let (cluster, member) = (&mut testbed.cluster, self.member);
        for other in (0..MEMBERS).filter(|other| !cluster.is_running(*other)) {
            let expected = match self.fault {
                Fault::Killed | Fault::Removed | Fault::FullDisk => other == member,
                Fault::NoQuorum => other != member,
                _ => false,
            };
            let exits = u64::from(!expected);
            samples.push(Sample::new(
                Measurement::Exited,
                "server",
                Some(other),
                exits,
            ));
        }
        testbed.freeze = None;
        testbed.network.heal(member)?;
        match self.fault {
            Fault::Hung => cluster.resume(member)?,
            Fault::FullDisk => testbed.disks[member].free()?,
            Fault::Removed => {
                let addition = self.operator.member_add([cluster.peer_url(member)], None);
                let added = timeout(REQUEST_TIMEOUT, addition).await;
                added?.context("failed to add the replacement")?;
                cluster.join(member, &(0..MEMBERS).collect::<Vec<_>>())?;
            }
            Fault::FailedJoin => {
                cluster.kill(JOINER);
                let joiner = self.joiner.context("the added member has no ID")?;
                let removed = timeout(REQUEST_TIMEOUT, self.operator.member_remove(joiner)).await;
                removed?.context("failed to remove the member that did not join")?;
            }
            _ => {}
        }
        for member in 0..MEMBERS {
            if !cluster.is_running(member) {
                cluster.spawn(member)?;
            }
        }
        Ok(samples)
    }

    /// Writes incompressible values, one after the other.
    fn write_large_values(&mut self, count: u32) {
        let mut value = vec![0; LARGE_VALUE_BYTES];
        StdRng::seed_from_u64(0).fill_bytes(&mut value);
        let mut client = self.operator.clone();
        self.writes.spawn(async move {
            for _ in 0..count {
                let put = timeout(REQUEST_TIMEOUT, client.put("large", value.clone(), None));
                // The probes measure what these writes do to others.
                drop(tokio::join!(put, sleep(FULL_DISK_INTERVAL)));
            }
        });
    }

    /// Requests each probe until it gets any response: without a quorum, an error is the right one.
    fn probe(&mut self) {
        let address = format!("{}:{METRICS_PORT}", Network::host(self.member).client.ip());
        for path in PROBES {
            let address = address.clone();
            let (sender, responded) = tokio::sync::oneshot::channel();
            std::thread::spawn(move || {
                let start = Instant::now();
                while start.elapsed() < PROBE_LIMIT {
                    if harness::get(&address, path).is_ok() {
                        return sender.send(()).unwrap_or(());
                    }
                    std::thread::sleep(Duration::from_millis(100));
                }
            });
            self.probes.spawn(async move {
                let responded = timeout(PROBE_LIMIT, responded).await;
                let missing = !matches!(responded, Ok(Ok(())));
                Sample::new(Measurement::Unanswered, path, None, missing.into())
            });
        }
    }
}
