//! Authentication and authorization errors.

/// Each has its own text and code in etcd; see `rpc/status.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Enabling authentication requires the root user.
    #[error("root user does not exist")]
    RootUserNotFound,
    /// Enabling authentication requires that the root user has the root role.
    #[error("root user does not have root role")]
    RootRoleNotGranted,
    /// A user of that name exists.
    #[error("user name already exists")]
    UserExists,
    /// The user name is empty.
    #[error("user name is empty")]
    UserEmpty,
    /// There is no such user.
    #[error("user name not found")]
    UserNotFound,
    /// A role of that name exists.
    #[error("role name already exists")]
    RoleExists,
    /// There is no such role.
    #[error("role name not found")]
    RoleNotFound,
    /// The role name is empty.
    #[error("role name is empty")]
    RoleEmpty,
    /// Wrong name or password.
    #[error("authentication failed, invalid user ID or password")]
    Failed,
    /// A password was given for a user without one, or a hashed password is malformed.
    #[error("authentication failed, password was given for no password user")]
    NoPasswordUser,
    /// A grant request has no permission.
    #[error("permission not given")]
    PermissionNotGiven,
    /// The user lacks the permission.
    #[error("permission denied")]
    PermissionDenied,
    /// The user does not have the role.
    #[error("role is not granted to the user")]
    RoleNotGranted,
    /// The role does not have the permission.
    #[error("permission is not granted to the role")]
    PermissionNotGranted,
    /// Authentication is not enabled.
    #[error("authentication is not enabled")]
    NotEnabled,
    /// The token is invalid or has expired.
    #[error("invalid auth token")]
    InvalidToken,
    /// The change would leave no administrator, or has an invalid key range.
    #[error("invalid auth management")]
    InvalidManagement,
    /// The auth revision has changed since the caller was authenticated.
    #[error("revision of auth store is old")]
    OldRevision,
    /// Only the public key is configured, so tokens cannot be signed.
    #[error("token signing attempted with verify-only key")]
    VerifyOnly,
    /// A token cannot be signed.
    #[error("failed to sign token")]
    Signing,
    /// bcrypt takes no more than 72 bytes.
    #[error("bcrypt: password length exceeds 72 bytes")]
    PasswordTooLong,
}

/// Why `--auth-token` is rejected.
#[derive(Debug, thiserror::Error)]
pub enum OptionsError {
    /// As in etcd, the details are only logged.
    #[error("auth: invalid auth options")]
    Invalid,
    /// The signing method has no key.
    #[error("auth: missing key data")]
    MissingKey,
    /// The file of `pub-key` holds no key for the method.
    #[error("auth: public key: {0}")]
    PublicKey(jsonwebtoken::errors::Error),
    /// The file of `priv-key` holds no key for the method.
    #[error("auth: private key: {0}")]
    PrivateKey(anyhow::Error),
    /// The two keys are no pair.
    #[error("auth: public and private keys don't match")]
    Mismatch,
}
