//! One request: finds its rule, applies the filters, and sends it to an endpoint.

use std::borrow::Cow;
use std::sync::Arc;

use http::header::LOCATION;
use http::request::Parts;
use http::{Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use tokio::time::sleep;

use super::body::Body;
use super::connection::Connection;
use super::{framing, message, retry};
use crate::table::Action;

pub(super) async fn handle(connection: &Connection, request: Request<Incoming>) -> Response<Body> {
    let in_flight = connection.activity.begin();
    let mut response = forward(connection, request).await.unwrap_or_else(empty);
    response.body_mut().in_flight = Some(in_flight);
    response
}

async fn forward(
    connection: &Connection,
    request: Request<Incoming>,
) -> Result<Response<Body>, StatusCode> {
    let (mut request, body) = request.into_parts();
    let header = message::normalize(&mut request).ok_or(StatusCode::BAD_REQUEST)?;
    let mut host = Cow::from(message::host_name(&header).ok_or(StatusCode::BAD_REQUEST)?);
    if host.bytes().any(|it| it.is_ascii_uppercase()) {
        host.to_mut().make_ascii_lowercase();
    }
    let (action, matched) = route(connection, &host, &request)?;
    let (rule, chosen) = (&action.rule, choose(&action));
    let filters = rule
        .filters
        .iter()
        .chain(chosen.and_then(|it| rule.backends[it].filters.as_ref()));

    let mut response = if let Some(redirect) = filters.clone().find_map(|it| it.redirect.as_ref()) {
        let location = redirect.location(
            &request.uri,
            matched,
            &host,
            (connection.is_tls, connection.site.port),
        );
        let mut response = empty(redirect.status);
        response
            .headers_mut()
            .insert(LOCATION, location.map_err(|_| StatusCode::BAD_REQUEST)?);
        response
    } else {
        // gRPC clients take a 503 as UNAVAILABLE.
        let invalid = if rule.is_grpc {
            StatusCode::SERVICE_UNAVAILABLE
        } else {
            StatusCode::INTERNAL_SERVER_ERROR
        };
        let backend = chosen
            .and_then(|it| action.backends[it].as_ref())
            .ok_or(invalid)?;
        let body = Body::new(body);
        let length = http_body::Body::size_hint(&body).exact();
        framing::check_request(&mut request.headers, length)?;
        let is_upgrade =
            message::prepare_request(&mut request, &connection.client, connection.is_tls);
        let upgrade = request
            .extensions
            .remove::<OnUpgrade>()
            .filter(|_| is_upgrade);
        let changed = filters
            .clone()
            .try_for_each(|it| it.change_request(&mut request, matched));
        let converted = changed.and_then(|()| message::convert(&mut request, backend.is_http2));
        converted.map_err(|_| StatusCode::BAD_REQUEST)?;
        if length.is_none() && !backend.is_http2 {
            framing::set_chunked(&mut request.headers);
        }

        let mut deadline = rule.timeout.map(|it| Box::pin(sleep(it)));
        let sending = std::pin::pin!(retry::send(&connection.pool, backend, request, body));
        let mut response = match &mut deadline {
            None => sending.await?,
            Some(deadline) => tokio::select! {
                response = sending => response?,
                () = deadline => return Err(StatusCode::GATEWAY_TIMEOUT),
            },
        };
        response.body_mut().deadline = deadline;
        *response.version_mut() = Version::HTTP_11;
        let status = response.status();
        if status == StatusCode::SWITCHING_PROTOCOLS {
            response.body_mut().lease = None;
            let client = upgrade.ok_or(StatusCode::BAD_GATEWAY)?;
            *connection.tunnel.lock() = Some((client, hyper::upgrade::on(&mut response)));
        } else {
            framing::check_response(response.headers_mut(), status)?;
            message::prepare_response(response.headers_mut());
        }
        response
    };
    filters.for_each(|it| it.response_headers.apply(response.headers_mut()));
    Ok(response)
}

fn route(
    connection: &Connection,
    host: &str,
    request: &Parts,
) -> Result<(Arc<Action>, usize), StatusCode> {
    let table = connection.site.table.read();
    let port = table
        .ports
        .get(&connection.site.port)
        .filter(|it| it.is_tls == connection.is_tls);
    let listeners = &port.ok_or(StatusCode::NOT_FOUND)?.listeners;
    let listener = listeners.best(host).ok_or(StatusCode::NOT_FOUND)?;
    // A browser reuses a connection for all names of its certificate. With a 421 it opens one for this listener.
    if let Some(name) = connection.server_name.as_ref().filter(|it| *it != host)
        && listeners
            .best(name)
            .is_none_or(|it| !std::ptr::eq(it, listener))
    {
        return Err(StatusCode::MISDIRECTED_REQUEST);
    }
    let (action, matched) = table.route(connection.site.port, listener, host, request)?;
    Ok((action.clone(), matched))
}

/// The index of a backend, drawn by weight.
fn choose(action: &Action) -> Option<usize> {
    let mut weights = action.rule.backends.iter().map(|it| u64::from(it.weight));
    let mut rest = match (weights.len(), weights.clone().sum()) {
        (_, 0) => return None,
        (1, _) => return Some(0),
        (_, total) => rand::random_range(0..total),
    };
    weights.position(|weight| rest.checked_sub(weight).map(|left| rest = left).is_none())
}

fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Body::default());
    *response.status_mut() = status;
    response
}
