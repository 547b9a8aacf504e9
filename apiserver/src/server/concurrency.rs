//! The concurrency filter: API Priority and Fairness, or without it the two max-in-flight limits.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use http::header::RETRY_AFTER;
use http::{HeaderMap, Method, Response};
use tokio::sync::SemaphorePermit;

use super::Server;
use super::request::is_long;
use crate::authn::User;
use crate::authz::node::node_of;
use crate::chain::info::Info;
use crate::chain::limit;
use crate::chain::query::Query;
use crate::flow_control::{Arrival, Schema, Seats};
use crate::response;
use crate::serve::Body;

/// A list takes a seat for each so many bytes, as in Kubernetes.
const BYTES_PER_SEAT: usize = 100_000;
/// Lists are streamed, so beyond this their size does not add to their memory.
const LIST_SEATS_MAX: usize = 10;
/// The assumed size of an Event.
const EVENT_BYTES: usize = 1000;
/// A request waits for a quarter of its timeout, and no longer than this.
const MAX_QUEUE_WAIT: Duration = Duration::from_secs(60);

/// The concurrency permit that a request holds until its response begins.
#[derive(Default)]
pub(super) struct RequestPermit<'a> {
    _permit: Option<SemaphorePermit<'a>>,
    _seats: Option<Seats<'a>>,
}

impl Server {
    /// Waits until a request may execute, and sets `matched` to its FlowSchema. The error is a `Retry-After`.
    /// A `node` that impersonates `user` keeps its own flow, since all nodes act as the same kube-proxy.
    pub(super) async fn enter<'a>(
        &'a self,
        (method, info, query): (&Method, &Info, &Query),
        user: &User,
        node: Option<&User>,
        matched: &'a mut Option<Arc<Schema>>,
    ) -> Result<RequestPermit<'a>, u32> {
        let limits = &self.shared.limits;
        let flow_control = match &self.filters.flow_control {
            Some(flow_control) if info.verb == "watch" || !is_long(info) => flow_control,
            None if !is_long(info) => {
                return Ok(RequestPermit {
                    _permit: limits.enter(method, user).map_err(|limit::Full| 1_u32)?,
                    _seats: None,
                });
            }
            _ => return Ok(RequestPermit::default()),
        };
        let timeout = self.request_timeout(info, query).ok().flatten();
        let arrival = Arrival {
            user: node.unwrap_or(user),
            info,
            seats: match limits.applies_to(method) {
                true => self.estimate_seats(info, query),
                false => 0,
            },
            max_wait: (timeout.unwrap_or(self.request_timeout) / 4).min(MAX_QUEUE_WAIT),
        };
        let schema: &'a Arc<Schema> = matched.insert(match node {
            Some(_) => flow_control.classify_from_node(user, info),
            None => flow_control.classify(user, info),
        });
        let queued = std::time::Instant::now();
        let seats = schema.admit(arrival).await;
        crate::wait_time::add(queued, std::time::Instant::now());
        Ok(RequestPermit {
            _permit: None,
            _seats: Some(seats?),
        })
    }

    /// Serves `/debug/api_priority_and_fairness`; `None` for any other path.
    pub(super) fn dump_flow_control(&self, info: &Info, query: &Query) -> Option<Response<Body>> {
        let has_details = !query.text("includeRequestDetails").is_empty();
        let flow_control = self.filters.flow_control.as_ref()?;
        let table = flow_control.dump(&info.path, has_details)?;
        Some(response::bytes(200, "text/plain; charset=utf-8", table))
    }

    fn estimate_seats(&self, info: &Info, query: &Query) -> usize {
        let reads_all = match info.verb {
            "list" => true,
            "watch" => {
                query.flag("sendInitialEvents") || matches!(query.text("resourceVersion"), "" | "0")
            }
            _ => false,
        };
        if !reads_all || !info.name.is_empty() {
            return 1;
        }
        let served = self.served();
        let Some(resource) = served.find(&info.group, &info.version, &info.resource) else {
            return 1;
        };
        if !self.cache.holds(&resource.folder) {
            let stored = self.cache.event_counts.get(&info.namespace);
            return event_seats(info.verb, query, stored);
        }
        let snapshot = self.cache.snapshot(&resource.folder);
        let count = snapshot.len().min(page_size(query));
        // One object stands for all, so that the estimate does not itself walk the collection.
        let size = snapshot.from("", "").next().map_or(0, |entry| entry.size());
        list_seats(count, size)
    }
}

/// The seats for reading Events from the store, which had `stored` of them at the last list, if there was one.
fn event_seats(verb: &str, query: &Query, stored: Option<usize>) -> usize {
    let mut count = stored.unwrap_or(usize::MAX);
    // With a selector, even one page may scan the whole collection.
    if verb == "list"
        && query.text("labelSelector").is_empty()
        && query.text("fieldSelector").is_empty()
    {
        count = count.min(page_size(query));
    }
    list_seats(count, EVENT_BYTES)
}

fn page_size(query: &Query) -> usize {
    let limit: Option<usize> = query.text("limit").parse().ok();
    limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX)
}

fn list_seats(count: usize, object_bytes: usize) -> usize {
    let seats = count.saturating_mul(object_bytes).div_ceil(BYTES_PER_SEAT);
    seats.clamp(1, LIST_SEATS_MAX)
}

/// Returns the authenticated user if it is a node that impersonates another.
pub(super) fn impersonating_node(user: &User, headers: &HeaderMap) -> Option<Box<User>> {
    let is_impersonating = headers.contains_key("impersonate-user");
    (is_impersonating && node_of(user).is_some()).then(|| Box::new(user.clone()))
}

/// Builds the response to a request that was not let in.
pub(super) fn too_many_requests(retry_after: u32) -> Response<Body> {
    let mut response = limit::full();
    let headers = response.headers_mut();
    headers.insert(RETRY_AFTER, retry_after.into());
    response
}
