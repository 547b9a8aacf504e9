//! An in-process client of the API server: a `tower` service that needs no socket or certificate, and whose requests
//! run as a fixed user.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use bytes::Bytes;
use http::header::USER_AGENT;
use http::{HeaderValue, Method, Request, Response};
use telemetry::rest_client::Requests;

use crate::authn::User;
use crate::serve::Body;
use crate::server::{Own, Server};

/// An in-process client that makes requests as a fixed user.
#[derive(Clone)]
pub struct Local {
    server: Arc<Server>,
    user: User,
    /// The user for read requests, if different.
    reader: Option<User>,
    user_agent: Option<HeaderValue>,
    metrics: Option<&'static Requests>,
}

impl std::fmt::Debug for Local {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Local")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

impl Local {
    /// Creates a client that acts as this user.
    #[must_use]
    pub fn new(server: Arc<Server>, user: User) -> Self {
        Self {
            server,
            user,
            reader: None,
            user_agent: None,
            metrics: None,
        }
    }

    /// Makes read requests as another user: controllers share their informers, while each writes with only its own
    /// permissions.
    #[must_use]
    pub fn with_reader(mut self, reader: User) -> Self {
        self.reader = Some(reader);
        self
    }

    /// Sends this `User-Agent`, which names the field manager of writes and appears in the audit log.
    #[must_use]
    pub fn with_user_agent(mut self, user_agent: HeaderValue) -> Self {
        self.metrics = Requests::of(&user_agent);
        self.user_agent = Some(user_agent);
        self
    }

    /// Returns the user for a request.
    fn user(&self, method: &Method) -> &User {
        match &self.reader {
            Some(reader) if *method == Method::GET => reader,
            _ => &self.user,
        }
    }
}

impl<B> tower::Service<Request<B>> for Local
where
    B: http_body::Body<Data = Bytes> + Unpin + Send + 'static,
    B::Error: std::fmt::Display,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let (mut parts, body) = request.into_parts();
        let user = self.user(&parts.method).clone();
        parts.extensions.insert(Own(user));
        if let Some(user_agent) = &self.user_agent {
            parts.headers.insert(USER_AGENT, user_agent.clone());
        }
        let server = self.server.clone();
        let (metrics, method, started) = (self.metrics, parts.method.clone(), Instant::now());
        Box::pin(async move {
            let response = server.handle(parts, body).await;
            if let Some(metrics) = metrics {
                metrics.record(
                    "in-process",
                    &method,
                    Some(response.status()),
                    started.elapsed(),
                );
            }
            Ok(response)
        })
    }
}
