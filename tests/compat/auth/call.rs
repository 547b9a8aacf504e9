//! The calls and callers of the auth comparison.

use proto::etcdserverpb as pb;

/// The credentials of a call.
#[derive(Clone, Debug)]
pub(crate) enum Caller {
    Anonymous,
    /// This user's latest token.
    User(String),
    /// A literal token.
    Token(String),
}

#[derive(Clone, Debug)]
pub(crate) enum Call {
    Enable,
    Disable,
    AuthStatus,
    Authenticate(pb::AuthenticateRequest),
    UserAdd(pb::AuthUserAddRequest),
    UserDelete(pb::AuthUserDeleteRequest),
    UserChangePassword(pb::AuthUserChangePasswordRequest),
    UserGrantRole(pb::AuthUserGrantRoleRequest),
    UserRevokeRole(pb::AuthUserRevokeRoleRequest),
    UserGet(pb::AuthUserGetRequest),
    UserList,
    RoleAdd(pb::AuthRoleAddRequest),
    RoleDelete(pb::AuthRoleDeleteRequest),
    RoleGrantPermission(pb::AuthRoleGrantPermissionRequest),
    RoleRevokePermission(pb::AuthRoleRevokePermissionRequest),
    RoleGet(pb::AuthRoleGetRequest),
    RoleList,
    Put(pb::PutRequest),
    Range(pb::RangeRequest),
    RangeStream(pb::RangeRequest),
    DeleteRange(pb::DeleteRangeRequest),
    Txn(pb::TxnRequest),
    Compact(pb::CompactionRequest),
    /// Opens a stream with only this watch and reads the first response.
    Watch(pb::WatchCreateRequest),
    LeaseGrant(pb::LeaseGrantRequest),
    LeaseRevoke(pb::LeaseRevokeRequest),
    /// Opens a stream with only this request and reads the first response.
    LeaseKeepAlive(pb::LeaseKeepAliveRequest),
    LeaseTimeToLive(pb::LeaseTimeToLiveRequest),
    LeaseLeases,
    MemberList,
    MemberPromote,
    Status,
    HashKv,
    Defragment,
    MoveLeader,
    Alarm(pb::AlarmRequest),
    Lock(proto::v3lockpb::LockRequest),
    Unlock(proto::v3lockpb::UnlockRequest),
    Leader(proto::v3electionpb::LeaderRequest),
}

#[test]
fn every_method_is_generated_unless_it_cannot_be_compared() {
    /// These wait, or change the cluster, or their responses differ between servers. tests/replication/methods.rs checks who may
    /// call them.
    const NOT_COMPARED: &str = "Campaign Check Downgrade Hash MemberAdd MemberRemove MemberUpdate Observe Proclaim Resign Snapshot";

    let mut generator = super::generate::Generator::new(1);
    let mut generated = std::collections::BTreeSet::new();
    for _ in 0..10_000 {
        let (_, call) = generator.next();
        generator.learn(&call, "Ok");
        let shown = format!("{call:?}");
        generated.insert(match call {
            Call::Enable | Call::Disable => format!("Auth{shown}"),
            Call::HashKv => "HashKV".to_owned(),
            _ => shown.split('(').next().unwrap().to_owned(),
        });
    }
    let names = proto::CLIENT_METHODS.iter().map(|method| method.name);
    let mut lacking: Vec<&str> = names.filter(|name| !generated.contains(*name)).collect();
    lacking.sort_unstable();
    assert_eq!(lacking.join(" "), NOT_COMPARED);
}
