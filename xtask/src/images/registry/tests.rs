use super::*;
use crate::images::{Image, Layer};

/// A registry that has `example.test/tools/one:1`, and fails for the tag `broken`.
fn start() -> (Registry, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let layer = Layer::default().file("a", 0o644, "content of a");
    let image = Image::new(&[&layer.build().unwrap()], json!({"Cmd": ["a"]}));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let registry = Registry::start(listener, &directory.path().join("log"), move |wanted| {
        anyhow::ensure!(wanted.tag != "broken", "it is broken");
        let exists = (wanted.registry, wanted.repository) == (Some("example.test"), "tools/one");
        Ok(exists.then(|| image.manifest()))
    });
    (registry.unwrap(), directory)
}

/// The head and the body of the response.
fn send(registry: &Registry, request: &str) -> (String, String) {
    let mut stream = TcpStream::connect(registry.address).unwrap();
    write!(stream, "{request} HTTP/1.1\r\nHost: registry\r\n\r\n").unwrap();
    let response = std::io::read_to_string(stream).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

#[test]
fn an_image_is_pulled_by_tag_and_then_by_digest() {
    let (registry, _directory) = start();
    let (head, body) = send(&registry, "HEAD /v2/tools/one/manifests/1?ns=example.test");
    assert!(head.contains(MANIFEST_TYPE) && body.is_empty(), "{head}");
    let mut headers = head.lines();
    let digest = headers.find_map(|line| line.strip_prefix("Docker-Content-Digest: "));

    let get = |collection: &str, digest: &str| {
        let (_, body) = send(
            &registry,
            &format!("GET /v2/tools/one/{collection}/{digest}"),
        );
        assert_eq!(Blob::new(body.clone().into_bytes()).digest, digest);
        body
    };
    let manifest: Value = serde_json::from_str(&get("manifests", digest.unwrap())).unwrap();
    let config = get("blobs", manifest["config"]["digest"].as_str().unwrap());
    let config: Value = serde_json::from_str(&config).unwrap();
    assert_eq!(config["config"]["Cmd"], json!(["a"]));
    let layer = manifest["layers"][0]["digest"].as_str().unwrap();
    assert_eq!(config["rootfs"]["diff_ids"], json!([layer]));
    assert!(get("blobs", layer).contains("content of a"));
}

#[test]
fn other_requests_get_an_error_status() {
    let (registry, _directory) = start();
    for (request, status) in [
        ("GET /v2/tools/two/manifests/1?ns=example.test", 404),
        ("GET /v2/tools/one/manifests/sha256:0?ns=example.test", 404),
        ("GET /v2/tools/one/blobs/sha256:0", 404),
        ("GET /", 404),
        ("PUT /v2/tools/one/manifests/1", 405),
        ("GET /v2/tools/one/manifests/broken", 502),
    ] {
        let (head, _) = send(&registry, request);
        assert!(
            head.starts_with(&format!("HTTP/1.1 {status} ")),
            "{request}: {head}"
        );
    }
}
