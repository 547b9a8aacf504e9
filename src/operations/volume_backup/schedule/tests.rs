use std::pin::pin;

use super::*;
use crate::state::data_dir::MEMBER;

/// Polls `work` for this long on the simulated clock.
async fn run_for(seconds: u64, work: impl Future<Output = Infallible>) {
    timeout(Duration::from_secs(seconds), work)
        .await
        .unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_round_awaits_its_turn_and_leaves_a_gap() {
    // Without a snapshot, a round only publishes its condition.
    let directory = tempfile::tempdir().unwrap();
    let admin = Admin {
        data_dir: directory.path().into(),
    };
    std::fs::write(crate::state::admin_kubeconfig::path(&admin.data_dir), "").unwrap();
    let turn = Mutex::new(());
    let (snapshots, taken) = watch::channel(Taken::default());
    let (condition, mut rounds) = watch::channel(Condition::Unknown);
    let mut work = pin!(back_up(&admin, &turn, taken, condition));

    let restoring = turn.lock().await;
    run_for(60, &mut work).await;
    assert!(!rounds.has_changed().unwrap());
    drop(restoring);
    run_for(1, &mut work).await;
    assert_eq!(*rounds.borrow_and_update(), Condition::Healthy);

    snapshots.send_replace(Taken::default());
    // A candidate asks for the Lease at least every 4.4 s.
    run_for(5, &mut work).await;
    assert!(!rounds.has_changed().unwrap());
    assert!(turn.try_lock().is_ok());
    run_for(HANDOVER_TIME.as_secs(), &mut work).await;
    assert!(rounds.has_changed().unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_finished_or_failing_restore_gives_its_turn_back() {
    for jobs in ["[]", "damaged"] {
        let directory = tempfile::tempdir().unwrap();
        let member = directory.path().join(MEMBER);
        std::fs::create_dir_all(&member).unwrap();
        std::fs::write(member.join("pintle.restores"), jobs).unwrap();
        let admin = Admin {
            data_dir: directory.path().into(),
        };
        let turn = Mutex::new(());
        let mut work = pin!(restore::finish_pending(&admin, &turn));

        let backing_up = turn.lock().await;
        run_for(1, &mut work).await;
        drop(backing_up);
        assert!(turn.try_lock().is_err(), "the restore is next");
        run_for(1, &mut work).await;
        assert!(turn.try_lock().is_ok(), "{jobs}");
    }
}
