use std::pin::pin;
use std::sync::atomic::Ordering;

use tokio::time::timeout;

use super::*;

#[tokio::test(start_paused = true)]
async fn writes_beyond_the_head_start_follow_the_checkpoint_at_half_its_speed() {
    let space = DiskSpace::default();
    let pace = Pace::new();
    space
        .applied_during_checkpoint
        .store(64 << 20, Ordering::Relaxed);
    assert!(!Pace::is_needed(&space));
    space
        .applied_during_checkpoint
        .store(70 << 20, Ordering::Relaxed);
    let mut waiting = pin!(pace.wait(&space, 1));
    for (progress, may_go) in [(0, false), (11 << 20, false), (12 << 20, true)] {
        space.checkpoint_progress.store(progress, Ordering::Relaxed);
        let waited = timeout(Duration::from_secs(1), &mut waiting).await;
        assert_eq!(waited.is_ok(), may_go, "{progress}");
    }
}

#[test]
fn full_peers_keep_their_room_for_deletes() {
    let link = Link::default();
    link.disk_space.are_peers_full.set(true);
    assert!(!has_room(&link, true));
    assert!(has_room(&link, false));
}
