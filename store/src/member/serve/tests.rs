//! Three members in this process, so that a test can hold their state locks.

use std::path::Path;
use std::sync::mpsc;

use harness::{wait_for, wait_until};
use proto::etcdserverpb as pb;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use super::*;
use crate::command::Command;

/// A member whose clients are served by one thread.
struct Embedded {
    runtime: Runtime,
    stop: watch::Sender<bool>,
    served: JoinHandle<Result<(), Failure>>,
}

impl Embedded {
    fn start(dir: &Path, urls: &[String; 3], at: usize) -> (Self, oneshot::Receiver<LocalKv>) {
        let flags = [
            format!("--name=m{at}"),
            format!("--data-dir={}/m{at}", dir.display()),
            format!("--listen-peer-urls={}", urls[at]),
            format!("--initial-advertise-peer-urls={}", urls[at]),
            format!(
                "--initial-cluster=m0={},m1={},m2={}",
                urls[0], urls[1], urls[2]
            ),
            "--listen-client-urls=http://127.0.0.1:0".to_owned(),
            "--advertise-client-urls=http://127.0.0.1:0".to_owned(),
        ];
        let config = crate::config::parse(&flags, &[]).result.unwrap();
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let (stop, stopped) = watch::channel(false);
        let start = runtime.block_on(async { crate::etcd::prepare(config, stopped) });
        let (sender, kv) = oneshot::channel();
        let served = runtime.spawn(serve_embedded(start.unwrap(), sender));
        (
            Self {
                runtime,
                stop,
                served,
            },
            kv,
        )
    }

    /// Occupies the clients' thread, as a request that waits for the lock does, until the result is dropped.
    fn occupy(&self) -> mpsc::Sender<()> {
        let (release, released) = mpsc::channel();
        let (entered, has_entered) = mpsc::channel();
        self.runtime.spawn(async move {
            entered.send(()).unwrap();
            released.recv().unwrap_err();
        });
        has_entered.recv().unwrap();
        release
    }
}

#[test]
fn heartbeats_commits_and_votes_go_on_while_the_state_is_locked() {
    let dir = tempfile::tempdir().unwrap();
    let urls = [(); 3].map(|()| format!("http://127.0.0.1:{}", harness::free_port().unwrap()));
    let started = [0, 1, 2].map(|at| Embedded::start(dir.path(), &urls, at));
    let started = started.map(|(server, kv)| (server, kv.blocking_recv().unwrap().0));
    let members = started.each_ref().map(|(_, member)| member.clone());
    let occupied = started.each_ref().map(|(server, _)| server.occupy());
    let locks = members.each_ref().map(|member| member.state.write());

    for next in members.iter().chain(&members) {
        let (own, link) = (next.identity.member_id, next.raft.link());
        wait_until(|| {
            let leaders = members
                .iter()
                .filter(|member| member.raft.link().is_leader());
            leaders.for_each(|leader| leader.raft.transfer_leader(own));
            link.is_leader()
        });

        let put = Command::Put(pb::PutRequest {
            key: "key".into(),
            ..Default::default()
        });
        let before = link.committed_index();
        let (waiter, _outcome) = oneshot::channel();
        next.raft
            .propose(put.encode(next.proposer.next_id()), waiter);
        wait_until(|| {
            members
                .iter()
                .all(|member| member.raft.link().committed_index() > before)
        });
    }
    // Nothing else is sent now, so these bytes are heartbeats and their responses.
    for (from, to) in [(2, 0), (0, 2)] {
        let bytes = members[to]
            .metrics
            .peer
            .received_bytes(members[from].identity.member_id);
        let before = bytes.get();
        wait_for("heartbeats", || bytes.get(), |now| *now > before + 200);
    }
    assert!(locks.iter().all(|state| state.store.revision() == 1));

    drop((locks, occupied));
    wait_until(|| {
        members
            .iter()
            .all(|member| member.state.read().store.revision() > 1)
    });
    for (server, _) in started {
        server.stop.send_replace(true);
        server.runtime.block_on(server.served).unwrap().unwrap();
    }
}
