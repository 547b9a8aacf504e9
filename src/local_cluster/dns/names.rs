//! The names that the relay answers itself: those of the host and of the nodes.

use std::net::IpAddr;

use hickory_server::proto::op::{Message, Metadata, ResponseCode};
use hickory_server::proto::rr::{RData, Record};

use crate::local_cluster::state::Spec;

/// The domain of these names. No query for it leaves the host.
pub(crate) const DOMAIN: &str = "pintle.internal";
/// The host's label in [`DOMAIN`].
const HOST: &str = "host";
/// In seconds. A node that is added may get the name of a removed one.
const TTL: u32 = 5;

/// The response to a query, unless that is for the host's resolvers.
pub(super) fn answer(query: &[u8], spec: impl FnOnce() -> Option<Spec>) -> Option<Vec<u8>> {
    let request = Message::from_vec(query).ok()?;
    let question = request.queries.first()?;
    let name = question.name.to_lowercase().to_ascii();
    let name = name.trim_end_matches('.');
    let addresses = match name
        .strip_suffix(DOMAIN)
        .and_then(|it| it.strip_suffix('.'))
    {
        Some(HOST) => Some(spec()?.host_ips()),
        Some(label) => node_ips(&spec()?, label),
        None if name == DOMAIN => Some(Vec::new()),
        None if name.contains('.') => return None,
        None => Some(node_ips(&spec()?, name)?),
    };
    let mut response = Message::response(request.metadata.id, request.metadata.op_code);
    response.metadata = Metadata::response_from_request(&request.metadata);
    response.metadata.authoritative = true;
    response.metadata.recursion_available = true;
    if addresses.is_none() {
        response.metadata.response_code = ResponseCode::NXDomain;
    }
    response.add_query(question.clone());
    for data in addresses.into_iter().flatten().map(RData::from) {
        if data.record_type() == question.query_type {
            response.add_answer(Record::from_rdata(question.name.clone(), TTL, data));
        }
    }
    response.to_vec().ok()
}

fn node_ips(spec: &Spec, name: &str) -> Option<Vec<IpAddr>> {
    let node = spec.nodes.iter().find(|it| it.name == name)?;
    Some(spec.node_ips(node))
}
