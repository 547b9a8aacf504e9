use axum::Router;
use axum::extract::RawQuery;
use axum::routing::get;
use http::header::LOCATION;
use tokio::net::TcpListener;

use super::*;

/// Serves `/redirect?LOCATION`, `/loop` and `/ok`, and returns the port.
async fn serve() -> u16 {
    let found = |location: String| (StatusCode::FOUND, [(LOCATION, location)], "moved");
    let router = Router::new()
        .route(
            "/redirect",
            get(move |RawQuery(to)| async move { found(to.unwrap()) }),
        )
        .route("/loop", get(move || async move { found("/loop".into()) }))
        .route("/ok", get(|| async { "fine" }));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async { axum::serve(listener, router).await });
    port
}

async fn run(port: u16, path: &str) -> (Outcome, Option<String>) {
    let action = HTTPGetAction {
        path: Some(path.into()),
        ..HTTPGetAction::default()
    };
    probe(&action, "127.0.0.1", port, Duration::from_secs(60)).await
}

#[tokio::test]
async fn redirects_on_the_same_host_are_followed() {
    let (port, other) = (serve().await, serve().await);
    for location in [
        "/ok",
        "ok",
        "a/../ok",
        &format!("http://127.0.0.1:{other}/ok"),
    ] {
        let result = run(port, &format!("/redirect?{location}")).await;
        assert_eq!(result, (Outcome::good("fine"), None), "{location}");
    }
    assert!(!run(port, "/redirect?/missing").await.0.good);
    let (outcome, _) = run(port, "/loop").await;
    assert!(
        outcome.text.ends_with("stopped after 10 redirects"),
        "{outcome:?}"
    );
}

#[tokio::test]
async fn a_redirect_to_another_host_succeeds_with_a_warning() {
    let port = serve().await;
    let result = run(port, &format!("/redirect?http://127.0.0.2:{port}/missing")).await;
    let warning = "Probe terminated redirects, Response body: moved";
    assert_eq!(result, (Outcome::good("moved"), Some(warning.into())));
}
