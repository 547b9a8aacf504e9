//! The example on a thread of its own, and what it has printed.

use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use tokio::sync::{mpsc, oneshot};

use crate::{TIMEOUT, program};

/// The running example. Dropping it stops the example.
pub(crate) struct Example {
    lines: Arc<Mutex<Vec<String>>>,
    suspensions: mpsc::Sender<Suspension>,
    thread: JoinHandle<()>,
}

/// The example confirms that it has stopped, and stays so until the sender of `resume` is dropped.
struct Suspension {
    stopped: oneshot::Sender<()>,
    resume: std::sync::mpsc::Receiver<()>,
}

impl Example {
    /// Starts the example, and waits until it has listed the prefix and renewed its lease.
    pub(crate) async fn start(endpoints: Vec<String>) -> Example {
        let lines = Arc::new(Mutex::new(Vec::new()));
        let (suspensions, mut requests) = mpsc::channel::<Suspension>(1);
        let printed = Arc::clone(&lines);
        let thread = thread::spawn(move || {
            let print = |line| printed.lock().unwrap().push(line);
            let control = async {
                while let Some(suspension) = requests.recv().await {
                    suspension.stopped.send(()).unwrap();
                    // Blocks the runtime's only thread.
                    suspension.resume.recv().unwrap_err();
                }
            };
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            runtime.enable_all().build().unwrap().block_on(async {
                tokio::select! {
                    result = program::run(&endpoints, &print) => print(format!("ended: {result:?}")),
                    () = control => {}
                }
            });
        });
        let example = Example {
            lines,
            suspensions,
            thread,
        };
        example.wait_for("list ", 0).await;
        example.wait_for("renewed ", 0).await;
        example
    }

    /// The lines so far that start with `prefix`.
    pub(crate) fn lines(&self, prefix: &str) -> Vec<String> {
        let lines = self.lines.lock().unwrap();
        let matching = lines.iter().filter(|line| line.starts_with(prefix));
        matching.cloned().collect()
    }

    /// Waits until more than `seen` lines start with `prefix`, and returns the first after those.
    pub(crate) async fn wait_for(&self, prefix: &str, seen: usize) -> String {
        let settled = async || self.thread.is_finished() || self.lines(prefix).len() > seen;
        let _in_time = harness::eventually_async(TIMEOUT, settled).await;
        let line = self.lines(prefix).into_iter().nth(seen);
        line.unwrap_or_else(|| panic!("no new {prefix:?} in\n{}", self.lines("").join("\n")))
    }

    /// Keeps the example from running, as SIGSTOP would, until `work` is done.
    pub(crate) async fn suspended<T>(&self, work: impl Future<Output = T>) -> T {
        let (stopped, has_stopped) = oneshot::channel();
        let (_resume_on_drop, resume) = std::sync::mpsc::channel();
        let suspension = Suspension { stopped, resume };
        self.suspensions.send(suspension).await.unwrap();
        has_stopped.await.unwrap();
        work.await
    }
}
