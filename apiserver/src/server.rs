//! The main request handler: applies timeouts, authentication, authorization and limits, then dispatches to a verb.

mod auth;
mod bundle;
mod coalesce;
mod concurrency;
mod decoding;
mod filters;
pub mod health;
mod heartbeat;
mod index;
mod managed;
mod newest_version;
mod node_feed;
mod node_stream;
mod node_tunnel;
mod own;
mod pacing;
mod panics;
mod presentation;
mod provision;
mod request;
mod route;
mod starting;
mod swagger;

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Context;
use std::time::{Duration, Instant};

use api::resources::Verb;
use bytes::Bytes;
use faults::Unit;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use http::request::Parts;
use http::{HeaderValue, Request, Response};
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use jiff::Timestamp;
use rand::Rng as _;
use telemetry::targets;
use tokio::sync::watch;

use crate::authn::User;
use crate::cache::Cache;
use crate::chain::body;
use crate::chain::budget::Budget;
use crate::chain::delivery::Delivery;
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::flow_control::Schema;
use crate::registry::{Served, ServedResource};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::{Body, Handler, Peer};
use crate::shared::Shared;
use crate::verb::frames::Frames;
use crate::verb::{
    admit, bind, component_status, create, delete, eviction, get, list, outdated, review, scale,
    update, watch as watching, write_options,
};
use crate::{audit, chain, connect, documents, extension_api, metrics, revocation};
use decoding::DecodeLimit;
pub(crate) use filters::Filters;
use filters::{AUDIT_ID, read_body};
pub(crate) use managed::Write;
pub use own::Gvr;
use panics::RequestLine;
use presentation::Presentation;
use request::{info, is_apply, is_long};

/// The default request timeout (`--request-timeout`).
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The request extension that carries an in-process client's user. A network request cannot have it.
#[derive(Clone, Debug)]
pub(crate) struct Own(pub(crate) User);

/// The API server's request handler.
pub struct Server {
    /// The watch cache.
    pub cache: Arc<Cache>,
    shared: Arc<Shared>,
    /// The minimum duration of a watch (`--min-request-timeout`).
    watch_min: Duration,
    /// The timeout of every other request.
    request_timeout: Duration,
    /// The memory budget of request bodies.
    bodies: Budget,
    decoding: DecodeLimit,
    pub(crate) filters: Filters,
    node_streams: node_stream::NodeStreams,
    waiting_room: starting::WaitingRoom,
    pacer: pacing::Pacer,
    stop: watch::Receiver<bool>,
}

type RequestBody = UnsyncBoxBody<Bytes, io::Error>;

/// What the filters learn of a request, for its response and its metrics.
struct Findings {
    /// They name a resource only once the request is authorized, so that a refused client adds hardly any series.
    labels: metrics::RequestLabels,
    schema: Option<Arc<Schema>>,
}

impl Server {
    /// Creates a server for the built-in resources.
    #[must_use]
    pub fn new(
        cache: Arc<Cache>,
        shared: Arc<Shared>,
        watch_min: Duration,
        stop: watch::Receiver<bool>,
    ) -> Self {
        Self {
            cache,
            shared,
            watch_min,
            request_timeout: DEFAULT_REQUEST_TIMEOUT,
            bodies: Budget::default(),
            decoding: DecodeLimit::default(),
            filters: Filters::default(),
            node_streams: node_stream::NodeStreams::default(),
            waiting_room: starting::WaitingRoom::default(),
            pacer: pacing::Pacer::default(),
            stop,
        }
    }

    /// Sets the request timeout (`--request-timeout`).
    #[must_use]
    pub(crate) fn with_request_timeout(mut self, request_timeout: Duration) -> Self {
        self.request_timeout = request_timeout;
        self
    }

    /// Returns the currently served resources.
    #[must_use]
    pub(crate) fn served(&self) -> Arc<Served> {
        self.shared.served()
    }

