use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::FutureExt as _;
use futures::future::poll_fn;
use hyper::rt::Executor as _;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{InlineExecutor, POLLS_MAX};

/// Counts how often the task is woken.
#[derive(Default)]
struct Count(AtomicUsize);

impl Wake for Count {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// Wakes itself until it has been polled this often.
fn yields_until(last: usize) -> impl Future<Output = ()> + Send {
    let mut polls = 0;
    poll_fn(move |context| {
        polls += 1;
        if polls == last {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
}

struct Task {
    run: super::Run,
    count: Arc<Count>,
}

impl Task {
    fn new(executor: &InlineExecutor, first: impl Future<Output = ()> + Send + 'static) -> Self {
        Self {
            run: executor.run(first),
            count: Arc::default(),
        }
    }

    fn poll(&mut self) -> Poll<()> {
        let waker = Waker::from(self.count.clone());
        self.run.poll_unpin(&mut Context::from_waker(&waker))
    }

    fn woken(&self) -> usize {
        self.count.0.load(Ordering::Relaxed)
    }
}

#[test]
fn subtasks_that_wake_each_other_share_a_turn() {
    let executor = InlineExecutor::default();
    let (request_sender, mut request_receiver) = mpsc::channel(1);
    let (response_sender, mut response_receiver) = mpsc::channel(1);
    executor.execute(async move {
        while let Some(number) = request_receiver.recv().await {
            let _ = response_sender.try_send(number);
        }
    });
    let mut task = Task::new(&executor, async move {
        for number in 0..9 {
            request_sender
                .try_send(number)
                .expect("the other subtask runs");
            assert_eq!(response_receiver.recv().await, Some(number));
        }
    });
    assert!(task.poll().is_ready());
    assert_eq!(task.woken(), 0);
}

#[test]
fn a_subtask_that_yields_twice_yields_to_the_runtime() {
    let mut task = Task::new(&InlineExecutor::default(), yields_until(3));
    assert!(task.poll().is_pending());
    assert_eq!(task.woken(), 1);
    assert!(task.poll().is_ready());
}

#[test]
fn under_load_the_first_yield_reaches_the_runtime() {
    let mut task = Task::new(&InlineExecutor::new(|| true), yields_until(2));
    assert!(task.poll().is_pending());
    assert_eq!(task.woken(), 1);
    assert!(task.poll().is_ready());
}

#[test]
fn an_external_wakeup_wakes_the_task_once() {
    let executor = InlineExecutor::default();
    let (sender, receiver) = oneshot::channel();
    let (other_sender, other_receiver) = oneshot::channel();
    executor.execute(async move {
        let _ = other_receiver.await;
    });
    let mut task = Task::new(&executor, async move {
        let _ = receiver.await;
    });
    assert!(task.poll().is_pending());
    assert_eq!(task.woken(), 0);
    sender.send(()).expect("it is waited for");
    other_sender.send(()).expect("it is waited for");
    assert_eq!(task.woken(), 1);
    assert!(task.poll().is_ready());
}

#[test]
fn only_woken_subtasks_are_polled() {
    let executor = InlineExecutor::default();
    let polls = Arc::new(AtomicUsize::new(0));
    let counted = polls.clone();
    executor.execute(poll_fn(move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
        Poll::<()>::Pending
    }));
    let (sender, mut receiver) = mpsc::channel::<()>(1);
    let mut task = Task::new(&executor, async move {
        while receiver.recv().await.is_some() {}
    });
    assert!(task.poll().is_pending());
    sender.try_send(()).expect("it is waited for");
    assert!(task.poll().is_pending());
    assert_eq!(polls.load(Ordering::Relaxed), 1);
}

#[test]
fn always_ready_subtasks_cannot_extend_a_turn_forever() {
    let executor = InlineExecutor::default();
    let wakers: Arc<Mutex<[Option<Waker>; 2]>> = Arc::default();
    for own in [0, 1] {
        let wakers = wakers.clone();
        executor.execute(poll_fn(move |context| {
            let mut wakers = wakers.lock();
            if let Some(slot) = wakers.get_mut(own) {
                *slot = Some(context.waker().clone());
            }
            if let Some(Some(other)) = wakers.get(1 - own) {
                other.wake_by_ref();
            }
            Poll::<()>::Pending
        }));
    }
    let mut task = Task::new(&executor, std::future::pending());
    for turn in 1..=POLLS_MAX {
        assert!(task.poll().is_pending());
        assert_eq!(task.woken(), turn);
    }
}

#[test]
fn subtasks_spawned_after_shutdown_are_dropped() {
    let executor = InlineExecutor::default();
    let mut task = Task::new(&executor, async {});
    assert!(task.poll().is_ready());
    drop(task);
    let (sender, receiver) = oneshot::channel::<()>();
    executor.execute(async move {
        let _ = receiver.await;
    });
    assert!(sender.is_closed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_wakeup_is_lost_between_threads() {
    let executor = InlineExecutor::default();
    let (request_sender, mut request_receiver) = mpsc::channel(1);
    let (response_sender, mut response_receiver) = mpsc::channel(1);
    executor.execute(async move {
        while let Some(number) = request_receiver.recv().await {
            if response_sender.send(number).await.is_err() {
                return;
            }
        }
    });
    let task = tokio::spawn(executor.run(async {}));
    for number in 0..10_000 {
        request_sender.send(number).await.expect("the subtask runs");
        assert_eq!(response_receiver.recv().await, Some(number));
    }
    drop(request_sender);
    task.await.expect("it ends with its subtasks");
}
