use super::*;
use crate::storage::route;

/// The sizes at which a store is compacted.
fn compactions(quota: i64, sizes: &[i64]) -> Vec<i64> {
    let mut growth = Growth::default();
    sizes
        .iter()
        .copied()
        .filter(|size| growth.record(*size, quota))
        .collect()
}

#[test]
fn history_may_take_half_of_the_room_beside_the_live_objects() {
    assert_eq!(compactions(100, &[0, 39, 10, 40]), [0; 0]);
    assert_eq!(compactions(100, &[60, 70, 71, 62, 71, 72]), [71, 72]);
    assert_eq!(compactions(100, &[80, 90, 91]), [91]);
    assert_eq!(compactions(100, &[0, 90, 90, 91, 120, 120]), [90, 120]);
    assert_eq!(compactions(0, &[0, 1000, 1000, 1000, 1000]), [0; 0]);
}

#[test]
fn an_almost_full_store_that_does_not_grow_is_compacted_at_every_fourth_check() {
    assert_eq!(compactions(100, &[85; 9]), [85, 85]);
    assert_eq!(compactions(100, &[79; 9]), [0; 0]);
}

#[tokio::test]
async fn a_growing_store_is_compacted_before_its_interval() {
    let flags = ["--unsafe-no-fsync", "--quota-backend-bytes=16777216"];
    let etcd = harness::Server::start(harness::binary("etcd").unwrap(), &flags).unwrap();
    let store = Store::new(route::to_servers(&[etcd.client_url()], None).unwrap());
    let value = Bytes::from(vec![0; 1 << 20]);
    let first = store.create(b"a", value.clone(), 0).await.unwrap().unwrap();
    let mut last = first;
    for _ in 0..9 {
        last = store
            .update(b"a", last, value.clone(), 0)
            .await
            .unwrap()
            .unwrap();
    }
    // Another server has compacted last.
    store.create(KEY, "0".into(), 0).await.unwrap().unwrap();

    let mut growth = Growth {
        smallest: Some(0),
        revision: last,
        ..Growth::default()
    };
    let checking = growth.until_excessive(&store, Duration::from_millis(20));
    let revision = timeout(harness::DEADLINE, checking).await.unwrap();
    step_early(&store, revision).await.unwrap();
    assert!(matches!(
        store.list(b"a", &[], 1, first).await,
        Err(StoreError::Compacted)
    ));
    let (announced, _) = store.get(KEY).await.unwrap();
    assert_eq!(announced.unwrap().value, revision.to_string());
}
