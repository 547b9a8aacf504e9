//! Ingresses with annotations. The scripts beside this file have the format of [`script`].
//!
//! Their expected values come from ingress-nginx's annotation reference. With `PINTLE_TEST_NGINX=/usr/sbin/nginx`, the
//! requests of each scenario that has an nginx configuration also go to that program, which must respond alike.

mod client;
mod endpoint;
mod handshakes;
mod judge;
mod nginx;
mod script;
mod secrets;
mod world;

use std::collections::BTreeSet;

use serde_json::Value;

use super::*;
use world::World;

#[tokio::test]
async fn redirects_and_rewrites() {
    script::run(include_str!("ingress/routing.txt")).await;
}

#[tokio::test]
async fn access() {
    script::run(include_str!("ingress/access.txt")).await;
}

#[tokio::test]
async fn certificates() {
    script::run(include_str!("ingress/tls.txt")).await;
}

#[tokio::test]
async fn passthrough() {
    script::run(include_str!("ingress/passthrough.txt")).await;
}

#[tokio::test]
async fn backends() {
    script::run(include_str!("ingress/backends.txt")).await;
}

#[tokio::test]
async fn hosts_and_proxies() {
    script::run(include_str!("ingress/hosts.txt")).await;
}

#[tokio::test]
async fn namespaces_stay_apart() {
    script::run(include_str!("ingress/namespaces.txt")).await;
}

#[tokio::test]
async fn snippets_variables_and_proxy_headers() {
    script::run(include_str!("ingress/snippets.txt")).await;
}

#[tokio::test]
async fn setups_of_popular_charts_and_guides() {
    script::run(include_str!("ingress/setups.txt")).await;
}

/// The different values of a response header in 40 responses.
async fn values(world: &World, name: &str, request: impl Fn(usize) -> String) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for number in 0..40 {
        found.extend(header(&world.send(&request(number)).await, name));
    }
    found
}

fn header(response: &str, name: &str) -> Option<String> {
    response
        .lines()
        .find_map(|it| Some(it.strip_prefix(name)?.strip_prefix(": ")?.to_owned()))
}

#[tokio::test]
async fn a_cookie_or_a_hash_keeps_a_client_with_its_endpoint() {
    let world = World::with(&[
        "ingress cookie/ pair | affinity: cookie",
        "ingress hash/ pair | upstream-hash-by: $request_uri",
        "ingress sticky/ web | affinity: cookie",
        "ingress sticky/ other | canary: true | canary-weight: 500 | canary-weight-total: 1000",
        "ingress legacy/ web | affinity: cookie",
        "ingress legacy/ other | canary: true | canary-weight: 50 | affinity-canary-behavior: legacy",
    ]).await;
    for (host, cookies, endpoints) in [("cookie", 2, 1), ("sticky", 2, 1), ("legacy", 1, 2)] {
        let issued = values(&world, "set-cookie", |_| {
            format!("GET {host}/ | Cookie: INGRESSCOOKIE=0")
        })
        .await;
        assert_eq!(issued.len(), cookies, "{host}");
        for cookie in issued {
            let request = |_| format!("GET {host}/ | Cookie: {cookie}");
            assert_eq!(
                values(&world, "backend", request).await.len(),
                endpoints,
                "{host}"
            );
            assert!(!world.send(&request(0)).await.contains("set-cookie"));
        }
    }
    assert_eq!(
        values(&world, "backend", |_| "GET hash/a".to_owned())
            .await
            .len(),
        1
    );
    assert_eq!(
        values(&world, "backend", |it| format!("GET hash/{it}"))
            .await
            .len(),
        2
    );
}

#[tokio::test]
async fn a_failed_endpoint_is_replaced_as_the_annotations_say() {
    let world = World::with(&[
        "ingress keep/ pair | affinity: cookie",
        "ingress change/ pair | affinity: cookie | session-cookie-change-on-failure: true",
        "ingress off/ pair | affinity: cookie | proxy-next-upstream: off",
        "ingress once/ pair | affinity: cookie | proxy-next-upstream-tries: 1",
    ])
    .await;
    let first = world.send("GET keep/").await;
    let [cookie, backend] = ["set-cookie", "backend"].map(|it| header(&first, it).unwrap());
    for (host, expected) in [
        ("keep", ("200", false)),
        ("change", ("200", true)),
        ("off", ("502", false)),
        ("once", ("502", false)),
    ] {
        let response = world
            .send(&format!(
                "GET {host}/ | Cookie: {cookie} | Do-{backend}: close"
            ))
            .await;
        assert_eq!(
            (&response[9..12], response.contains("set-cookie")),
            expected,
            "{host}"
        );
    }
}

