//! Closes the target to clients, and opens it.
//!
//! The seed has authentication enabled and all users without their roles, plus one user for the migration. etcd revokes
//! an expired lease in the name of `root`, so that also keeps every lease with keys alive.

use proto::authpb::User;
use proto::etcdserverpb as pb;
use store::snapshot::Auth;
use tonic::Code;

use super::cluster::{CALL_TIMEOUT, Cluster};
use super::error::{AUTH_DISABLED, AUTH_FAILED, Error, Result, USER_NOT_FOUND, unless};
use super::state::{Seed, State};
use crate::client::method;

const ROOT: &str = "root";
/// The lowest cost, which is enough for a random password.
const BCRYPT_COST: u32 = 4;
/// The most entries with which the target's log is padded, in all and in one step.
const PADDING_MAX: u64 = 5_000_000;
const PADDING_STEP: u64 = 4_096;

/// The migration's user at the target.
pub(super) fn user(state: &State) -> Result<User> {
    Ok(User {
        name: state.user().into(),
        password: bcrypt::hash(&state.password, BCRYPT_COST)?.into(),
        roles: vec![ROOT.to_owned()],
        options: Some(Default::default()),
    })
}

/// Rewrites the tables of a snapshot so that only `own` has rights, and returns what [`open`] needs to undo that.
pub(super) fn close(auth: &mut Auth, own: User) -> Seed {
    let mut seed = Seed {
        auth_enabled: auth.enabled,
        auth_revision: auth.revision,
        ..Seed::default()
    };
    for user in &mut auth.users {
        let name = String::from_utf8_lossy(&user.name).into_owned();
        seed.grants
            .extend(user.roles.drain(..).map(|role| (name.clone(), role)));
    }
    // The grants and the removal of the user then end at the source's revision, so its JWTs stay valid.
    let changes = seed.grants.len() as u64 + 1;
    auth.revision = auth.revision.saturating_sub(changes).max(1);
    auth.enabled = true;
    auth.users.push(own);
    seed
}

/// Gives the users their roles back. It may be repeated.
pub(super) async fn open(target: &mut Cluster, seed: &Seed) -> Result<()> {
    let grant = async |mut target: Cluster, (user, role)| {
        let request = pb::AuthUserGrantRoleRequest { user, role };
        target.call(&method::USER_GRANT_ROLE, request).await
    };
    // The role of `root` comes last, because it lets leases expire.
    let (last, first): (Vec<_>, Vec<_>) = seed
        .grants
        .iter()
        .cloned()
        .partition(|(user, _)| user == ROOT);
    target.each(first, &grant).await?;
    target.each(last, &grant).await?;
    if !seed.auth_enabled {
        target
            .call(&method::AUTH_DISABLE, pb::AuthDisableRequest {})
            .await?;
    }
    Ok(())
}

/// Removes the migration's own user, unless it is gone.
pub(super) async fn remove_user(target: &mut Cluster, name: String) -> Result<()> {
    let removed = target
        .call(&method::USER_DELETE, pb::AuthUserDeleteRequest { name })
        .await;
    unless(AUTH_FAILED, unless(USER_NOT_FOUND, removed)).map(drop)
}

/// Fails if the source's tables have changed. That cannot be replayed, since no call returns a password's hash.
pub(super) async fn check_unchanged(source: &mut Cluster, seed: &Seed) -> Result<()> {
    let (is_enabled, revision) = match source
        .call(&method::AUTH_STATUS, pb::AuthStatusRequest {})
        .await
    {
        Ok(status) => (status.enabled, status.auth_revision),
        Err(error)
            if error
                .status()
                .is_some_and(|why| why.code() == Code::Unimplemented) =>
        {
            status_of_3_4(source).await?
        }
        Err(error) => return Err(error),
    };
    if is_enabled != seed.auth_enabled || revision.max(1) != seed.auth_revision.max(1) {
        return Err(Error::AuthChanged);
    }
    Ok(())
}

/// etcd 3.4 lacks AuthStatus. A login without a name shows whether authentication is enabled, and a metric has the revision.
async fn status_of_3_4(source: &mut Cluster) -> Result<(bool, u64)> {
    let login = source
        .call(&method::AUTHENTICATE, pb::AuthenticateRequest::default())
        .await;
    let is_enabled = unless(AUTH_DISABLED, unless(AUTH_FAILED, login))?.is_some();
    source.header().await?;
    let metrics = tokio::time::timeout(CALL_TIMEOUT, source.client.metrics()).await;
    let metrics = metrics
        .unwrap_or_else(|why| Err(why.into()))
        .map_err(|why| Error::AuthRevision(why.to_string()))?;
    let value = metrics
        .lines()
        .find_map(|line| line.strip_prefix("etcd_debugging_auth_revision "));
    match value.and_then(|value| value.parse::<f64>().ok()) {
        Some(revision) => Ok((is_enabled, revision as u64)),
        None => Err(Error::AuthRevision("the metric is missing".to_owned())),
    }
}

/// Takes a step that brings the Raft index of an etcd target up to the source's, and returns the distance that is left.
///
/// A simple token names the index that issued it, and etcd waits for that index before it rejects the token. A client
/// with a token of the source would time out for ever, and never log in again.
pub(super) async fn pad_log(
    source: &mut Cluster,
    target: &mut Cluster,
    state: &State,
) -> Result<u64> {
    let has_jwt = |side: &Cluster| {
        side.client
            .token()
            .is_some_and(|token| token.split('.').count() == 3)
    };
    if !state.seed.auth_enabled || state.suspends_leases || has_jwt(source) || has_jwt(target) {
        return Ok(0);
    }
    let wanted = source.status().await?.raft_index;
    let distance = wanted.saturating_sub(target.status().await?.raft_index);
    if distance > PADDING_MAX {
        return Err(Error::Tokens(distance));
    }
    let step = distance.min(PADDING_STEP);
    target
        .each(0..step, async |mut target, _| target.append_nothing().await)
        .await?;
    Ok(distance - step)
}
