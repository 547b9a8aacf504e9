use std::sync::atomic::AtomicUsize;

use super::*;

/// Counts how often it is woken.
#[derive(Default)]
struct Task(AtomicUsize);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// Returns the waker passed to the inner future, if it was polled.
fn polled(gate: &mut PollGate, task: &Waker, outcome: Poll<()>) -> Option<Waker> {
    let mut given = None;
    let returned = gate.poll(&Context::from_waker(task), |context| {
        given = Some(context.waker().clone());
        outcome
    });
    assert_eq!(returned.is_ready(), given.is_some() && outcome.is_ready());
    given
}

#[test]
fn a_pending_future_is_not_polled_until_woken() {
    let task = Arc::new(Task::default());
    let waker = Waker::from(task.clone());
    let mut gate = PollGate::default();
    let given = polled(&mut gate, &waker, Poll::Pending).unwrap();
    assert!(polled(&mut gate, &waker, Poll::Pending).is_none());
    given.wake();
    assert_eq!(task.0.load(Ordering::Relaxed), 1);
    assert!(polled(&mut gate, &waker, Poll::Ready(())).is_some());
    // After a ready poll, the next one is not skipped.
    assert!(polled(&mut gate, &waker, Poll::Pending).is_some());
    assert!(polled(&mut gate, &waker, Poll::Pending).is_none());
    gate.force_next_poll();
    assert!(polled(&mut gate, &waker, Poll::Pending).is_some());
    assert_eq!(task.0.load(Ordering::Relaxed), 1);
}

#[test]
fn the_latest_polling_task_is_woken() {
    let tasks = [Arc::new(Task::default()), Arc::new(Task::default())];
    let mut gate = PollGate::default();
    polled(&mut gate, &tasks[0].clone().into(), Poll::Pending).unwrap();
    let given = polled(&mut gate, &tasks[1].clone().into(), Poll::Pending).unwrap();
    given.wake();
    assert_eq!(tasks.map(|task| task.0.load(Ordering::Relaxed)), [0, 1]);
}
