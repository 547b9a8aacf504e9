//! Registries that are overloaded, incomplete or hostile.

use std::convert::Infallible;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use futures::{StreamExt as _, stream};
use proto::cri::image_service_server::ImageService as _;
use proto::cri::{AuthConfig, ImageSpec, ImageStatusRequest};
use tempfile::TempDir;
use tonic::Request;

use super::registry::Registry;
use super::{Pack, TestImage, directories, layer, open};
use crate::image::{Images, Progress, Service};

/// A registry with the image `x:1` behind a token service, and an empty store.
struct Fixture {
    registry: Registry,
    built: TestImage,
    name: String,
    images: Images,
    root: TempDir,
}

impl Fixture {
    async fn new() -> Self {
        Self::with(TestImage::new("x", &[(layer(&[("a", "1")]), Pack::Plain)])).await
    }

    async fn with(built: TestImage) -> Self {
        let (root, registry) = (tempfile::tempdir().unwrap(), Registry::default());
        registry.push("1", &built);
        registry.require_login("Bearer abc");
        Self {
            name: format!("{}/x:1", registry.start().await),
            images: open(root.path()).await,
            registry,
            built,
            root,
        }
    }

    async fn pull(&self) -> Result<String, String> {
        let pulled = self.images.pull(&self.name, &AuthConfig::default()).await;
        pulled.map_err(|error| error.to_string())
    }

    /// A part of each request of a pull.
    fn requests(&self) -> [String; 5] {
        let layer = self.built.layers[0].as_str();
        [
            "HEAD",
            "/token",
            "GET /v2/x/manifests",
            &self.built.id(),
            layer,
        ]
        .map(str::to_owned)
    }
}

fn endless(status: StatusCode) -> Response {
    let chunks = stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![0; 64 << 10])));
    (status, Body::from_stream(chunks)).into_response()
}

#[tokio::test]
async fn every_request_is_retried_after_429_and_5xx() {
    let responses: [fn() -> Response; 2] = [
        || (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "0")]).into_response(),
        || StatusCode::SERVICE_UNAVAILABLE.into_response(),
    ];
    let cases = (0..5).flat_map(|index| responses.map(|response| (index, response)));
    let pulls = cases.map(|(index, response)| async move {
        let fixture = Fixture::new().await;
        let request = &fixture.requests()[index];
        fixture.registry.fail(request, 1, response);
        assert_eq!(fixture.pull().await, Ok(fixture.built.id()), "{request}");
    });
    futures::future::join_all(pulls).await;
}

#[tokio::test]
async fn a_long_retry_after_fails_the_pull_without_a_retry() {
    let fixture = Fixture::new().await;
    fixture.registry.fail("GET /v2/x/manifests", 1, || {
        let body = r#"{"errors": [{"message": "pull rate limit"}]}"#;
        (
            StatusCode::TOO_MANY_REQUESTS,
            [("retry-after", "3600")],
            body,
        )
            .into_response()
    });
    let error = fixture.pull().await.unwrap_err();
    let expected = "429 Too Many Requests: pull rate limit (retry after 3600s)";
    assert!(error.ends_with(expected), "{error}");
}

#[tokio::test]
async fn a_registry_without_head_is_pulled_from() {
    let responses: [fn() -> Response; 4] = [
        || StatusCode::METHOD_NOT_ALLOWED.into_response(),
        || StatusCode::NOT_FOUND.into_response(),
        || StatusCode::NOT_IMPLEMENTED.into_response(),
        || StatusCode::OK.into_response(),
    ];
    let fixture = Fixture::new().await;
    for response in responses {
        fixture.registry.fail("HEAD", 1, response);
        assert_eq!(fixture.pull().await, Ok(fixture.built.id()));
    }
}

#[tokio::test]
async fn endless_responses_fail_the_pull_and_leave_nothing() {
    let fixture = Fixture::new().await;
    let limit = "exceeds the size limit";
    let expected = [limit, limit, limit, "longer than its declared"];
    for (request, expected) in fixture.requests()[1..].iter().zip(expected) {
        fixture
            .registry
            .fail(request, 1, || endless(StatusCode::OK));
        let error = fixture.pull().await.unwrap_err();
        assert!(error.contains(expected), "{request}: {error}");
        fixture
            .registry
            .fail(request, 1, || endless(StatusCode::FORBIDDEN));
        let error = fixture.pull().await.unwrap_err();
        assert!(error.ends_with("403 Forbidden"), "{request}: {error}");
    }
    assert_eq!(directories(fixture.root.path()), 0);
    assert_eq!(fixture.pull().await, Ok(fixture.built.id()));
}

#[tokio::test]
async fn absurd_images_are_refused() {
    let small = (layer(&[("a", "1")]), Pack::Plain);
    let padded = [small.0.clone(), vec![0; 17 << 20]].concat();
    for (layers, expected) in [
        (vec![small; 501], "at most 500"),
        (vec![(padded, Pack::Zstd)], "after the end of the archive"),
    ] {
        let fixture = Fixture::with(TestImage::new("x", &layers)).await;
        let error = fixture.pull().await.unwrap_err();
        assert!(error.contains(expected), "{error}");
        assert_eq!(directories(fixture.root.path()), 0);
    }
}

#[tokio::test]
async fn a_stalled_download_reports_progress_and_holds_up_no_other_registry() {
    let (slow, good) = (Fixture::new().await, Fixture::new().await);
    slow.registry.fail(slow.built.layers[0].as_str(), 1, || {
        let start = stream::iter([Ok::<_, Infallible>(Bytes::from(vec![1; 100]))]);
        Body::from_stream(start.chain(stream::pending())).into_response()
    });
    let service = Service::new(slow.images.clone());
    let progress = async || {
        let request = ImageStatusRequest {
            image: Some(ImageSpec {
                image: slow.name.clone(),
                ..ImageSpec::default()
            }),
            verbose: true,
        };
        let response = service.image_status(Request::new(request)).await;
        Progress::from_info(&response.unwrap().into_inner().info)
    };
    let meanwhile = async {
        let total = slow.built.blobs[&slow.built.layers[0]].len() as u64;
        while progress().await != Some(Progress { done: 100, total }) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        slow.images.pull(&good.name, &AuthConfig::default()).await
    };
    tokio::select! {
        ended = slow.pull() => panic!("the stalled pull ended first: {ended:?}"),
        pulled = meanwhile => assert_eq!(pulled.unwrap(), good.built.id()),
    }
    assert_eq!(progress().await, None);
}
