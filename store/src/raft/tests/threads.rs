//! Tests that no event is lost between the Raft thread and callers that run the driver inline.

use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::ThreadId;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use super::{ID, alone};
use crate::apply::Reply;
use crate::apply::worker::Task;
use crate::cluster::Conf;
use crate::combining_queue::{CombiningQueue, Consumer, Inbox};
use crate::command::Command;
use crate::disk::memory::MemoryDisk;
use crate::metrics::Metrics;
use crate::raft::driver::Settings;
use crate::raft::log::Boot;
use crate::raft::persist::RETRY_INTERVAL;
use crate::raft::thread::Started;
use crate::raft::{Handle, Link, Outbox, Start, convert, start};
use crate::responder::Responder;
use crate::threads::Threads;
use crate::wal::{self, SnapshotMark, Wal};

/// So long that no tick can mask a lost wakeup.
const TICK: Duration = Duration::from_secs(3600);
/// The timeout for any response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A sole voter.
fn sole_voter(runtime: &Runtime, disk: Arc<MemoryDisk>) -> (Started, Arc<CombiningQueue<Task>>) {
    member(runtime, new_wal(disk), &alone(), Arc::new(Nowhere))
}

fn new_wal(disk: Arc<MemoryDisk>) -> Wal {
    Wal::create(disk, Path::new("/wal"), b"", Default::default()).unwrap()
}

fn member(
    runtime: &Runtime,
    wal: Wal,
    boot: &Boot,
    outbox: Arc<dyn Outbox>,
) -> (Started, Arc<CombiningQueue<Task>>) {
    let (apply_queue, inbox) = CombiningQueue::new();
    let (failed, _) = oneshot::channel();
    let settings = Settings {
        id: ID,
        election_ticks: 10,
        pre_vote: true,
        read_retry_ticks: 5,
        catchup_entries: 100,
        nonce: 1,
    };
    let started = start(
        Start {
            settings,
            tick: TICK,
            wal,
            apply_queue: apply_queue.clone(),
            outbox,
            responder: Responder::start(runtime.handle(), Threads::for_writers()),
            metrics: Arc::new(Metrics::new(false).unwrap()),
            failed,
        },
        boot,
        Link::default(),
    )
    .unwrap();
    let (raft, at) = (started.handle.clone(), apply_queue.clone());
    std::thread::spawn(move || at.work(Box::new(AcceptAll { inbox, raft })));
    (started, apply_queue)
}

/// The outbox of a member without peers.
struct Nowhere;

impl Outbox for Nowhere {
    fn send(&self, _: u64, _: Vec<Bytes>) {}

    fn send_snapshot(&self, _: u64, _: Bytes) {}
}

/// A state machine that accepts every command.
struct AcceptAll {
    inbox: Inbox<Task>,
    raft: Handle,
}

impl Consumer for AcceptAll {
    fn work(&mut self) -> bool {
        for task in self.inbox.by_ref() {
            match task {
                Task::Apply(entries) => {
                    for entry in entries {
                        self.raft.link().set_applied(entry.index, entry.term);
                        self.raft.applied(entry.index);
                        if let Some(waiter) = entry.waiter {
                            let _ = waiter.send(Ok(Ok(Reply::Done)));
                        }
                    }
                }
                Task::Read { waiters, .. } => {
                    for waiter in waiters {
                        let _ = waiter.send(Ok(()));
                    }
                }
                Task::Stop => return false,
                _ => {}
            }
        }
        true
    }

    fn look_after(&mut self) -> Duration {
        TICK
    }
}

#[test]
fn concurrent_callers_lose_no_events() {
    let runtime = Runtime::new().unwrap();
    let (started, apply_queue) = sole_voter(&runtime, Arc::default());
    let Started {
        handle,
        driver,
        persister,
    } = started;
    // Few callers run rounds inline; many leave them to the Raft thread.
    for callers in [1, 3, 40] {
        let callers = (0..callers).map(|caller| {
            let raft = handle.clone();
            runtime.spawn(async move {
                for number in 0..100 {
                    let (waiter, outcome) = oneshot::channel();
                    let command = Command::DeleteRange(Default::default());
                    let data: Bytes = command.encode(caller * 1_000 + number + 1);
                    raft.propose(data, waiter);
                    let outcome = tokio::time::timeout(RESPONSE_TIMEOUT, outcome).await;
                    assert!(outcome.unwrap().unwrap().is_ok());
                    let (waiter, ready) = oneshot::channel();
                    raft.read(waiter);
                    let ready = tokio::time::timeout(RESPONSE_TIMEOUT, ready).await;
                    assert!(ready.unwrap().unwrap().is_ok());
                }
            })
        });
        for caller in callers.collect::<Vec<_>>() {
            runtime.block_on(caller).unwrap();
        }
    }
    handle.stop();
    driver.join().unwrap();
    persister.join().unwrap().unwrap();
    apply_queue.push_and_wake(Task::Stop);
    // A request after the stop fails instead of hanging.
    let (waiter, ready) = oneshot::channel();
    handle.read(waiter);
    assert!(runtime.block_on(ready).is_err());
}

fn respond<T, E>(runtime: &Runtime, outcome: oneshot::Receiver<Result<T, E>>) {
    let outcome = runtime.block_on(async { tokio::time::timeout(RESPONSE_TIMEOUT, outcome).await });
    assert!(outcome.unwrap().unwrap().is_ok());
}

