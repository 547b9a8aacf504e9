//! Orders the API requests of one pod's scheduling attempts. A late `PodScheduled=False` of a failed attempt would
//! otherwise overwrite the condition that the next attempt's binding has set.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Tasks that run concurrently, except those of the same pod. They are aborted when this is dropped.
#[derive(Default)]
pub(super) struct InOrder {
    tasks: JoinSet<Arc<str>>,
    /// By pod UID; cancelled once the pod's latest task has ended.
    latest: HashMap<Arc<str>, CancellationToken>,
}

impl InOrder {
    pub(super) fn spawn(&mut self, uid: Arc<str>, task: impl Future<Output = ()> + Send + 'static) {
        self.forget_ended();
        let ended = CancellationToken::new();
        let previous = self.latest.insert(uid.clone(), ended.clone());
        self.tasks.spawn(async move {
            let _ended = ended.drop_guard();
            if let Some(previous) = previous {
                previous.cancelled().await;
            }
            task.await;
            uid
        });
    }

    fn forget_ended(&mut self) {
        while let Some(joined) = self.tasks.try_join_next() {
            if let Ok(uid) = joined
                && self.latest.get(&uid).is_some_and(|it| it.is_cancelled())
            {
                self.latest.remove(&uid);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_task_delays_only_those_of_its_pod() {
        let (mut tasks, response) = (InOrder::default(), CancellationToken::new());
        let (sender, mut log) = tokio::sync::mpsc::channel(2);
        tasks.spawn("a".into(), response.clone().cancelled_owned());
        for uid in ["a", "b"] {
            let sender = sender.clone();
            tasks.spawn(uid.into(), async move { sender.try_send(uid).unwrap() });
        }
        assert_eq!(log.recv().await, Some("b"));
        response.cancel();
        assert_eq!(log.recv().await, Some("a"));
        tasks.forget_ended();
        assert!(tasks.latest.is_empty());
    }
}