    /// Returns whether the server is shutting down.
    #[must_use]
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stop.borrow()
    }

    /// Returns the state shared by all requests.
    #[must_use]
    pub fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Handles a request. Its body is read only when it is needed.
    pub(crate) fn handle<B>(&self, parts: Parts, body: B) -> BoxFuture<'_, Response<Body>>
    where
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::fmt::Display,
    {
        let body = body.map_err(|error| io::Error::other(error.to_string()));
        self.handle_boxed(parts, body.boxed_unsync())
    }

    /// A future is compiled by each crate that polls it, with that crate's optimization. This one is boxed and not
    /// generic, so that the program has one copy of all verbs, built for speed. The box is also freed before a long
    /// response ends, while hyper keeps the memory of its own future.
    #[inline(never)]
    fn handle_boxed(&self, parts: Parts, body: RequestBody) -> BoxFuture<'_, Response<Body>> {
        Box::pin(async move {
            let line = RequestLine::of(&parts);
            let responding = pin!(self.respond(&line, parts, body));
            let responding = pin!(crate::wait_time::scope(responding));
            let response = faults::catch_async(Unit::Request, &line, responding).await;
            response.unwrap_or_else(|_| panics::response())
        })
    }

    async fn respond(
        &self,
        line: &RequestLine,
        mut parts: Parts,
        mut body: RequestBody,
    ) -> Response<Body> {
        let mut warnings = Vec::new();
        let query = Query::read(parts.uri.query().unwrap_or_default());
        let info = info(&parts, &query);
        let mut findings = Findings {
            labels: metrics::RequestLabels::path(&info),
            schema: None,
        };
        let since = Instant::now();
        let requests = &self.shared.metrics.requests;
        let running = requests.start(&parts.method);
        let request_timeout = self.request_timeout(&info, &query);
        let delivery = Delivery::of(&parts, &info, matches!(request_timeout, Ok(None)));
        let delivery = self.allowed(delivery);
        let presentation =
            Presentation::of(&parts, &query, &info, matches!(request_timeout, Ok(None)));
        bundle::hide_query(&mut parts.uri);
        let is_own = parts.extensions.get::<Own>().is_some();
        let (audit_id, record) = self.begin_audit(&mut parts, &info);
        let outcome = {
            let filtered =
                self.filtered(parts, query, info, &mut body, &mut warnings, &mut findings);
            // Pinned, so that the timeout does not copy this large future.
            let filtered = pin!(audit::scope(record.as_ref(), filtered));
            match request_timeout {
                Err(status) => Ok(Err(status)),
                Ok(None) => Ok(filtered.await),
                Ok(Some(request_timeout)) => tokio::time::timeout(request_timeout, filtered).await,
            }
        };
        let Findings { labels, schema } = findings;
        let outcome = outcome.unwrap_or_else(|_| {
            requests.terminated(&labels, "504");
            let why = "request did not complete within the allotted timeout";
            Err(Status::timeout(why, 0))
        });
        drop(running);
        let code = match &outcome {
            Ok(response) => response.status().as_u16(),
            Err(status) => status.code,
        };
        requests.record_response(&labels, code, since);
        // Otherwise a client that is still sending gets a reset before it reads the response.
        body::drain(&mut body).await;
        let mut response = line.contain(presentation.apply(outcome));
        if !is_own {
            response = self.pacer.apply(response);
        }
        if let Some(record) = record {
            response = Box::pin(record.respond(response)).await;
        }
        let mut response = delivery.apply(response, &self.shared.lists).await;
        let headers = response.headers_mut();
        for warning in chain::warnings::limited(warnings) {
            if let Ok(value) = HeaderValue::from_str(&chain::warning(&warning)) {
                headers.append(http::header::WARNING, value);
            }
        }
        if let Some(schema) = schema {
            schema.add_headers(headers);
        }
        headers.insert(AUDIT_ID, audit_id);
        response
    }

    /// A client that has read an object under a CRD's new schema must not be served under the old.
    async fn served_for(&self, info: &Info) -> Arc<Served> {
        let is_custom = || {
            self.served()
                .find(&info.group, &info.version, &info.resource)
                .is_some_and(|it| it.custom.is_some())
        };
        if is_custom() {
            drop(self.shared.redefining.read().await);
        }
        self.served()
    }

    /// Returns the metric labels of a request. They name only what is served, since a series is never freed.
    fn request_labels(&self, parts: &Parts, query: &Query, info: &Info) -> metrics::RequestLabels {
        let served = self.served();
        let resource = served.find(&info.group, &info.version, &info.resource);
        let has_part = |it: &&Arc<ServedResource>| {
            info.subresource.is_empty() || it.subresource(&info.subresource).is_some()
        };
        match resource.filter(has_part) {
            Some(_) => metrics::RequestLabels::resource(
                info,
                is_apply(parts),
                query.get("dryRun").is_some(),
            ),
            None => metrics::RequestLabels::path(info),
        }
    }

    /// Returns the timeout of a request that is not long-running: the server's, or the query's if that is shorter
    /// (Kubernetes' `WithRequestDeadline`).
    fn request_timeout(&self, info: &Info, query: &Query) -> Result<Option<Duration>> {
        if is_long(info) {
            return Ok(None);
        }
        let requested = match query.text("timeout") {
            "" => Duration::ZERO,
            text => crate::go::duration(text).map_err(|error| {
                Status::bad_request(format!(
                    "invalid timeout specified in the request URL - {error}"
                ))
            })?,
        };
        Ok(Some(match requested.is_zero() {
            true => self.request_timeout,
            false => requested.min(self.request_timeout),
        }))
    }

    /// Runs the filter chain in order, then dispatches the request.
    async fn filtered(
        &self,
        parts: Parts,
        query: Query,
        info: Info,
        body: &mut RequestBody,
        warnings: &mut Vec<String>,
        findings: &mut Findings,
    ) -> Result<Response<Body>> {
        if !info.is_resource
            && let Some(response) = documents::malformed(&info)
        {
            return Ok(response);
        }
        let peer = parts.extensions.get::<Peer>().cloned().unwrap_or_default();
        let user = match parts.extensions.get::<Own>() {
            Some(Own(user)) => user.clone(),
            None => {
                let (gate, path) = (&self.shared.gate, parts.uri.path());
                gate.authenticate_request(&peer, &parts.headers, path, warnings)
                    .await?
            }
        };
        let turn = self.wait_for_start(&peer, &user, &info).await?;
        let is_revoked = self.check_revocation(&peer, &user).await?;
        audit::authenticated(&user).await?;
        if info.path == tunnel::PATH && self.shared.kubelets.accepts_tunnels() {
            return Box::pin(self.accept_tunnel(&user, parts, is_revoked)).await;
        }
        let feed_request = self.feed_request(&user, &info);
        let node = concurrency::impersonating_node(&user, &parts.headers);
        let user = self
            .impersonated(user, &info, &query, &parts.headers)
            .await?;
        let request = (&parts.method, &info, &query);
        let schema = &mut findings.schema;
        let _permit = match self.enter(request, &user, node.as_deref(), schema).await {
            Ok(permit) => permit,
            Err(retry_after) => {
                let labels = self.request_labels(&parts, &query, &info);
                self.shared.metrics.requests.terminated(&labels, "429");
                return Ok(concurrency::too_many_requests(retry_after));
            }
        };
        drop(turn);
        if let Some(request) = feed_request {
            return Ok(Box::pin(self.serve_feed(request, parts, &query, is_revoked)).await);
        }
        if bundle::is_requested(&user, &info, &parts.headers) {
            return Box::pin(self.open_bundle(&user, parts, &query, is_revoked)).await;
        }
        self.authorize(&user, &info, &query).await?;
        findings.labels = self.request_labels(&parts, &query, &info);
        if self.node_streams.serves(&info) {
            return self.open_node_stream(&user, &info, is_revoked);
        }
        let served = self.served_for(&info).await;
        if let Some(route) = served.route(&info.path) {
            let request = (&user, &info, &query);
            let responding = extension_api::respond(&self.cache, route, request, parts, body);
            return Box::pin(responding).await;
        }
        if !info.is_resource {
            return Box::pin(self.serve_path(&user, &parts, &info, &query, &served)).await;
        }
        let switches = &self.shared.runtime_config;
        if !switches.is_enabled(&info.group, &info.version, &info.resource) {
            return documents::not_found(&served, &info.group);
        }
        let endpoint = match served.find(&info.group, &info.version, &info.resource) {
            Some(endpoint) if route::fits_scope(&info, endpoint) => endpoint.clone(),
            // It may be a custom resource whose CRD is not loaded yet.
            None if !served.is_whole => return Err(Status::unavailable("apiserver is starting")),
            _ => return documents::not_found(&served, &info.group),
        };
        route::check(&info, &parts, &endpoint, warnings)?;
        let is_served = endpoint.subresource(&info.subresource).is_some();
        if is_served && connect::is_proxied(&info.resource, &info.subresource) {
            let request = (user, info, query);
            return Box::pin(self.proxy(request, endpoint, parts, body, warnings)).await;
        }
        let ctx = Arc::new(self.context(info, query, user, endpoint, parts.headers)?);
        let is_large = AtomicBool::new(false);
        // Boxed, so that a request that still waits in the filters does not hold the memory of the largest verb.
        let mut verb = Box::pin(self.verb(&ctx, body, &is_large));
        let step = |task: &mut Context<'_>| match is_large.load(Relaxed) {
            true => self.decoding.compute(|| verb.as_mut().poll(task)),
            false => verb.as_mut().poll(task),
        };
        let outcome = poll_fn(step).await;
        warnings.append(&mut ctx.warnings.lock());
        match is_revoked.filter(|_| ctx.info.verb == "watch") {
            Some(is_revoked) => Ok(outcome?.map(|body| revocation::until(is_revoked, body))),
            None => outcome,
        }
    }

    /// Serves a path that names no resource, such as `/healthz` or a discovery document.
    async fn serve_path(
        &self,
        user: &User,
        parts: &Parts,
        info: &Info,
        query: &Query,
        served: &Arc<Served>,
    ) -> Result<Response<Body>> {
        if let Some((name, check)) = crate::health::named(&info.path) {
            let mut response = Box::pin(health::respond(self, name, check, query)).await?;
            health::add_node_headers(self, user, &mut response);
            return Ok(response);
        }
        if matches!(&*info.path, "/metrics" | "/metrics/slis") {
            return self.scrape(&info.path, query).await;
        }
        if let Some(published) = &self.shared.gate.published
            && let Some(found) = published.respond(parts)
        {
            return Ok(found);
        }
        if let Some(dump) = self.dump_flow_control(info, query) {
            return Ok(dump);
        }
        if index::is_index(&info.path) {
            return Ok(index::respond(served, self.shared.gate.published.is_some()));
        }
        if swagger::is_aggregated(served, &info.path) {
            return swagger::respond(&self.cache, served, &parts.headers).await;
        }
        documents::respond(served, parts, info)
    }

    /// Serves a subresource that is proxied to a kubelet, a pod or a Service.
    async fn proxy(
        &self,
        (user, info, query): (User, Info, Query),
        endpoint: Arc<ServedResource>,
        parts: Parts,
        body: &mut RequestBody,
        warnings: &mut Vec<String>,
    ) -> Result<Response<Body>> {
        if info.verb == "get" && connect::is_stream(&info.resource, &info.subresource) {
            // Browsers open streams by GET, but read access must not allow running commands.
            let creating = Info {
                verb: "create",
                ..info.clone()
            };
            self.authorize(&user, &creating, &query).await?;
        }
        let mut ctx = self.context(info, query, user, endpoint, http::HeaderMap::new())?;
        outdated::check_proxied(&self.cache, &ctx).await?;
        if ctx.info.subresource != "log" {
            let admitted = admit::connect(&self.cache, &ctx).await;
            warnings.append(ctx.warnings.get_mut());
            ctx.query = admitted?.unwrap_or(ctx.query);
        }
        let request = connect::Request {
            info: &ctx.info,
            query: &ctx.query,
            parts,
        };
        connect::handle(&self.cache, &self.shared.kubelets, request, body).await
    }

    fn context(
        &self,
        info: Info,
        query: Query,
        user: User,
        endpoint: Arc<ServedResource>,
        headers: http::HeaderMap,
    ) -> Result<RequestContext> {
        let part = endpoint.subresource(&info.subresource).cloned();
        let accepted = route::negotiate(&info, &headers, &endpoint)?;
        Ok(RequestContext {
            info,
            query,
            user,
            endpoint,
            part,
            accepted,
            headers,
            now: Timestamp::now(),
            warnings: parking_lot::Mutex::default(),
            shared: self.shared.clone(),
            own_verbs: own::VERBS,
        })
    }

    /// Serves `/metrics` and `/metrics/slis`.
    async fn scrape(&self, path: &str, query: &Query) -> Result<Response<Body>> {
        let own = &self.shared.metrics;
        let text = match query.get(targets::PARAMETER) {
            _ if path != "/metrics" => own.health.render(),
            None => {
                Box::pin(self.cache.count_events()).await;
                own.gather(&self.served(), &self.cache)
                    .map_err(Status::internal)?
            }
            Some(component) => match targets::Host::ApiServer.scrape(component).await {
                Ok(text) => text,
                Err(error) => {
                    return Ok(chain::reply::error_text(
                        error.status().as_u16(),
                        format!("{error}\n"),
                    ));
                }
            },
        };
        Ok(response::bytes(200, metrics::MEDIA, text))
    }

    async fn verb(
        &self,
        ctx: &Arc<RequestContext>,
        body: &mut RequestBody,
        is_large: &AtomicBool,
    ) -> Result<Response<Body>> {
        let verbs = ctx
            .part
            .as_ref()
            .map_or(ctx.endpoint.verbs, |part| part.verbs);
        // A terminating CRD no longer advertises these verbs. Finalizers must remain removable, and a create gets 403.
        let is_custom = ctx.endpoint.custom.is_some();
        let has = |verb| {
            verbs.has(verb)
                || (is_custom && matches!(verb, Verb::Create | Verb::Update | Verb::Patch))
        };
        write_options::validate(ctx)?;
        let cache = &*self.cache;
        if self.shared.admission.provisions_namespaces() {
            Box::pin(self.provision_namespace(ctx)).await?;
        }
        let is_create = ctx.info.verb == "create" && has(Verb::Create);
        // Both are held to the end of the request.
        let (mut held, mut permit) = (self.bodies.held_by(&ctx.user.name), None);
        let read = async {
            let body = read_body(body, &mut held).await?;
            let bytes = match decoding::may_expand(&ctx.headers, &body) {
                true => usize::MAX,
                false => body.len() + stored_size(cache, ctx),
            };
            permit = self.decoding.acquire(bytes).await;
            if permit.is_some() {
                is_large.store(true, Relaxed);
                tokio::task::yield_now().await;
            }
            Result::<Bytes>::Ok(body)
        };
        match ctx.part.as_ref().map_or("", |part| &part.name) {
            "" if is_create && review::is_review(&ctx.info.group, &ctx.info.resource) => {
                return review::evaluate(ctx, &read.await?).await;
            }
            "" if is_create && &*ctx.endpoint.plural == "bindings" => {
                return bind::bind(cache, ctx, &read.await?).await;
            }
            // These use the verbs of the main resource; the strategy distinguishes them.
            "" | "status" | "finalize" | "approval" | "ephemeralcontainers" | "resize" => {}
            "token" if is_create => {
                return review::token(cache, ctx, &read.await?).await;
            }
            "binding" if is_create => {
                return bind::bind(cache, ctx, &read.await?).await;
            }
            "eviction" if is_create => {
                return Box::pin(eviction::evict(cache, ctx, &read.await?)).await;
            }
            "scale" if ctx.info.verb == "get" => {
                // The whole object is decoded, which for a large one takes a permit.
                read.await?;
                return Box::pin(scale::get(cache, ctx)).await;
            }
            "scale" if matches!(ctx.info.verb, "update" | "patch") => {}
            "scale" => return Err(Status::method_not_allowed()),
            // Proxied subresources were handled earlier.
            _ => return Err(Status::no_such_resource()),
        }
        match ctx.info.verb {
            "get" | "list"
                if ctx.info.group.is_empty() && ctx.info.resource == "componentstatuses" =>
            {
                component_status::read(cache, ctx).await
            }
            "get" if has(Verb::Get) => get::get(cache, ctx).await,
            "list" if has(Verb::List) => list::respond(&self.cache, ctx).await,
            "watch" if has(Verb::Watch) => self.watch(ctx).await,
            "create" if has(Verb::Create) => create::create(cache, ctx, &read.await?).await,
            "update" if has(Verb::Update) => {
                let mut response = update::update(cache, ctx, &read.await?).await?;
                heartbeat::add_header(cache, ctx, &mut response);
                Ok(response)
            }
            "patch" if has(Verb::Patch) => update::patch(cache, ctx, &read.await?).await,
            "delete" if has(Verb::Delete) => delete::delete(cache, ctx, &read.await?).await,
            "deletecollection" if has(Verb::DeleteCollection) => {
                Box::pin(delete::delete_collection(cache, ctx, &read.await?)).await
            }
            _ => Err(Status::method_not_allowed()),
        }
    }

    async fn watch(&self, ctx: &Arc<RequestContext>) -> Result<Response<Body>> {
        self.check_watch_list(&ctx.query)?;
        let (options, selector) = list::options(ctx)?;
        response::check_stream(ctx)?;
        let duration = match options.timeout {
            Some(seconds) if seconds > 0 => Duration::from_secs(seconds),
            // Jitter, so that clients do not all reconnect at once.
            _ => self.watch_min.mul_f64(1.0 + rand::rng().random::<f64>()),
        };
        let frames = Frames::new(ctx.clone());
        let stop = self.stop.clone();
        let requests = &self.shared.metrics.requests;
        let running = requests.running(&metrics::RequestLabels::resource(&ctx.info, false, false));
        let stream =
            watching::watch(&self.cache, ctx, &options, selector, frames, duration, stop).await?;
        let stream = stream.map(move |chunk| {
            // Count the watch as running until the stream is dropped.
            let _ = &running;
            chunk
        });
        Ok(response::stream(
            ctx.accepted.encoding,
            body::stream(stream),
        ))
    }
}

impl Handler for Server {
    async fn answer(self: Arc<Self>, request: Request<Incoming>) -> Response<Body> {
        let (parts, body) = request.into_parts();
        self.handle(parts, body).await
    }
}

/// The size of the cached object that a request addresses.
fn stored_size(cache: &Cache, ctx: &RequestContext) -> usize {
    if ctx.info.name.is_empty() {
        return 0;
    }
    let object = cache.bucket(&ctx.endpoint.folder).object(&ctx.rest());
    object.map_or(0, |object| object.size())
}