#[test]
fn a_full_disk_is_retried_after_a_backoff() {
    let runtime = Runtime::new().unwrap();
    let disk = Arc::new(MemoryDisk::new());
    let (started, apply_queue) = sole_voter(&runtime, disk.clone());
    let propose = |number| {
        let (waiter, outcome) = oneshot::channel();
        let command = Command::DeleteRange(Default::default());
        started.handle.propose(command.encode(number), waiter);
        outcome
    };
    respond(&runtime, propose(1));
    disk.fill_after(Some(0));
    let full = Instant::now();
    let waiting = propose(2);
    let is_tried = harness::eventually(RESPONSE_TIMEOUT, || disk.refusals() >= 8);
    assert!(is_tried, "it is not tried again");
    assert!(full.elapsed() >= RETRY_INTERVAL, "there was no rest");
    disk.fill_after(None);
    respond(&runtime, waiting);
    started.handle.stop();
    started.driver.join().unwrap();
    started.persister.join().unwrap().unwrap();
    apply_queue.push_and_wake(Task::Stop);
}

#[test]
fn a_checkpoint_before_the_mark_keeps_the_log_of_a_rebuild() {
    const LAST: u64 = 12;
    let runtime = Runtime::new().unwrap();
    let options = wal::Options {
        segment_bytes: 16 << 10,
        ..Default::default()
    };
    let mark = |index| SnapshotMark {
        index,
        term: 1,
        conf: Bytes::new(),
    };
    let first_entry_after_checkpoint = |index| {
        let disk = Arc::new(MemoryDisk::new());
        let dir = Path::new("/wal");
        let mut log = Wal::create(disk.clone(), dir, b"", options.clone()).unwrap();
        let mut boot = Boot {
            term: 1,
            commit: LAST,
            ..alone()
        };
        for index in 1..=LAST {
            let entry = wal::Entry {
                index,
                term: 1,
                kind: 0,
                data: vec![0; 6_000].into(),
            };
            let batch = wal::Batch {
                entries: vec![entry.clone()],
                ..Default::default()
            };
            boot.tail.push((entry, log.append(&batch).unwrap()[0]));
        }
        let batch = wal::Batch {
            snapshot: Some(mark(LAST)),
            ..Default::default()
        };
        log.append(&batch).unwrap();
        let (started, apply_queue) = member(&runtime, log, &boot, Arc::new(Nowhere));
        let write = |number| {
            let (waiter, outcome) = oneshot::channel();
            let command = Command::DeleteRange(Default::default());
            started.handle.propose(command.encode(number), waiter);
            respond(&runtime, outcome);
        };
        write(1);
        started.handle.link().disk_space.wants_short_wal.set(true);
        started.handle.checkpointed(mark(index));
        write(2);
        started.handle.stop();
        started.driver.join().unwrap();
        started.persister.join().unwrap().unwrap();
        apply_queue.push_and_wake(Task::Stop);
        let (_, replay) = Wal::open(disk, dir, options.clone()).unwrap();
        replay.entries[0].0.index
    };
    assert_eq!(first_entry_after_checkpoint(2), 1);
    assert!(first_entry_after_checkpoint(LAST) > 1);
}

/// Reports each index that a follower acknowledges, with the sending thread.
struct Acknowledged(mpsc::Sender<(u64, ThreadId)>);

impl Outbox for Acknowledged {
    fn send(&self, _: u64, messages: Vec<Bytes>) {
        for message in messages.iter().filter_map(convert::message_from_bytes) {
            assert_eq!(message.get_msg_type(), MessageType::MsgAppendResponse);
            assert!(!message.reject);
            let _ = self.0.send((message.index, std::thread::current().id()));
        }
    }

    fn send_snapshot(&self, _: u64, _: Bytes) {}
}

#[test]
fn a_follower_writes_inline_and_acknowledges_only_durable_entries() {
    const LEADER: u64 = 1;
    let runtime = Runtime::new().unwrap();
    let disk = Arc::new(MemoryDisk::new());
    let boot = Boot {
        conf: Conf::of_voters([LEADER, ID]),
        ..Default::default()
    };
    let (outbox, acknowledged) = mpsc::channel();
    let outbox = Arc::new(Acknowledged(outbox));
    let (started, apply_queue) = member(&runtime, new_wal(disk.clone()), &boot, outbox);
    let mut last = 0;
    let mut append = || {
        let mut message = Message {
            msg_type: MessageType::MsgAppend,
            from: LEADER,
            to: ID,
            term: 1,
            index: last,
            log_term: last.min(1),
            commit: last,
            ..Default::default()
        };
        last += 1;
        message.entries.push(Entry {
            term: 1,
            index: last,
            ..Default::default()
        });
        let message = convert::message_to_bytes(&message);
        started.handle.step_and_stay(vec![message]);
        last
    };
    // Not every time, since another thread may hold the lock.
    let is_written_here = harness::eventually(RESPONSE_TIMEOUT, || {
        let sent = append();
        let (index, thread) = acknowledged.recv_timeout(RESPONSE_TIMEOUT).unwrap();
        assert_eq!(index, sent);
        thread == std::thread::current().id()
    });
    assert!(is_written_here);

    disk.fill_after(Some(0));
    let sent = append();
    let is_tried = harness::eventually(RESPONSE_TIMEOUT, || disk.refusals() >= 4);
    assert!(is_tried, "it is not tried again");
    assert!(acknowledged.try_recv().is_err(), "it is not written");
    disk.fill_after(None);
    assert_eq!(acknowledged.recv_timeout(RESPONSE_TIMEOUT).unwrap().0, sent);
    let applied = || started.handle.link().applied_index();
    assert!(harness::eventually(RESPONSE_TIMEOUT, || applied() == sent - 1));
    started.handle.stop();
    started.driver.join().unwrap();
    started.persister.join().unwrap().unwrap();
    apply_queue.push_and_wake(Task::Stop);
}
