//! Runs one row of the failure table, from the start of its clients to its results.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use tokio::time::sleep;

use super::etcdctl::Commands;
use super::go_client::GoClient;
use super::inject::{Injected, JOINER};
use super::measurements::Roles;
use super::resources::Baseline;
use super::rust_client::RustClient;
use super::testbed::{Membership, Testbed};
use super::{Fault, HOSTS, MEMBERS, Outcome, Row, Server, Settings, Target, warnings};
use crate::Network;

/// How long the loads continue after all members serve again.
const AFTERMATH: Duration = Duration::from_secs(1);

/// Runs the row, and saves what members and clients logged meanwhile.
pub(super) async fn run(
    testbed: &mut Testbed<'_>,
    server: &Server,
    settings: &Settings,
    row: &Row,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let dir = settings.logs.join(row.name());
    if dir.exists() {
        fs::remove_dir_all(&dir)?;
    }
    fs::create_dir_all(&dir).with_context(|| format!("failed to create {}", dir.display()))?;
    let logs = Logs::from_now(testbed);
    let result = measure(testbed, server, settings, row, &dir, outcome).await;
    for member in 0..HOSTS {
        fs::write(dir.join(format!("m{member}.log")), logs.of(testbed, member))?;
    }
    result
}

async fn measure(
    testbed: &mut Testbed<'_>,
    server: &Server,
    settings: &Settings,
    row: &Row,
    dir: &Path,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let Membership { leader, ids } = testbed.await_healthy(settings.recovery).await?;
    let roles = Roles {
        leader,
        faulty: match row.target {
            Target::Leader => Some(leader),
            Target::Follower => Some((leader + 1) % MEMBERS),
            Target::Cluster => None,
        },
        healthy: (leader + 2) % MEMBERS,
    };
    fs::write(dir.join("roles"), format!("{roles:?}\n{ids:x?}\n"))?;
    // Slow requests are logged with their keys, which therefore must not name the fault.
    testbed.rows += 1;
    let prefix = format!("row{}/", testbed.rows);
    let mut go = GoClient::start(testbed, settings, roles, &prefix)?;
    go.ready().await?;
    let rust = RustClient::start(testbed, settings, &prefix).await?;
    let commands = Commands::start(testbed, server, settings, &prefix, dir).await?;
    sleep(row.delay).await;
    let now = testbed.await_healthy(settings.recovery).await?;
    ensure!(now.leader == leader, "the leader changed before the fault");

    let (baseline, mut logs) = (Baseline::take(testbed)?, Logs::from_now(testbed));
    go.send("begin").await?;
    outcome.injected = true;
    let end = Instant::now() + row.hold;
    let mut injected = Injected::start(testbed, row.fault, roles, &ids).await?;
    if row.fault == Fault::NoQuorum {
        // Only the new process counts, not what the old ones logged of each other's death.
        logs = Logs::from_now(testbed);
    }
    injected.hold_until(end).await;
    outcome.warning = (0..MEMBERS).find_map(|member| {
        let peers = across_the_fault(member, roles, &ids, injected.joiner);
        warnings::cause(row.fault, &logs.of(testbed, member), &peers)
    });
    go.send("drain").await?;
    let mut samples = injected.repair(testbed).await?;
    // Keep the measurements even if the cluster does not recover.
    let recovered = testbed.await_healthy(settings.recovery).await;
    sleep(AFTERMATH).await;

    samples.extend(baseline.memory_growth(testbed));
    samples.extend(baseline.disk_growth(testbed)?);
    let operator = testbed.client(roles.healthy).await;
    let (go, others) = tokio::join!(go.finish(), async {
        let (mut samples, ticks) = rust.finish(operator?, settings.settle).await?;
        let operator = testbed.client(roles.healthy).await?;
        samples.extend(commands.finish(operator, ticks, settings.settle).await?);
        anyhow::Ok(samples)
    });
    outcome.measurements.extend(roles, samples);
    outcome.measurements.extend(roles, go?);
    recovered?;
    outcome.measurements.extend(roles, others?);
    Ok(())
}

/// The IDs and addresses of the members that the fault separates from `member`.
fn across_the_fault(member: usize, roles: Roles, ids: &[u64], joiner: Option<u64>) -> Vec<String> {
    let names =
        |(host, id): (usize, u64)| [format!("{id:x}"), Network::host(host).peer.to_string()];
    if let Some(id) = joiner {
        return names((JOINER, id)).to_vec();
    }
    let separated = |other: usize| {
        other != member
            && roles
                .faulty
                .is_none_or(|faulty| faulty == member || faulty == other)
    };
    let members = ids.iter().copied().enumerate();
    members
        .filter(|(other, _)| separated(*other))
        .flat_map(names)
        .collect()
}

/// Positions in the members' logs.
struct Logs(Vec<usize>);

impl Logs {
    fn from_now(testbed: &Testbed<'_>) -> Logs {
        let complete = |log: String| log.rfind('\n').map_or(0, |end| end + 1);
        Logs(
            (0..HOSTS)
                .map(|i| complete(testbed.cluster.log(i)))
                .collect(),
        )
    }

    /// What a member has logged since.
    fn of(&self, testbed: &Testbed<'_>, member: usize) -> String {
        testbed.cluster.log(member).split_off(self.0[member])
    }
}
