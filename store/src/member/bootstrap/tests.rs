//! Tests of member identity and of `--force-new-cluster`, whose output is checked by applying it.

use std::sync::Arc;

use super::*;
use crate::apply::machine::execute;
use crate::apply::{Effect, State};
use crate::backend::MemoryBackend;
use crate::mvcc::{Options, Store};
use crate::raft::{Change, Committed};

const TERM: u64 = 4;

fn member(id: u64) -> Member {
    Member {
        id,
        peer_urls: vec![format!("http://127.0.0.1:{id}")],
        ..Member::default()
    }
}

/// A cluster of three initial members.
fn founded() -> Meta {
    Meta::first(&Identity {
        cluster_id: 7,
        member_id: 1,
        members: (1..=3).map(|id| pb::Member::from(&member(id))).collect(),
    })
}

fn change(index: u64, changes: &[MemberChange]) -> wal::Entry {
    let raft: Vec<Change> = changes.iter().filter_map(MemberChange::for_raft).collect();
    let command = Command::Membership(Membership::new(changes, 1)).encode(1);
    raft::change_entry(index, TERM, &raft, command)
}

fn put(index: u64) -> wal::Entry {
    let put = pb::PutRequest {
        key: format!("key {index}").into(),
        ..Default::default()
    };
    wal::Entry {
        index,
        term: TERM,
        kind: 0,
        data: Command::Put(put).encode(1),
    }
}

fn state(commit: u64) -> wal::HardState {
    wal::HardState {
        term: TERM,
        vote: 2,
        commit,
    }
}

/// Forces a new cluster and applies its log. Returns the state and the last configuration reported to Raft.
fn force_and_apply(
    own: u64,
    log: &[wal::Entry],
    commit: u64,
) -> (State, Vec<Vec<Change>>, Vec<wal::Entry>) {
    let forced = force(own, &founded(), log, state(commit)).unwrap();
    let kept = log.iter().filter(|entry| entry.index <= forced.kept);
    let all: Vec<wal::Entry> = kept.chain(&forced.entries).cloned().collect();
    assert_eq!(forced.hard_state, state(all.len() as u64));
    let store = Store::open(Arc::new(MemoryBackend::new()), Options::default()).unwrap();
    let mut state = founded().restore(store).unwrap();
    let mut effects = Vec::new();
    for (at, entry) in all.iter().enumerate() {
        assert_eq!((entry.index, entry.term), (at as u64 + 1, TERM));
        execute(&mut state, &Committed::read(entry), &mut effects);
    }
    let reported = effects.into_iter().filter_map(|effect| match effect {
        Effect::Membership(changes) => Some(changes),
        _ => None,
    });
    (state, reported.collect(), all)
}

fn ids(state: &State) -> Vec<u64> {
    state.members.iter().map(|member| member.id).collect()
}

/// Bootstraps with these peer responses, and counts the requests.
fn bootstrap_with(config: &[&str], responses: &[Remote]) -> (Result<Identity, Error>, usize) {
    let args: Vec<String> = config.iter().map(|arg| (*arg).to_owned()).collect();
    let config = crate::config::parse(&args, &[]).result.unwrap();
    let responded = std::cell::Cell::new(0);
    let identity = identity(&config, &|urls, _, query| {
        assert_eq!(urls, ["http://127.0.0.1:20", "http://127.0.0.1:30"]);
        for response in responses {
            responded.set(responded.get() + 1);
            if query(response.clone()).is_break() {
                return;
            }
        }
    });
    (identity, responded.get())
}

const CLUSTER: &str =
    "--initial-cluster=a=http://127.0.0.1:10,b=http://127.0.0.1:20,c=http://127.0.0.1:30";
const NEW: [&str; 3] = [
    "--name=a",
    CLUSTER,
    "--initial-advertise-peer-urls=http://127.0.0.1:10",
];
const EXISTING: [&str; 3] = ["--name=a", CLUSTER, "--initial-cluster-state=existing"];

/// A cluster with members at these ports, whose initial member is at port 20.
fn remote(ports: &[u64]) -> Remote {
    Remote {
        cluster_id: 0xc1,
        members: ports.iter().map(|port| member(*port)).collect(),
        founders: vec![member(20)],
    }
}

#[test]
fn a_new_member_queries_one_peer() {
    let (identity, _) = bootstrap_with(&NEW, &[]);
    let identity = identity.unwrap();
    assert_eq!(identity.members.len(), 3);
    let (same, responded) = bootstrap_with(&NEW, &[remote(&[20, 30]), remote(&[20])]);
    assert_eq!((same.unwrap(), responded), (identity.clone(), 1));
    let mut known = remote(&[10, 20, 30]);
    known.members[0].id = identity.member_id;
    known.members[0].client_urls = vec!["http://127.0.0.1:11".into()];
    let rejected = bootstrap_with(&NEW, &[known]).0.unwrap_err().to_string();
    let text = format!(
        "member {:x} has already been bootstrapped",
        identity.member_id
    );
    assert_eq!(rejected, text);
}

