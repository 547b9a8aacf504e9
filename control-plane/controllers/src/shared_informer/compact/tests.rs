use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Endpoints;
use serde_json::json;

use crate::mock;
use crate::packed::Packed;
use crate::shared_informer::SharedInformer;

/// The whole objects that are cached while only the compact form has a listener.
async fn whole_objects(whole: SharedInformer<Endpoints>) -> usize {
    let object = json!({"metadata": {"name": "e", "uid": "e", "resourceVersion": "1"}});
    let client = mock::client(move |_| ready(Some(mock::list(&object))));
    let subscription = whole.packed().keep(&client);
    // The paused clock advances once all lists are read.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(whole.packed().all().len(), 1);
    let count = whole.all().len();
    drop(subscription);
    assert!(whole.all().is_empty());
    count
}

#[tokio::test(start_paused = true)]
async fn a_controller_fills_the_informer_of_another_program() {
    assert_eq!(whole_objects(SharedInformer::default()).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_compact_only_informer_caches_no_whole_object() {
    let informer = SharedInformer::<Endpoints>::compact_only::<Packed<Endpoints>>(&Arc::default());
    assert_eq!(whole_objects(informer).await, 0);
}
