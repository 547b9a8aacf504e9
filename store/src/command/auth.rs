//! Encoding of replicated auth commands: changes to users, roles and tokens.

use prost::{Message, Oneof};
use proto::etcdserverpb as pb;

use super::DecodeError;

/// A replicated auth command.
#[derive(Clone, PartialEq, Message)]
pub struct Auth {
    /// The change; always set.
    #[prost(oneof = "AuthChange", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12")]
    pub change: Option<AuthChange>,
}

/// Client auth requests as received, except that passwords have been hashed, and verified in the case of
/// authentication.
#[derive(Clone, PartialEq, Oneof)]
pub enum AuthChange {
    /// Enables authentication.
    #[prost(message, tag = "1")]
    Enable(pb::AuthEnableRequest),
    /// Disables authentication.
    #[prost(message, tag = "2")]
    Disable(pb::AuthDisableRequest),
    /// Issues a simple token to a user.
    #[prost(message, tag = "3")]
    Assign(Assign),
    /// Adds a user.
    #[prost(message, tag = "4")]
    UserAdd(pb::AuthUserAddRequest),
    /// Deletes a user.
    #[prost(message, tag = "5")]
    UserDelete(pb::AuthUserDeleteRequest),
    /// Changes a user's password.
    #[prost(message, tag = "6")]
    UserChangePassword(pb::AuthUserChangePasswordRequest),
    /// Grants a role to a user.
    #[prost(message, tag = "7")]
    UserGrantRole(pb::AuthUserGrantRoleRequest),
    /// Revokes a role from a user.
    #[prost(message, tag = "8")]
    UserRevokeRole(pb::AuthUserRevokeRoleRequest),
    /// Adds a role.
    #[prost(message, tag = "9")]
    RoleAdd(pb::AuthRoleAddRequest),
    /// Deletes a role.
    #[prost(message, tag = "10")]
    RoleDelete(pb::AuthRoleDeleteRequest),
    /// Grants a permission to a role.
    #[prost(message, tag = "11")]
    RoleGrantPermission(pb::AuthRoleGrantPermissionRequest),
    /// Revokes a permission from a role.
    #[prost(message, tag = "12")]
    RoleRevokePermission(pb::AuthRoleRevokePermissionRequest),
}

/// Issues a simple token to a user.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Assign {
    /// The user who owns the token.
    #[prost(string, tag = "1")]
    pub(crate) user: String,
    /// The token's random prefix, to which the command's index is appended.
    #[prost(string, tag = "2")]
    pub(crate) letters: String,
}

impl From<AuthChange> for Auth {
    fn from(change: AuthChange) -> Self {
        Self {
            change: Some(change),
        }
    }
}

impl Auth {
    /// Rejects unknown variants, which protobuf would silently skip.
    pub(super) fn check(&self) -> Result<(), DecodeError> {
        match self.change {
            Some(_) => Ok(()),
            None => Err(DecodeError::Auth),
        }
    }
}
