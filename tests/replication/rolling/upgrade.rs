//! A rolling upgrade under load: three members of the last release are replaced by this build, one by one.
//!
//! With one and with two new members, each version leads in turn, so that proposals, reads and renewals are forwarded
//! between the versions both ways, and each version sends the other a Raft snapshot. [`Traffic`] judges writes, reads
//! and watches; [`Leases`] judges renewals.
//!
//! `PINTLE_RELEASED_BINARY` names the release's `pintle` or `etcd`. The restart test takes the same steps with this
//! build alone, so it cannot find an incompatibility.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use harness::{Cluster, ClusterOptions};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use tokio::task::JoinSet;
use tonic::transport::Channel;

use super::CHECK_TIMEOUT;
use super::leases::Leases;
use crate::chaos::endpoints;
use crate::program::Traffic;
use crate::rejoin::snapshots_received;
use crate::{SERIAL, client, load};

const ALL: [usize; 3] = [0, 1, 2];
/// `--snapshot-count` and `--snapshot-catchup-entries`.
const LOG_ENTRIES: u64 = 40;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_the_last_release_are_upgraded_without_loss() {
    if let Some(released) = harness::released_binary() {
        println!("{}", replace_members(&released).await);
    }
}

/// Replaces three members of `old` with this build, and returns the summary of the load.
async fn replace_members(old: &Path) -> String {
    let _serial = SERIAL.lock().await;
    let new = harness::binary("etcd").unwrap();
    let mut upgrade = Upgrade::start(old).await;

    // One new member.
    upgrade.restart(0, &new).await;
    upgrade.lead(0).await;
    upgrade.lead(1).await;
    upgrade.catch_up_by_snapshot(0, &new, 1).await;

    // Two new members. The old leader hands over as it stops.
    upgrade.restart(1, &new).await;
    upgrade.lead(2).await;
    upgrade.lead(1).await;
    upgrade.catch_up_by_snapshot(2, old, 1).await;

    upgrade.restart(2, &new).await;
    upgrade.lead(2).await;
    upgrade.end().await
}

/// A cluster under load whose members can run different binaries.
struct Upgrade {
    traffic: Traffic,
    leases: Leases,
    cluster: Cluster,
    /// Holds `etcd`, a symbolic link to the binary that starts next. `pintle` takes its role from that name.
    bin: tempfile::TempDir,
    /// Written if the traffic finds a violation.
    history: PathBuf,
}

impl Upgrade {
    async fn start(binary: &Path) -> Upgrade {
        let bin = tempfile::tempdir().unwrap();
        let link = bin.path().join("etcd");
        point(&link, binary);
        let mut options = ClusterOptions::new(link, ALL.len()).flags([
            format!("--snapshot-count={LOG_ENTRIES}"),
            format!("--snapshot-catchup-entries={LOG_ENTRIES}"),
        ]);
        options.links = false;
        let cluster = Cluster::start(options).unwrap();
        client::healthy(&cluster, &ALL).await;
        let directory = harness::target_dir().unwrap().join("replication");
        fs::create_dir_all(&directory).unwrap();
        let history = directory.join("history-upgrade.json");
        let flags = [
            format!("--history={}", history.display()),
            "--rate=100".to_owned(),
        ];
        let traffic = Traffic::start(&flags, &endpoints(&cluster));
        let leases = Leases::start(load::connections(&cluster, &ALL)).await;
        Upgrade {
            traffic,
            leases,
            cluster,
            bin,
            history,
        }
    }

    async fn restart(&mut self, member: usize, binary: &Path) {
        self.stop(member);
        self.launch(member, binary).await;
    }

