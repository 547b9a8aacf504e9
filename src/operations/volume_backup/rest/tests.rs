use super::*;
use crate::operations::backup::target::Target;

async fn status(served: &Served, method: Method, path: &str, body: &'static str) -> u16 {
    let request = Request::builder().method(method).body(Bytes::from(body));
    served
        .respond(path, &request.unwrap())
        .await
        .status()
        .as_u16()
}

fn path(kind: &str, content: &str) -> String {
    format!("{kind}/{:x}", Sha256::digest(content))
}

#[tokio::test]
async fn a_node_adds_files_and_changes_or_deletes_none() {
    let directory = tempfile::tempdir().unwrap();
    let storage = Arc::new(Storage::new(&Target::default(), directory.path(), "c").unwrap());
    let served = |access| Served::new(storage.clone(), "volumes/a", access);
    let [reader, node, server] = [Access::Read, Access::Append, Access::All].map(served);
    let pack = path("data", "pack");
    assert_eq!(status(&reader, Method::POST, &pack, "pack").await, 403);
    assert_eq!(status(&node, Method::POST, &pack, "pack").await, 200);
    assert_eq!(status(&node, Method::POST, &pack, "other").await, 400);
    assert_eq!(status(&node, Method::DELETE, &pack, "").await, 403);
    assert_eq!(status(&node, Method::POST, "config", "").await, 403);
    assert_eq!(
        status(&node, Method::POST, &path("keys", "key"), "key").await,
        403
    );
    assert_eq!(
        status(&node, Method::GET, "data/../../b/config", "").await,
        404
    );

    let lock = path("locks", "lock");
    assert_eq!(status(&reader, Method::POST, &lock, "lock").await, 200);
    assert_eq!(status(&node, Method::DELETE, &lock, "").await, 403);
    reader.release_locks().await;
    assert_eq!(status(&node, Method::HEAD, &lock, "").await, 404);

    let part = Request::builder()
        .header(RANGE, "bytes=1-2")
        .body(Bytes::new());
    assert_eq!(reader.respond(&pack, &part.unwrap()).await.body(), "ac");
    assert_eq!(status(&server, Method::DELETE, &pack, "").await, 200);
    assert_eq!(status(&node, Method::GET, &pack, "").await, 404);
}
