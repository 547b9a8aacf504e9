//! Tests of three drivers with an instant network and instant disks.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::{driver_of, persisted, proposal};
use crate::cluster::Conf;
use crate::raft::ProposeError;
use crate::raft::driver::{Actions, Driver, Event};
use crate::raft::log::Boot;

type Outcome = oneshot::Receiver<Result<crate::apply::Outcome, ProposeError>>;

struct Cluster {
    nodes: BTreeMap<u64, Driver>,
    applied: BTreeMap<u64, Vec<(u64, Bytes)>>,
    /// The request IDs whose waiters were returned with a committed entry.
    settled: Vec<u64>,
    leader: u64,
}

impl Cluster {
    fn of_three() -> Self {
        let boot = Boot {
            conf: Conf::of_voters([1, 2, 3]),
            ..Default::default()
        };
        let nodes = [1, 2, 3].map(|id| (id, driver_of(id, &boot)));
        let mut cluster = Self {
            nodes: nodes.into(),
            applied: BTreeMap::new(),
            settled: Vec::new(),
            leader: 0,
        };
        cluster.deliver(1, Event::Campaign);
        assert_eq!(cluster.leader, 1);
        cluster
    }

    /// Delivers an event, and runs the cluster until it is idle.
    fn deliver(&mut self, to: u64, event: Event) {
        let mut queue = std::collections::VecDeque::from([(to, event)]);
        while let Some((to, event)) = queue.pop_front() {
            let Some(driver) = self.nodes.get_mut(&to) else {
                continue;
            };
            let Actions {
                messages,
                persist,
                apply,
                standing,
                ..
            } = driver.handle([event]);
            queue.extend(messages.into_iter().map(|(to, m)| (to, Event::Message(m))));
            queue.extend(persist.iter().map(|job| (to, persisted(job))));
            if let Some(last) = apply.last() {
                queue.push_back((to, Event::Applied(last.index)));
            }
            for entry in apply {
                if entry.waiter.is_some() {
                    self.settled.push(crate::command::request_id(&entry.data));
                }
                let applied = self.applied.entry(to).or_default();
                applied.push((entry.index, entry.data));
            }
            if let Some(standing) = standing.filter(|standing| standing.is_leader) {
                assert_eq!(standing.leader, to);
                self.leader = to;
            }
        }
    }

    fn propose(&mut self, to: u64, id: u64) -> Outcome {
        let (event, outcome) = proposal(id);
        self.deliver(to, event);
        outcome
    }

    fn tick_all(&mut self) {
        for id in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.deliver(id, Event::Tick);
        }
    }

    /// How often the command of that request was applied on a member.
    fn count(&self, member: u64, id: u64) -> usize {
        let applied = self.applied[&member].iter();
        applied
            .filter(|(_, data)| crate::command::request_id(data) == id)
            .count()
    }
}

#[test]
fn a_follower_forwards_proposals() {
    let mut cluster = Cluster::of_three();
    let _outcome = cluster.propose(2, 10);
    assert_eq!(cluster.settled, [10]);
    cluster.tick_all();
    for member in 1..=3 {
        assert_eq!(cluster.count(member, 10), 1);
    }
}

#[test]
fn proposals_lost_with_the_leader_are_retried_once() {
    let mut cluster = Cluster::of_three();
    cluster.nodes.remove(&1);
    // The followers have not noticed yet, so these are forwarded to the dead leader.
    let _lost = [cluster.propose(2, 20), cluster.propose(3, 30)];
    assert!(cluster.settled.is_empty());
    for member in [2, 3] {
        cluster.deliver(member, Event::Vanished(1));
    }
    // Three ticks are far less than an election timeout.
    for _ in 0..3 {
        cluster.tick_all();
    }
    assert_eq!(cluster.leader, 2);
    assert_eq!(cluster.settled, [20, 30]);
    for member in [2, 3] {
        assert_eq!(
            (cluster.count(member, 20), cluster.count(member, 30)),
            (1, 1)
        );
    }
}

#[test]
fn a_silent_leader_is_suspected_before_the_election_timeout() {
    let mut cluster = Cluster::of_three();
    cluster.nodes.remove(&1);
    let ticks = (1..10).find(|_| {
        cluster.tick_all();
        cluster.leader == 2
    });
    assert_eq!(ticks, Some(6), "an election time-out is ten");
}

