use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

/// Has worked for so many milliseconds.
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
async fn work_that_a_server_puts_off_until_anothers_turn_is_counted() {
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
async fn the_time_of_anothers_turn_is_no_part_of_the_window() {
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