#[tokio::test]
async fn limit_connections_counts_a_request_until_its_response_ends() {
    let world = World::with(&["ingress a/ web | limit-connections: 1"]).await;
    let mut held = TcpStream::connect(world.ports[0]).await.unwrap();
    held.write_all(b"GET / HTTP/1.1\r\nHost: a\r\nDo-web: stall\r\n\r\n")
        .await
        .unwrap();
    held.read_u8().await.unwrap();
    assert!(world.send("GET a/").await.contains(" 503 "));
    assert!(
        world
            .send("GET a/ | @from 127.0.0.2")
            .await
            .contains(" 200 ")
    );
    drop(held);
    let released = async { while !world.send("GET a/").await.contains(" 200 ") {} };
    tokio::time::timeout(client::TIMEOUT, released)
        .await
        .unwrap();
}

#[tokio::test]
async fn proxy_send_timeout_ends_an_upload_that_the_endpoint_does_not_read() {
    let world = World::with(&["ingress a/ web | proxy-send-timeout: 1"]).await;
    let (mut reader, mut writer) = TcpStream::connect(world.ports[0])
        .await
        .unwrap()
        .into_split();
    let head: &[u8] =
        b"PUT / HTTP/1.1\r\nHost: a\r\nDo-web: hang\r\nContent-Length: 9999999999\r\n\r\n";
    tokio::spawn(async move {
        tokio::io::copy(&mut head.chain(tokio::io::repeat(0)), &mut writer).await
    });
    let mut line = [0; 12];
    reader.read_exact(&mut line).await.unwrap();
    assert_eq!(&line, b"HTTP/1.1 504");
}

#[tokio::test]
async fn requests_are_logged_as_text_and_counted_by_route() {
    let mut world = World::with(&[
        "settings | accessLog: true",
        "ingress a/ web",
        "ingress quiet/ web | enable-access-log: false",
    ])
    .await;
    let long = format!(
        "GET a/{0} | Referer: {0} | User-Agent: \"\\\t\u{9b}{0}",
        "x".repeat(9000)
    );
    for request in [&long, "GET quiet/", "GET none/"] {
        world.send(request).await;
    }
    let log = std::fs::read_to_string(world.directory.path().join("access.log")).unwrap();
    assert!(log.len() < 4096);
    let lines: Vec<Value> = log
        .lines()
        .map(|it| serde_json::from_str(it).unwrap())
        .collect();
    let summary: Value = lines
        .iter()
        .map(|it| json!([it["client"], it["route"], it["status"], it["bytes"] != 0]))
        .collect();
    assert_eq!(
        summary,
        json!([
            ["127.0.0.1", "Ingress/ns/i0", 200, true],
            ["127.0.0.1", null, 404, false]
        ])
    );
    assert!(
        lines[0]["user_agent"]
            .as_str()
            .unwrap()
            .starts_with("%22%5C%09%C2%9Bx")
    );

    let scrape = |world: &World| {
        crate::metrics::set_table(&Arc::new(world.objects.build().0));
        world
            .proxy
            .take_statistics()
            .iter()
            .for_each(|it| crate::record_statistics(it));
        prometheus::TextEncoder::new()
            .encode_to_string(&prometheus::gather())
            .unwrap()
    };
    for line in [
        r#"pintle_gateway_requests_total{kind="Ingress",namespace="ns",name="i0",code="200"} 1"#,
        r#"pintle_gateway_requests_total{kind="",namespace="",name="",code="404"} 1"#,
        r#"pintle_gateway_request_duration_seconds_count{kind="Ingress",namespace="ns",name="i1"} 1"#,
    ] {
        assert!(scrape(&world).contains(line), "{}", scrape(&world));
    }
    world.objects.snapshot.ingresses.clear();
    assert!(!scrape(&world).contains("Ingress"));
}
