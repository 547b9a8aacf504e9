//! Bundles: one stream with the latest state of each ConfigMap and Secret that a node names (`docs/contribute/watches.md`).
//!
//! ```text
//! request    GET /apis/internal.pintle.io/v1/bundles?watch=true&object=<resource>/<namespace>/<name>[/<fingerprint>]&…
//! response   <index of the object> <fingerprint> <watch event>      a line whenever its fingerprint differs
//! ```
//!
//! The fingerprint is hexadecimal, `0` for an absent object, and `-` with the error that is an object's last line. It
//! covers the content, so a node can continue on any server, after any time, and after a restore.
//!
//! A bundle grants nothing by itself. Each object is authorized, audited and counted as a watch of it is.

mod member;

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, stream};
use http::request::Parts;
use http::{HeaderMap, Response, Uri};
use http_body_util::{BodyStream, StreamBody};

use super::filters::AUDIT_ID;
use super::{Server, coalesce, request};
use crate::authn::User;
use crate::authz::node::node_of;
use crate::cache::Cache;
use crate::chain::info::Info;
use crate::chain::media::Encoding;
use crate::chain::query::Query;
use crate::chain::{body, reply};
use crate::fault::{Result, Status};
use crate::metrics::RequestLabels;
use crate::revocation::{self, IsRevoked};
use crate::serve::Body;
use crate::{audit, storage};
use member::{Member, Wanted};

const PATH: &str = "/apis/internal.pintle.io/v1/bundles";
/// Bounds the work of a request, which takes one seat.
const MAX_OBJECTS: usize = 256;
const MAX_SECONDS: i64 = 600;

/// Only a node itself gets a bundle: a permission to impersonate may be limited to some requests.
pub(super) fn is_requested(user: &User, info: &Info, headers: &HeaderMap) -> bool {
    info.verb == "watch"
        && info.path == PATH
        && node_of(user).is_some()
        && !headers.contains_key("impersonate-user")
}

/// Keeps a bundle's query out of the audit log, since a fingerprint could confirm a guess at a Secret's content.
pub(super) fn hide_query(uri: &mut Uri) {
    if uri.path() == PATH {
        *uri = Uri::from_static(PATH);
    }
}

impl Server {
    pub(super) async fn open_bundle(
        &self,
        user: &User,
        mut parts: Parts,
        query: &Query,
        is_revoked: Option<IsRevoked>,
    ) -> Result<Response<Body>> {
        let seconds = query.number("timeoutSeconds")?;
        let seconds = seconds
            .filter(|it| (1..MAX_SECONDS).contains(it))
            .unwrap_or(MAX_SECONDS);
        let objects = query.all("object").enumerate();
        let objects: Vec<Wanted<'_>> = objects
            .map(|(index, text)| Wanted::parse(index, text))
            .collect::<Result<_>>()?;
        if objects.len() > MAX_OBJECTS {
            return Err(Status::bad_request(format!(
                "a bundle has at most {MAX_OBJECTS} objects"
            )));
        }
        let mut members = stream::SelectAll::new();
        for wanted in &objects {
            members.push(BodyStream::new(
                self.open_member(user, &mut parts, wanted).await?,
            ));
        }
        let frames =
            catch_up(self.cache.clone()).map(|outcome| stream::iter(outcome.map(|()| members)));
        let mut stop = self.stop.clone();
        let stopped = async move { drop(stop.wait_for(|it| *it).await) };
        let end = tokio::time::timeout(Duration::from_secs(seconds.unsigned_abs()), stopped);
        let body = Body::new(StreamBody::new(
            frames.boxed().flatten_stream().flatten().take_until(end),
        ));
        let body = coalesce::ready_chunks(body);
        Ok(Response::new(match is_revoked {
            Some(is_revoked) => revocation::until(is_revoked, body),
            None => body,
        }))
    }

    /// Turns `parts` into the watch of one object, and returns that object's lines.
    async fn open_member(
        &self,
        user: &User,
        parts: &mut Parts,
        wanted: &Wanted<'_>,
    ) -> Result<Body> {
        parts.uri = wanted.watch_uri()?;
        parts.headers.remove(AUDIT_ID);
        let query = Query::read(parts.uri.query().unwrap_or_default());
        let info = request::info(parts, &query);
        let (_, record) = self.begin_audit(parts, &info);
        let opening = async {
            audit::authenticated(user).await?;
            self.authorize(user, &info, &query).await?;
            self.follow_member(&info, wanted)
        };
        let (mut response, refusal) = match audit::scope(record.as_ref(), opening).await {
            Ok(lines) => (Response::new(lines), None),
            Err(status) => (reply::refusal(&status, Encoding::Json), Some(status)),
        };
        if let Some(record) = record {
            response = record.respond(response).await;
        }
        Ok(match refusal {
            Some(status) => body::full(member::error_line(wanted.index, &status)),
            None => response.into_body(),
        })
    }

    fn follow_member(&self, info: &Info, wanted: &Wanted<'_>) -> Result<Body> {
        let served = self.served();
        let resource = served.find(&info.group, &info.version, &info.resource);
        let is_enabled =
            self.shared
                .runtime_config
                .is_enabled(&info.group, &info.version, &info.resource);
        let resource = resource
            .filter(|_| is_enabled)
            .ok_or_else(Status::no_such_resource)?;
        let requests = &self.shared.metrics.requests;
        let running = requests.running(&RequestLabels::resource(info, false, false));
        let events = requests.events(info);
        let member = Member::new(self.cache.clone(), resource.clone(), wanted);
        Ok(body::stream(member.into_lines().inspect(move |_| {
            // The watch counts as running until the stream is dropped.
            let _ = &running;
            events.inc();
        })))
    }
}

/// Waits until the cache has all writes so far, since the node may have seen them in a list or on another server.
async fn catch_up(cache: Arc<Cache>) -> std::result::Result<(), storage::StoreError> {
    let mut revision = cache.store_revision().await?;
    while cache.reach(revision).await.is_err() {
        // A restored store may never reach it.
        revision = revision.min(cache.store_revision().await?);
    }
    Ok(())
}
