//! The servers' current problems in the store, so that `pintle status` on any server lists those of all.
//!
//! ```text
//! /pintle/problems/<member ID>/<reason>    the message; the key exists only while the problem does
//! ```
//!
//! They bypass the API server: a member with a full disk still forwards a put, while it serves no linearizable read.

use std::collections::BTreeMap;

use apiserver::storage::Route;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest};

use super::{Reason, within};

const PREFIX: &str = "/pintle/problems/";
/// The first key after those with the prefix.
const END: &str = "/pintle/problems0";

/// Messages by member ID and reason.
pub(crate) type Records = BTreeMap<(u64, Reason), String>;

/// Reads the records from one member's own state. Reasons of later releases are left out.
pub(crate) async fn read(route: Route) -> tonic::Result<Records> {
    let request = RangeRequest {
        key: PREFIX.into(),
        range_end: END.into(),
        serializable: true,
        ..RangeRequest::default()
    };
    let response = within(KvClient::new(route).range(request)).await?;
    let records = response.kvs.iter().filter_map(|kv| {
        let (member, reason) = str::from_utf8(&kv.key)
            .ok()?
            .strip_prefix(PREFIX)?
            .split_once('/')?;
        let member = u64::from_str_radix(member, 16).ok()?;
        let reason = Reason::ALL.into_iter().find(|it| it.as_str() == reason)?;
        Some((
            (member, reason),
            String::from_utf8_lossy(&kv.value).into_owned(),
        ))
    });
    Ok(records.collect())
}

/// Writes a record, or deletes it if there is no message.
pub(crate) async fn write(
    route: Route,
    member: u64,
    reason: Reason,
    message: Option<&str>,
) -> tonic::Result<()> {
    let key = format!("{PREFIX}{member:x}/{}", reason.as_str()).into();
    let mut client = KvClient::new(route);
    let Some(message) = message else {
        let request = DeleteRangeRequest {
            key,
            ..DeleteRangeRequest::default()
        };
        return within(client.delete_range(request)).await.map(drop);
    };
    let request = PutRequest {
        key,
        value: message.to_owned().into(),
        ..PutRequest::default()
    };
    within(client.put(request)).await.map(drop)
}
