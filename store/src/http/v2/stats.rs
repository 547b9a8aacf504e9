//! Handlers of `/v2/stats/…`: member, leader and store statistics.

use std::collections::BTreeMap;
use std::time::Instant;

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;

use super::{ApiError, JSON, V2Api, allowed, json, typed};
use crate::clock;
use crate::config::duration;
use crate::metrics::Latency;

/// Serves the store's operation counts.
pub(super) fn store_stats(api: &V2Api, request: &Request) -> Response {
    if let Err(response) = allowed(request, "GET") {
        return *response;
    }
    json_response(&api.member.state.read().v2.stats())
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberStats {
    name: String,
    id: String,
    state: &'static str,
    start_time: String,
    leader_info: LeaderInfo,
    recv_append_request_cnt: u64,
    send_append_request_cnt: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct LeaderInfo {
    leader: String,
    uptime: String,
    start_time: String,
}

/// Serves this member's Raft statistics.
pub(super) fn member_stats(api: &V2Api, request: &Request) -> Response {
    if let Err(response) = allowed(request, "GET") {
        return *response;
    }
    let member = &api.member;
    let id = member.identity.member_id;
    let link = member.raft.link();
    let state = member.state.read();
    let name = state.members.get(id).map(|own| own.name.clone());
    drop(state);
    let since = link.leader_since().unwrap_or(api.began);
    let (sent, received) = link.appends();
    let leader = match link.leader() {
        0 => String::new(),
        leader => format!("{leader:x}"),
    };
    json_response(&MemberStats {
        name: name.unwrap_or_default(),
        id: format!("{id:x}"),
        state: match link.is_leader() {
            true => "StateLeader",
            false => "StateFollower",
        },
        start_time: timestamp(api.began),
        leader_info: LeaderInfo {
            leader,
            uptime: duration::format(i64::try_from(since.elapsed().as_nanos()).unwrap_or(i64::MAX)),
            start_time: timestamp(since),
        },
        recv_append_request_cnt: received,
        send_append_request_cnt: sent,
    })
}

#[derive(Serialize)]
struct LeaderStats {
    leader: String,
    followers: BTreeMap<String, Follower>,
}

#[derive(Serialize)]
struct Follower {
    latency: Latency,
    counts: Counts,
}

#[derive(Serialize)]
struct Counts {
    fail: u64,
    success: u64,
}

/// Serves `/v2/stats/leader`: follower latencies, if this member is the leader.
pub(super) fn leader_stats(api: &V2Api, request: &Request) -> Response {
    if let Err(response) = allowed(request, "GET") {
        return *response;
    }
    let member = &api.member;
    let own = member.identity.member_id;
    if !member.raft.link().is_leader() {
        return ApiError::new(StatusCode::FORBIDDEN, "not current leader").into_response();
    }
    let state = member.state.read();
    let others = state.members.iter().filter(|other| other.id != own);
    let followers = others.filter_map(|other| {
        let (latency, fail) = member.others.exchanged(other.id)?;
        let success = latency.count;
        let counts = Counts { fail, success };
        Some((format!("{:x}", other.id), Follower { latency, counts }))
    });
    json_response(&LeaderStats {
        leader: format!("{own:x}"),
        followers: followers.collect(),
    })
}

/// As Go's `json.Marshal`, without a line end.
fn json_response(value: &impl Serialize) -> Response {
    typed(StatusCode::OK, JSON, json::text(value))
}

/// Formats an instant as wall-clock time.
fn timestamp(at: Instant) -> String {
    let ago = i64::try_from(at.elapsed().as_nanos()).unwrap_or(i64::MAX);
    json::timestamp(clock::unix_nanos().saturating_sub(ago))
}
