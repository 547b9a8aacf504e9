//! Counts the gRPC calls of clients in the member's process, which pass through no connection.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{self, Next};
use axum::response::Response;
use http_body_util::BodyExt as _;
use tonic::service::Routes;

use super::measured::{Measured, Meter, outcome};
use super::messages::Scan;
use crate::metrics::Metrics;

/// Wraps routes so that their calls appear in the metrics.
pub(crate) fn measured(routes: Routes, metrics: Arc<Metrics>) -> Routes {
    let layer = middleware::from_fn_with_state(metrics, measure);
    routes.into_axum_router().layer(layer).into()
}

async fn measure(State(metrics): State<Arc<Metrics>>, request: Request, next: Next) -> Response {
    let Some(call) = metrics.grpc.start(request.uri().path()).map(Arc::new) else {
        return next.run(request).await;
    };
    let sent = metrics.network.grpc_sent_bytes.clone();
    let mut meter = Meter::new(call.clone(), sent, None, None);
    let mut scan = Scan::new(usize::MAX);
    let request = request.map(|body| {
        Body::new(body.map_frame(move |frame| {
            if let Some(data) = frame.data_ref() {
                metrics
                    .network
                    .grpc_received_bytes
                    .inc_by(data.len() as u64);
                (0..scan.feed(data).unwrap_or(0)).for_each(|_| call.received());
            }
            frame
        }))
    });
    let response = next.run(request).await;
    if let Some(code) = outcome(response.headers()) {
        meter.record(code);
    }
    response.map(|body| Body::new(Measured::new(body, Some(meter))))
}
