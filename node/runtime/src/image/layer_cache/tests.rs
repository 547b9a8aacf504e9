use futures::FutureExt as _;

use super::*;

const CONTENT: &[u8] = b"0123456789";
const SIZE: u64 = CONTENT.len() as u64;

/// A cache with room for two layers.
fn cache(parent: &tempfile::TempDir) -> LayerCache {
    LayerCache {
        directory: parent.path().join("cache"),
        max_bytes: 2 * SIZE,
        reserved_bytes: 0,
    }
}

fn key(name: &str) -> Key {
    Key::new("https://registry.test", &Digest::of(name.as_bytes()))
}

async fn download(cache: &LayerCache, name: &str, content: &[u8]) -> Claim {
    let Lookup::Download(Some(claim)) = cache.look_up(&key(name), SIZE).await else {
        panic!("{name} was not claimed");
    };
    claim.restart().unwrap().write_all(content).unwrap();
    claim
}

async fn has(cache: &LayerCache, name: &str) -> bool {
    matches!(cache.look_up(&key(name), SIZE).await, Lookup::Read(_))
}

#[tokio::test(start_paused = true)]
async fn a_pull_waits_for_a_download_unless_that_stalls() {
    let parent = tempfile::tempdir().unwrap();
    let cache = cache(&parent);
    let claim = download(&cache, "a", CONTENT).await;
    let stalled = cache.look_up(&key("a"), SIZE).await;
    assert!(matches!(stalled, Lookup::Download(None)));

    let mut waiting = Box::pin(has(&cache, "a"));
    assert_eq!(waiting.as_mut().now_or_never(), None);
    claim.commit();
    assert!(waiting.await);
}

#[tokio::test]
async fn an_unfinished_download_leaves_nothing() {
    let parent = tempfile::tempdir().unwrap();
    let cache = cache(&parent);
    drop(download(&cache, "a", CONTENT).await);
    download(&cache, "a", &CONTENT[1..]).await.commit();
    assert_eq!(cache.usage().unwrap(), Usage::default());
}

#[tokio::test]
async fn a_cleared_download_does_not_publish_its_successor() {
    let parent = tempfile::tempdir().unwrap();
    let cache = cache(&parent);
    let cleared = download(&cache, "a", CONTENT).await;
    cache.clear().unwrap();
    let successor = download(&cache, "a", &CONTENT[1..]).await;
    cleared.commit();
    assert!(successor.is_current());
}

#[tokio::test]
async fn a_layer_is_only_for_its_own_registry() {
    let parent = tempfile::tempdir().unwrap();
    let cache = cache(&parent);
    download(&cache, "a", CONTENT).await.commit();
    let other = Key::new("https://other.test", &Digest::of(b"a"));
    assert!(matches!(
        cache.look_up(&other, SIZE).await,
        Lookup::Download(_)
    ));
}

#[tokio::test]
async fn the_least_recently_used_layer_goes_first_and_all_go_on_a_full_disk() {
    let parent = tempfile::tempdir().unwrap();
    let mut cache = cache(&parent);
    for (name, seconds) in [("a", 1), ("b", 2)] {
        let claim = download(&cache, name, CONTENT).await;
        let used_at = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        claim.file.set_modified(used_at).unwrap();
        claim.commit();
    }
    assert!(has(&cache, "a").await);
    download(&cache, "c", CONTENT).await.commit();
    let too_large = cache.look_up(&key("d"), 3 * SIZE).await;
    assert!(matches!(too_large, Lookup::Download(None)));
    assert_eq!(cache.usage().unwrap().layers, 2);
    assert!(has(&cache, "a").await && has(&cache, "c").await);

    cache.reserved_bytes = u64::MAX;
    cache.trim().unwrap();
    assert_eq!(cache.usage().unwrap(), Usage::default());
}
