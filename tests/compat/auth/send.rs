//! Sends a call and formats its response as text.

use std::fmt::Debug;

use proto::etcdserverpb as pb;
use proto::etcdserverpb::auth_client::AuthClient;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::v3electionpb::election_client::ElectionClient;
use proto::v3lockpb::lock_client::LockClient;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

use super::call::Call;

/// Server-generated fields, which are not compared.
const GENERATED_FIELDS: [&str; 4] = ["cluster_id: ", "member_id: ", "raft_term: ", "ttl: "];

/// Returns the response, and the token if one was issued.
pub(crate) async fn send(
    channel: &Channel,
    token: Option<&str>,
    call: &Call,
) -> (String, Option<String>) {
    let auth = &mut AuthClient::new(channel.clone());
    let kv = &mut KvClient::new(channel.clone());
    let lease = &mut LeaseClient::new(channel.clone());
    let cluster = &mut ClusterClient::new(channel.clone());
    let maintenance = &mut MaintenanceClient::new(channel.clone());
    let mut given = None;
    /// Sends a request with the token.
    macro_rules! rpc {
        ($client:ident.$method:ident($request:expr)) => {
            $client.$method(with(token, $request)).await
        };
    }
    let response = match call.clone() {
        Call::Enable => text(rpc!(auth.auth_enable(pb::AuthEnableRequest {}))),
        Call::Disable => text(rpc!(auth.auth_disable(pb::AuthDisableRequest {}))),
        Call::AuthStatus => text(rpc!(auth.auth_status(pb::AuthStatusRequest {}))),
        Call::Authenticate(request) => {
            let result = rpc!(auth.authenticate(request));
            text(result.map(|response| {
                let (metadata, mut response, extensions) = response.into_parts();
                given = Some(std::mem::take(&mut response.token));
                Response::from_parts(metadata, response, extensions)
            }))
        }
        Call::UserAdd(request) => text(rpc!(auth.user_add(request))),
        Call::UserDelete(request) => text(rpc!(auth.user_delete(request))),
        Call::UserChangePassword(request) => text(rpc!(auth.user_change_password(request))),
        Call::UserGrantRole(request) => text(rpc!(auth.user_grant_role(request))),
        Call::UserRevokeRole(request) => text(rpc!(auth.user_revoke_role(request))),
        Call::UserGet(request) => text(rpc!(auth.user_get(request))),
        Call::UserList => text(rpc!(auth.user_list(pb::AuthUserListRequest {}))),
        Call::RoleAdd(request) => text(rpc!(auth.role_add(request))),
        Call::RoleDelete(request) => text(rpc!(auth.role_delete(request))),
        Call::RoleGrantPermission(request) => text(rpc!(auth.role_grant_permission(request))),
        Call::RoleRevokePermission(request) => text(rpc!(auth.role_revoke_permission(request))),
        Call::RoleGet(request) => text(rpc!(auth.role_get(request))),
        Call::RoleList => text(rpc!(auth.role_list(pb::AuthRoleListRequest {}))),
        Call::Put(request) => text(rpc!(kv.put(request))),
        Call::Range(request) => text(rpc!(kv.range(request))),
        Call::RangeStream(request) => first(rpc!(kv.range_stream(request))).await,
        Call::DeleteRange(request) => text(rpc!(kv.delete_range(request))),
        Call::Txn(request) => text(rpc!(kv.txn(request))),
        Call::Compact(request) => text(rpc!(kv.compact(request))),
        Call::Watch(request) => {
            let watch = &mut WatchClient::new(channel.clone());
            let request = pb::WatchRequest {
                request_union: Some(RequestUnion::CreateRequest(request)),
            };
            first(rpc!(watch.watch(tokio_stream::once(request)))).await
        }
        Call::LeaseGrant(request) => text(rpc!(lease.lease_grant(request))),
        Call::LeaseRevoke(request) => text(rpc!(lease.lease_revoke(request))),
        Call::LeaseKeepAlive(request) => {
            first(rpc!(lease.lease_keep_alive(tokio_stream::once(request)))).await
        }
        Call::LeaseTimeToLive(request) => {
            // The order of the keys is unspecified.
            text(rpc!(lease.lease_time_to_live(request)).map(|response| {
                let (metadata, mut response, extensions) = response.into_parts();
                response.keys.sort();
                Response::from_parts(metadata, response, extensions)
            }))
        }
        // Leases are listed by expiry time, which differs between the servers.
        Call::LeaseLeases => text(rpc!(lease.lease_leases(pb::LeaseLeasesRequest {})).map(
            |response| {
                let (metadata, mut response, extensions) = response.into_parts();
                response.leases.sort_by_key(|lease| lease.id);
                Response::from_parts(metadata, response, extensions)
            },
        )),
        Call::MemberList => outcome(rpc!(cluster.member_list(pb::MemberListRequest::default()))),
        Call::MemberPromote => outcome(rpc!(
            cluster.member_promote(pb::MemberPromoteRequest { id: 1 })
        )),
        Call::Status => outcome(rpc!(maintenance.status(pb::StatusRequest {}))),
        Call::HashKv => text(rpc!(maintenance.hash_kv(pb::HashKvRequest::default()))),
        Call::Defragment => outcome(rpc!(maintenance.defragment(pb::DefragmentRequest {}))),
        Call::MoveLeader => outcome(rpc!(
            maintenance.move_leader(pb::MoveLeaderRequest { target_id: 1 })
        )),
        Call::Alarm(request) => text(rpc!(maintenance.alarm(request))),
        Call::Lock(request) => {
            let lock = &mut LockClient::new(channel.clone());
            text(rpc!(lock.lock(request)))
        }
        Call::Unlock(request) => {
            let lock = &mut LockClient::new(channel.clone());
            text(rpc!(lock.unlock(request)))
        }
        Call::Leader(request) => {
            let election = &mut ElectionClient::new(channel.clone());
            text(rpc!(election.leader(request)))
        }
    };
    (response, given)
}

pub(super) fn with<T>(token: Option<&str>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(token) = token {
        request
            .metadata_mut()
            .insert("token", token.parse().unwrap());
    }
    request
}

pub(super) fn text<T: Debug>(result: Result<Response<T>, Status>) -> String {
    match result {
        Ok(response) => format!("Ok {}", masked(&format!("{:?}", response.get_ref()))),
        Err(status) => format!("Err {:?} {}", status.code(), status.message()),
    }
}

/// Only success or failure, for responses that differ between servers.
pub(super) fn outcome<T: Debug>(result: Result<Response<T>, Status>) -> String {
    match result {
        Ok(_) => "Ok".to_owned(),
        Err(status) => text::<T>(Err(status)),
    }
}

async fn first<T: Debug>(result: Result<Response<Streaming<T>>, Status>) -> String {
    let mut stream = match result {
        Ok(response) => response.into_inner(),
        Err(status) => return text::<T>(Err(status)),
    };
    match stream.message().await {
        Ok(Some(message)) => text(Ok(Response::new(message))),
        Ok(None) => "Ok, nothing".to_owned(),
        Err(status) => text::<T>(Err(status)),
    }
}

/// Replaces the values of server-generated fields with a marker.
fn masked(text: &str) -> String {
    GENERATED_FIELDS.iter().fold(text.to_owned(), |text, name| {
        let mut parts = text.split(name);
        let head = parts.next().unwrap_or_default().to_owned();
        parts.fold(head, |head, part| {
            let rest =
                part.trim_start_matches(|digit: char| digit.is_ascii_digit() || digit == '-');
            format!("{head}{name}*{rest}")
        })
    })
}