    /// Moves the leadership to `leader`, and sees that every member serves writes, reads and renewals under it.
    async fn lead(&mut self, leader: usize) {
        self.traffic.mark(&format!("member {leader} leads"));
        // An election in between would leave open which version has served.
        client::eventually("a term in which every member serves", async || {
            let term = self.transfer_leadership(leader).await?;
            for channel in load::connections(&self.cluster, &ALL) {
                propose(channel).await?;
            }
            client::healthy(&self.cluster, &ALL).await;
            self.leases.assert_renewed().await;
            self.leases.assert_present().await;
            let status = client::status(&self.cluster, leader).await.ok()?;
            (status.raft_term == term).then_some(())
        })
        .await;
    }

    /// Keeps `member` down until `leader` has truncated the entries that it lacks.
    async fn catch_up_by_snapshot(&mut self, member: usize, binary: &Path, leader: usize) {
        client::eventually("a Raft snapshot from the leader", async || {
            let term = self.transfer_leadership(leader).await?;
            self.stop(member);
            let truncated = self.raft_index(leader).await + 4 * LOG_ENTRIES;
            let channel = load::connection(&self.cluster.client_url(leader));
            client::eventually("the log to grow", async || {
                let proposals = (0..10).map(|_| propose(channel.clone()));
                proposals.collect::<JoinSet<_>>().join_all().await;
                (self.raft_index(leader).await >= truncated).then_some(())
            })
            .await;
            self.launch(member, binary).await;
            let status = client::status(&self.cluster, leader).await.ok()?;
            let received = snapshots_received(&self.cluster, member) > 0;
            (received && status.raft_term == term).then_some(())
        })
        .await;
        self.leases.assert_renewed().await;
        self.leases.assert_present().await;
    }

    /// Ends the traffic, and returns its report.
    async fn end(mut self) -> String {
        let (report, passed) = self.traffic.end(CHECK_TIMEOUT);
        let history = self.history.display();
        assert!(passed, "{report}\nthe history is {history}");
        self.leases.assert_renewed().await;
        self.leases.assert_present().await;
        report
    }

    fn stop(&mut self, member: usize) {
        assert!(self.cluster.is_running(member), "member {member} exited");
        self.traffic.mark(&format!("stop member {member}"));
        self.cluster.stop(member).unwrap();
    }

    async fn launch(&mut self, member: usize, binary: &Path) {
        let note = format!("start member {member} as {}", binary.display());
        self.traffic.mark(&note);
        point(&self.bin.path().join("etcd"), binary);
        self.cluster.launch(&[member]).unwrap();
        client::healthy(&self.cluster, &ALL).await;
    }

    /// Returns the term in which `target` leads, or nothing if the transfer failed.
    async fn transfer_leadership(&self, target: usize) -> Option<u64> {
        let current = client::leader(&self.cluster, &ALL).await;
        if current != target {
            let moved = client::move_leader(&self.cluster, current, target);
            moved.await.ok()?;
        }
        let status = client::status(&self.cluster, target).await.ok()?;
        (status.leader == status.header?.member_id).then_some(status.raft_term)
    }

    async fn raft_index(&self, member: usize) -> u64 {
        let status = async || client::status(&self.cluster, member).await.ok();
        client::eventually("a status", status).await.raft_index
    }
}

/// Commits a Raft entry through a member. It changes no key, since the traffic's history must explain every revision.
async fn propose(member: Channel) -> Option<pb::DeleteRangeResponse> {
    let request = pb::DeleteRangeRequest {
        key: "absent".into(),
        ..Default::default()
    };
    let mut kv = KvClient::new(member);
    let response = tokio::time::timeout(Duration::from_secs(2), kv.delete_range(request)).await;
    Some(response.ok()?.ok()?.into_inner())
}

/// Makes `link` a symbolic link to `binary`.
fn point(link: &Path, binary: &Path) {
    let next = link.with_extension("next");
    std::os::unix::fs::symlink(binary.canonicalize().unwrap(), &next).unwrap();
    fs::rename(next, link).unwrap();
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn members_of_this_build_are_restarted_without_loss() {
        let this = harness::binary("etcd").unwrap();
        println!("{}", replace_members(&this).await);
    }
}
