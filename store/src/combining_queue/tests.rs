use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::ThreadId;

use bytes::Bytes;

use super::*;
use crate::apply::worker::Task;
use crate::raft::{Committed, Kind};

/// Longer than the test may take.
const LIMIT: Duration = Duration::from_secs(60);

/// A thread and the weight that it processed.
type Report = (ThreadId, usize);

/// A consumer that reports each task.
struct Reporter {
    inbox: Inbox<Task>,
    to: Sender<Report>,
}

impl Consumer for Reporter {
    fn work(&mut self) -> bool {
        for task in self.inbox.by_ref() {
            if matches!(task, Task::Stop) {
                return false;
            }
            let thread_id = std::thread::current().id();
            self.to.send((thread_id, task.weight())).unwrap();
        }
        true
    }

    fn look_after(&mut self) -> Duration {
        LIMIT
    }
}

fn entries(count: u64) -> Task {
    let entry = |index| Committed {
        index,
        term: 1,
        kind: Kind::Command,
        data: Bytes::new(),
        position: None,
        waiter: None,
    };
    Task::Apply((0..count).map(entry).collect())
}

fn queue() -> (
    Arc<CombiningQueue<Task>>,
    Receiver<Report>,
    std::thread::JoinHandle<()>,
) {
    let (queue, inbox) = CombiningQueue::new();
    let (to, reports) = channel();
    let at = queue.clone();
    let thread = std::thread::spawn(move || at.work(Box::new(Reporter { inbox, to })));
    // The first report shows that the consumer has started.
    queue.push(entries(1));
    queue.wake();
    assert!(reports.recv_timeout(LIMIT).is_ok());
    (queue, reports, thread)
}

#[test]
fn small_batches_run_inline_and_large_ones_on_the_thread() {
    let (queue, reports, thread) = queue();
    let own = std::thread::current().id();
    // Until the thread has parked, it may take the task first.
    assert!(harness::eventually(LIMIT, || {
        queue.push(entries(2));
        queue.run_inline();
        reports.recv_timeout(LIMIT).unwrap() == (own, 2)
    }));
    queue.push(entries(1_000));
    queue.run_inline();
    assert_eq!(
        reports.recv_timeout(LIMIT).unwrap(),
        (thread.thread().id(), 1_000)
    );
    // Heavy tasks, such as opening a snapshot, never run inline either.
    queue.push(Task::Hashed(None));
    queue.run_inline();
    assert_eq!(reports.recv_timeout(LIMIT).unwrap().0, thread.thread().id());
    queue.push_and_wake(Task::Stop);
    thread.join().unwrap();
    assert!(!queue.push(entries(1)));
}