#[test]
fn a_joining_member_queries_peers_until_one_knows_it() {
    let responses = [remote(&[20, 30]), remote(&[10, 20, 30]), remote(&[20])];
    let (joined, responded) = bootstrap_with(&EXISTING, &responses);
    let expected = Identity {
        cluster_id: 0xc1,
        member_id: 10,
        members: vec![pb::Member::from(&member(20))],
    };
    // Then all are asked whether it has run before.
    assert_eq!((joined.unwrap(), responded), (expected, 2 + 3));
    let rejected = bootstrap_with(&EXISTING, &responses[..1])
        .0
        .unwrap_err()
        .to_string();
    assert!(
        rejected.ends_with("]}: member count is unequal"),
        "{rejected}"
    );
    let rejected = bootstrap_with(&EXISTING, &[]).0.unwrap_err().to_string();
    assert_eq!(
        rejected,
        "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs"
    );
}

#[test]
fn a_peer_that_lags_does_not_let_a_wiped_voter_in() {
    let lagging = remote(&[10, 20, 30]);
    let mut current = lagging.clone();
    current.members[0].client_urls = vec!["http://127.0.0.1:11".into()];
    for responses in [[lagging.clone(), current.clone()], [current, lagging]] {
        let rejected = bootstrap_with(&EXISTING, &responses).0.unwrap_err();
        assert!(rejected.to_string().contains("was lost"), "{rejected}");
    }
}

#[test]
fn the_others_are_removed_and_the_whole_log_is_kept() {
    let log = [put(1), put(2), put(3)];
    let (state, reported, all) = force_and_apply(2, &log, 2);
    assert_eq!(ids(&state), [2]);
    assert_eq!(state.conf, Conf::of_voters([2]));
    assert!(state.members.is_removed(1) && state.members.is_removed(3));
    assert_eq!(reported, [[Change::Remove(1)], [Change::Remove(3)]]);
    assert_eq!(all[..3], log);
    assert!(state.store.get(b"key 3").unwrap().is_some());
    // Forcing is idempotent.
    let again = force(2, &founded(), &all, self::state(all.len() as u64)).unwrap();
    assert_eq!((again.kept, again.entries), (all.len() as u64, vec![]));
}

#[test]
fn members_added_in_the_log_are_removed_too() {
    let added = MemberChange::Add(Member {
        is_learner: true,
        ..member(5)
    });
    let rejected = MemberChange::Add(Member {
        is_learner: true,
        ..member(6)
    });
    let log = [
        change(1, &[added]),
        change(2, &[rejected]),
        change(3, &[MemberChange::Remove(3)]),
    ];
    let (state, reported, _) = force_and_apply(1, &log, 3);
    assert_eq!(ids(&state), [1]);
    assert_eq!(reported[2..], [[Change::Remove(2)], [Change::Remove(5)]]);
    // The surviving member may be the learner.
    let (state, reported, _) = force_and_apply(5, &log, 3);
    assert_eq!(state.conf, Conf::of_voters([5]));
    assert_eq!(reported[2], [Change::AddVoter(5)]);
}

#[test]
fn a_joint_configuration_is_left_first() {
    let swap = [MemberChange::Remove(3), MemberChange::Add(member(4))];
    let log = [change(1, &swap), put(2)];
    let (state, _, all) = force_and_apply(1, &log, 2);
    assert_eq!(state.conf, Conf::of_voters([1]));
    assert_eq!(raft::read_entry(&all[2]).0, Kind::Leave);
    let left = [
        log[0].clone(),
        raft::change_entry(2, TERM, &[], bytes::Bytes::new()),
    ];
    let (state, _, all) = force_and_apply(1, &left, 2);
    assert_eq!(state.conf, Conf::of_voters([1]));
    assert_eq!(raft::read_entry(&all[2]).0, Kind::Change);
}

#[test]
fn checkpointed_entries_count_as_committed() {
    let meta = Meta {
        applied_index: 9,
        ..founded()
    };
    // The commit index was not written since.
    let forced = force(1, &meta, [], state(3)).unwrap();
    assert_eq!(forced.kept, 9);
    assert_eq!(forced.entries[0].index, 10);
    assert_eq!(forced.hard_state, state(11));
}

#[test]
fn a_removed_member_cannot_force_a_new_cluster() {
    let log = [change(1, &[MemberChange::Remove(1)])];
    let rejected = force(1, &founded(), &log, state(1)).unwrap_err();
    assert!(matches!(rejected, Error::Removed(1)), "{rejected}");
    // An uncommitted removal is dropped, with all later entries.
    let log = [put(1), change(2, &[MemberChange::Remove(1)]), put(3)];
    let (state, _, all) = force_and_apply(1, &log, 1);
    assert_eq!((ids(&state), all.len()), (vec![1], 3));
}

#[test]
fn a_query_is_repeated_only_until_a_peer_responds() {
    for (may_retry, expected) in [(true, 2), (false, 1)] {
        let mut queries = 0;
        let query = |responded: &mut dyn FnMut(Remote) -> ControlFlow<()>| {
            queries += 1;
            if queries == 2 {
                let _ = responded(Remote::default());
            }
        };
        until_response(query, || may_retry, &mut |_| ControlFlow::Break(()));
        assert_eq!(queries, expected);
    }
}
