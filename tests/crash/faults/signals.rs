//! Signals under load.

use std::os::unix::process::ExitStatusExt;
use std::time::{Duration, Instant};

use harness::{Options, Server, Signal};

use crate::client::Client;
use crate::rounds::{Load, Model, check};

/// The shutdown timeout under load: the server's grace periods of 5 s, and a margin for a busy machine.
const STOP_LIMIT: Duration = Duration::from_secs(20);
/// Revisions written before and between signals.
const LOAD: i64 = 500;
/// How long the process is stopped, which is longer than the election timeout. This sleep is the injected fault.
const PAUSE: Duration = Duration::from_secs(3);

fn server() -> Server {
    let binary = harness::binary("etcd").unwrap();
    Server::start_with(Options::new(binary).flags(["--snapshot-count=300"])).unwrap()
}

/// Checks that every acknowledged write survives the restart.
async fn check_after_restart(server: &mut Server, model: &mut Model, load: Load) -> usize {
    let traces = load.end().await.unwrap();
    server.restart().unwrap();
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    let stats = check(&mut client, model, traces).await.unwrap();
    assert_eq!(server.error_lines(), [""; 0]);
    stats.acknowledged
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn sigterm_under_load_exits_by_that_signal_and_loses_nothing() {
        let mut server = server();
        let mut model = Model::new();
        for round in 0..3 {
            let mut load = Load::start(&server.client_url(), round, u64::from(round), &model)
                .await
                .unwrap();
            load.await_revisions(LOAD).await.unwrap();
            let signaled_at = Instant::now();
            let status = server.stop().unwrap().unwrap();
            let took = signaled_at.elapsed();
            assert!(took < STOP_LIMIT, "the stop took {took:?}");
            assert_eq!(status.signal(), Some(15), "{status}");
            let acknowledged = check_after_restart(&mut server, &mut model, load).await;
            assert!(acknowledged > 0);
        }
    }

    /// After SIGSTOP and SIGCONT no write is lost and no request is rejected.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_member_survives_sigstop() {
        let mut server = server();
        let mut model = Model::new();
        let mut load = Load::start(&server.client_url(), 0, 6, &model)
            .await
            .unwrap();
        let mut client = Client::connect(&server.client_url()).await.unwrap();
        for _ in 0..2 {
            load.await_revisions(LOAD).await.unwrap();
            server.signal(Signal::STOP).unwrap();
            tokio::time::sleep(PAUSE).await;
            server.signal(Signal::CONT).unwrap();
            crate::faults::serves_reads(&mut client).await;
        }
        load.await_revisions(LOAD).await.unwrap();
        server.kill();
        check_after_restart(&mut server, &mut model, load).await;
    }
}
