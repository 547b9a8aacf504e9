use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

/// A fake server with this many milliseconds of CPU time.
#[derive(Debug, Default)]
struct Worker(AtomicU64);

impl Servers for Worker {
    fn usage(&self) -> anyhow::Result<Usage> {
        Ok(Usage {
            cpu: Duration::from_millis(self.0.load(Ordering::Relaxed)),
            ..Usage::default()
        })
    }

    fn reset_peak(&self) -> anyhow::Result<()> {
        Ok(())
    }

    async fn term(&self) -> anyhow::Result<Option<u64>> {
        Ok(None)
    }
}

#[tokio::test]
async fn work_deferred_to_another_runs_turn_is_counted() {
    let server = Worker::default();
    let work = |milliseconds| server.0.fetch_add(milliseconds, Ordering::Relaxed);
    work(1_000);
    let mut window = Window::open(&server, Duration::ZERO).await.unwrap();
    work(30);
    let meanwhile = async {
        work(20);
    };
    window.leave_out(meanwhile).await.unwrap();
    let outcome = Outcome {
        done: 1_000,
        ..Outcome::empty()
    };
    let row = window.close("put", outcome).await.unwrap();
    assert_eq!(row.figures[&Metric::CpuUsPerOp].round(), 50.0);
}

#[tokio::test(start_paused = true)]
async fn another_runs_turn_is_excluded_from_the_window() {
    let server = Worker::default();
    let pass = |seconds| tokio::time::advance(Duration::from_secs(seconds));
    let mut window = Window::open(&server, Duration::ZERO).await.unwrap();
    pass(1).await;
    window.leave_out(pass(5)).await.unwrap();
    pass(3).await;
    let outcome = Outcome {
        done: 1_000,
        ..Outcome::empty()
    };
    let row = window.close("put", outcome).await.unwrap();
    assert_eq!(row.figures[&Metric::OpsPerSecond], 250.0);
}
