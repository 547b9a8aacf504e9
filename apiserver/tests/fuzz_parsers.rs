//! Mutation fuzzing of the parsers for URLs, headers and stored values, which must never panic. Each test runs briefly,
//! or for `PINTLE_FUZZ_SECONDS`.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use apiserver::authn::impersonate::impersonation;
use apiserver::authn::{bearer, websocket_token};
use apiserver::chain::info::{Info, ListQuery};
use apiserver::chain::media::accept;
use apiserver::chain::query::Query;
use apiserver::chain::warning;
use apiserver::go;
use apiserver::storage::{encoding, keys};
use apiserver::verb::options::ListOptions;
use harness::fuzz_decoder;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use serde_json::json;

fn bytes(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

#[test]
fn paths_do_not_panic() {
    let seeds = bytes(&[
        "/api/v1/namespaces/n/pods/p/status",
        "/apis/apps/v1/watch/namespaces/n/deployments/d",
        "/api/v1/proxy/namespaces/n/services/s:80/a/b",
        "/apis/a.b/v1/things/%2e%2e/%ff",
        "//api//v1//",
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let path = String::from_utf8_lossy(bytes);
        for method in [Method::GET, Method::POST, Method::DELETE, Method::OPTIONS] {
            let list_query = ListQuery {
                is_watch: bytes.len() % 2 == 0,
                name: Some("x").filter(|_| bytes.len() % 3 == 0),
            };
            let info = Info::read(&method, &path, list_query);
            // A request that is authorized as a non-resource URL must not be routed to a resource.
            assert!(info.is_resource || info.resource.is_empty());
        }
        let _ = keys::split(&path);
        let _ = keys::after_prefix(bytes);
    });
}

#[test]
fn queries_do_not_panic() {
    let seeds = bytes(&[
        "labelSelector=a%3Db&fieldSelector=metadata.name%3Dx&limit=5&continue=eyJ2IjoiIn0",
        "watch=true&resourceVersion=12&resourceVersionMatch=NotOlderThan&sendInitialEvents=1&allowWatchBookmarks=true",
        "timeoutSeconds=5&timeout=1h2m&a&&=&%zz",
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let query = Query::read(&text);
        for is_watch in [false, true] {
            let _ = ListOptions::read(&query, is_watch);
        }
        let _ = go::duration(&text);
        let _ = go::duration(query.text("timeout"));
    });
}

#[test]
fn headers_do_not_panic() {
    let seeds = bytes(&[
        "application/json;as=Table;v=v1;g=meta.k8s.io,application/vnd.kubernetes.protobuf;q=0.5,*/*",
        "Bearer a.b.c",
        "base64url.bearer.authorization.k8s.io.YQ, v5.channel.k8s.io",
        "system:serviceaccount:a:b",
        "a%2Fb%zz",
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let _ = accept(&text, true, true);
        let _ = bearer(&text);
        // Any warning is a valid header value.
        assert!(HeaderValue::from_str(&warning(&text)).is_ok());
        let Ok(value) = HeaderValue::from_bytes(bytes) else {
            return;
        };
        let mut headers = HeaderMap::new();
        headers.insert("connection", HeaderValue::from_static("upgrade"));
        headers.insert("upgrade", HeaderValue::from_static("websocket"));
        headers.insert("sec-websocket-protocol", value.clone());
        let _ = websocket_token(&headers);
        for name in ["impersonate-user", "impersonate-group", "impersonate-uid"] {
            headers.insert(name, value.clone());
            let _ = impersonation(&headers);
        }
        let name = format!("impersonate-extra-{text}");
        if let Ok(name) = HeaderName::from_bytes(name.as_bytes()) {
            headers.insert(name, value);
            let _ = impersonation(&headers);
        }
    });
}

#[test]
fn stored_values_do_not_panic() {
    let mut object = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "n", "namespace": "m", "labels": {"a": "b"}},
        "data": {"k": "v"},
    });
    let seeds = [true, false].map(|is_protobuf| {
        let encoded = encoding::encode(&mut object, is_protobuf);
        encoded.unwrap().to_vec()
    });
    fuzz_decoder(&seeds, |bytes| {
        let _ = encoding::decode(bytes);
    });
}
