//! Tells nodes that their cluster is large, so that Pintle's kubelets renew their Leases half as often.

use http::{HeaderValue, Response};

use crate::cache::Cache;
use crate::request_context::RequestContext;
use crate::serve::Body;

/// `reconcile::heartbeat` reads it.
const LARGE_CLUSTER: &str = "pintle-large-cluster";
/// With more, renewals would take over an eighth of a core.
const NODES_MAX: usize = 2500;

pub(super) fn add_header(cache: &Cache, ctx: &RequestContext, response: &mut Response<Body>) {
    // A server with a feed runs the node lifecycle controller, which allows for the slower pace.
    if ctx.info.namespace == "kube-node-lease"
        && ctx.shared.node_feed.is_some()
        && cache.bucket("minions").len() > NODES_MAX
    {
        let headers = response.headers_mut();
        headers.insert(LARGE_CLUSTER, HeaderValue::from_static("true"));
    }
}
