//! Limits a panic to its CRI request.

use std::pin::pin;

use faults::Unit;
use http::{Request, Response};
use tonic::Status;
use tonic::body::Body;
use tower::util::BoxCloneService;
use tower::{Service, ServiceExt as _};

/// Makes a request that panics fail with `Internal`.
pub(crate) fn contain<S>(service: S) -> BoxCloneService<Request<Body>, Response<Body>, S::Error>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send,
{
    BoxCloneService::new(tower::service_fn(move |request: Request<Body>| {
        let service = service.clone();
        async move {
            let method = request.uri().clone();
            let call = pin!(service.oneshot(request));
            let response = faults::catch_async(Unit::Request, method, call).await;
            response.unwrap_or_else(|panic| Ok(Status::internal(panic.to_string()).into_http()))
        }
    }))
}