#[test]
fn a_duplicate_forwarded_message_is_accepted_once() {
    let mut cluster = Cluster::of_three();
    let (event, _outcome) = proposal(40);
    let actions = cluster.nodes.get_mut(&2).unwrap().handle([event]);
    let [(1, message)] = &actions.messages[..] else {
        panic!("not forwarded to the leader only");
    };
    for _ in 0..2 {
        cluster.deliver(1, Event::Message(message.clone()));
    }
    cluster.tick_all();
    assert_eq!(cluster.count(3, 40), 1);
}

#[test]
fn a_late_read_index_response_confirms_only_the_reads_before_its_round() {
    let mut cluster = Cluster::of_three();
    let follower = cluster.nodes.get_mut(&2).unwrap();
    let (early, _early) = tokio::sync::oneshot::channel();
    let (late, _late) = tokio::sync::oneshot::channel();
    let delayed = follower.handle([Event::Read(early)]).messages.remove(0).1;
    let is_request = |(_, bytes): &(u64, bytes::Bytes)| {
        let message = crate::raft::convert::message_from_bytes(bytes).unwrap();
        message.msg_type == raft::eraftpb::MessageType::MsgReadIndex
    };
    follower.handle([Event::Read(late)]);
    let is_retried = (0..9).any(|_| {
        cluster.deliver(1, Event::Tick);
        let actions = cluster.nodes.get_mut(&2).unwrap().handle([Event::Tick]);
        actions.messages.iter().any(is_request)
    });
    assert!(is_retried);
    assert_eq!(cluster.nodes[&2].in_flight(), 2);
    cluster.deliver(1, Event::Message(delayed));
    assert_eq!(cluster.nodes[&2].in_flight(), 1);
}

#[test]
fn a_large_proposal_that_a_small_one_overtakes_is_applied_once() {
    let mut cluster = Cluster::of_three();
    let (waiter, _large) = tokio::sync::oneshot::channel();
    let request = proto::etcdserverpb::DeleteRangeRequest {
        key: vec![b'k'; crate::raft::BULK_PROPOSAL_BYTES].into(),
        ..Default::default()
    };
    let data = crate::command::Command::DeleteRange(request).encode(41);
    let follower = cluster.nodes.get_mut(&2).unwrap();
    let mut actions = follower.handle([Event::Propose { data, waiter }]);
    let delayed = actions.messages.remove(0).1;
    let _small = cluster.propose(2, 42);
    cluster.tick_all();
    assert_eq!(cluster.settled, [42]);
    for _ in 0..2 {
        cluster.deliver(1, Event::Message(delayed.clone()));
        cluster.tick_all();
    }
    assert_eq!(cluster.settled, [42, 41]);
    assert_eq!(cluster.count(3, 41), 1);
}

#[test]
fn proposals_that_a_broken_connection_lost_are_resent_and_applied_once() {
    let mut cluster = Cluster::of_three();
    let mut forward = |id| {
        let (event, outcome) = proposal(id);
        let mut actions = cluster.nodes.get_mut(&2).unwrap().handle([event]);
        (actions.messages.remove(0).1, outcome)
    };
    let (delayed, _first) = forward(41);
    let (_lost, _second) = forward(42);
    cluster.deliver(2, Event::Unreachable(1));
    let _third = cluster.propose(2, 43);
    cluster.tick_all();
    assert_eq!(cluster.settled, [41, 42, 43]);
    cluster.deliver(1, Event::Message(delayed));
    cluster.tick_all();
    assert_eq!([41, 42, 43].map(|id| cluster.count(3, id)), [1, 1, 1]);
}

#[test]
fn a_leadership_transfer_loses_nothing() {
    let mut cluster = Cluster::of_three();
    cluster.deliver(1, Event::Transfer(3));
    assert_eq!(cluster.leader, 3);
    let _outcome = cluster.propose(1, 50);
    assert_eq!(cluster.settled, [50]);
}

#[test]
fn a_follower_read_gets_the_commit_index() {
    let mut cluster = Cluster::of_three();
    let _outcome = cluster.propose(1, 60);
    let (waiter, _ready) = oneshot::channel();
    let requested = cluster
        .nodes
        .get_mut(&2)
        .unwrap()
        .handle([Event::Read(waiter)]);
    let mut index = None;
    let mut queue: std::collections::VecDeque<_> = requested.messages.into();
    while let Some((to, message)) = queue.pop_front() {
        let actions = cluster
            .nodes
            .get_mut(&to)
            .unwrap()
            .handle([Event::Message(message)]);
        queue.extend(actions.messages);
        if let Some(read) = actions.reads.first() {
            assert_eq!(to, 2);
            index = Some(read.index);
        }
    }
    assert_eq!(index, Some(2), "the leader's first entry, and the proposal");
}
