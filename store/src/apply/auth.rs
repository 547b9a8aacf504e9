//! Applies auth commands: changes to users, roles and permissions.

use super::{Effect, Effects, EntryContext, Error, Reply, State};
use crate::auth::{self, Notice, Tables};
use crate::command::{Assign, Auth, AuthChange};

/// Applies an auth change. The caller must be an administrator, except when requesting a token with a password.
pub(super) fn change(
    state: &mut State,
    context: EntryContext<'_>,
    request: &Auth,
    effects: &mut Effects,
) -> Result<Reply, Error> {
    let revision = state.store.revision();
    let tables = &mut state.auth;
    match request.change.as_ref() {
        Some(AuthChange::Assign(request)) => {
            let token = assign(tables, context.index, request)?;
            let (user, issued) = (request.user.clone(), token.clone());
            effects.push(Effect::Auth(Notice::Assigned { user, token }));
            return Ok(Reply::Token(revision, issued));
        }
        Some(change) => {
            tables.may_administer(context.caller)?;
            if let Some(notice) = execute(tables, change)? {
                effects.push(Effect::Auth(notice));
            }
        }
        // Decoding rejects such a command.
        None => {}
    }
    Ok(Reply::Auth(revision))
}

fn assign(tables: &Tables, index: u64, request: &Assign) -> Result<String, auth::Error> {
    tables.may_have_token(&request.user)?;
    Ok(auth::simple(&request.letters, index))
}

fn execute(tables: &mut Tables, change: &AuthChange) -> Result<Option<Notice>, auth::Error> {
    let mut notice = None;
    match change {
        AuthChange::Enable(_) => {
            let was_enabled = tables.is_enabled();
            tables.enable()?;
            // Tokens stay valid if authentication was already enabled.
            notice = (!was_enabled).then_some(Notice::Enabled(true));
        }
        AuthChange::Disable(_) => {
            notice = tables.disable().then_some(Notice::Enabled(false));
        }
        AuthChange::UserAdd(request) => tables.add_user(request)?,
        AuthChange::UserDelete(request) => {
            tables.delete_user(&request.name)?;
            notice = Some(Notice::Ended(request.name.clone()));
        }
        AuthChange::UserChangePassword(request) => {
            tables.change_password(request)?;
            notice = Some(Notice::Ended(request.name.clone()));
        }
        AuthChange::UserGrantRole(request) => tables.grant_role(&request.user, &request.role)?,
        AuthChange::UserRevokeRole(request) => tables.revoke_role(&request.name, &request.role)?,
        AuthChange::RoleAdd(request) => tables.add_role(&request.name)?,
        AuthChange::RoleDelete(request) => tables.delete_role(&request.role)?,
        AuthChange::RoleGrantPermission(request) => tables.grant_permission(request)?,
        AuthChange::RoleRevokePermission(request) => tables.revoke_permission(request)?,
        AuthChange::Assign(_) => {}
    }
    Ok(notice)
}
