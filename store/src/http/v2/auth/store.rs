//! The v2 auth store: users and roles, kept as JSON under `/2` in the v2 keyspace.

use axum::http::StatusCode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::super::{ApiError, Failure, V2Api, json};
use super::rejected;
use super::tables::{GUEST, ROOT, Role, User};
use crate::auth::Passwords;
use crate::clock;
use crate::v2::{Code, Error, Method, PERMISSIONS, Request, path};

/// Users and roles of a cluster.
pub(super) struct Store<'a>(pub(super) &'a V2Api);

fn of(failure: Failure) -> ApiError {
    match failure {
        Failure::Rejected(error) => {
            let status = StatusCode::from_u16(error.code.status());
            ApiError {
                status: status.unwrap_or(StatusCode::BAD_REQUEST),
                text: error.to_string(),
            }
        }
        Failure::Cluster(why) => ApiError::internal(&why),
    }
}

fn is(failure: &Failure, code: Code) -> bool {
    matches!(failure, Failure::Rejected(error) if error.code == code)
}

fn key_path(rest: &str) -> String {
    path::clean(&format!("{PERMISSIONS}/{rest}"))
}

impl Store<'_> {
    /// Whether authentication is enabled.
    pub(super) async fn is_enabled(&self) -> bool {
        self.read("enabled", false).await.unwrap_or(false)
    }

    /// Reads a user, linearizably if `quorum`.
    pub(super) async fn user(&self, name: &str, quorum: bool) -> Result<User, ApiError> {
        let found = self.read::<User>(&format!("users/{name}"), quorum).await;
        Ok(found.map_err(missing("User", name))?.with_root())
    }

    /// Reads a role, linearizably if `quorum`.
    pub(super) async fn role(&self, name: &str, quorum: bool) -> Result<Role, ApiError> {
        if name == ROOT {
            return Ok(Role::of_everything(ROOT));
        }
        let found = self.read(&format!("roles/{name}"), quorum).await;
        found.map_err(missing("Role", name))
    }

    /// The names of all users.
    pub(super) async fn users(&self) -> Result<Vec<String>, ApiError> {
        self.names("users").await
    }

    /// The names of all roles.
    pub(super) async fn roles(&self) -> Result<Vec<String>, ApiError> {
        let mut names = self.names("roles").await?;
        names.push(ROOT.to_owned());
        names.sort_unstable();
        Ok(names)
    }

    /// Creates a user.
    pub(super) async fn create_user(&self, user: User) -> Result<User, ApiError> {
        let mut user = user.with_root();
        if user.password.is_empty() {
            let text = format!("Cannot create user {} with an empty password", user.user);
            return Err(rejected(StatusCode::BAD_REQUEST, text));
        }
        user.password = self.hash(user.password).await?;
        let made = self
            .write(&format!("users/{}", user.user), &user, false)
            .await;
        let text = format!("User {} already exists.", user.user);
        made.map_err(map_code(Code::NodeExist, StatusCode::CONFLICT, text))?;
        Ok(user)
    }

    /// Creates or updates a user. The flag is true if it was created.
    pub(super) async fn create_or_update_user(&self, user: User) -> Result<(User, bool), ApiError> {
        match self.user(&user.user, true).await {
            Ok(_) => Ok((self.update_user(user).await?, false)),
            Err(_) => Ok((self.create_user(user).await?, true)),
        }
    }

    /// Changes a user.
    pub(super) async fn update_user(&self, change: User) -> Result<User, ApiError> {
        let old = self.user(&change.user, true).await?;
        let hashed = match change.password.is_empty() {
            true => None,
            false => Some(self.hash(change.password.clone()).await?),
        };
        let new = old.merged(&change, hashed)?;
        if new == old {
            let text = "User not updated. Use grant/revoke/password to update the user.";
            return Err(rejected(StatusCode::BAD_REQUEST, text));
        }
        let key_path = format!("users/{}", change.user);
        self.write(&key_path, &new, true).await.map_err(of)?;
        Ok(new)
    }

    /// Removes a user.
    pub(super) async fn delete_user(&self, name: &str) -> Result<(), ApiError> {
        if name == ROOT && self.is_enabled().await {
            let text = "Cannot delete root user while auth is enabled.";
            return Err(rejected(StatusCode::FORBIDDEN, text));
        }
        let gone = self.remove(&format!("users/{name}")).await;
        gone.map_err(|failure| match is(&failure, Code::KeyNotFound) {
            true => rejected(StatusCode::NOT_FOUND, format!("User {name} does not exist")),
            false => of(failure),
        })
    }

    /// Creates a role.
    pub(super) async fn create_role(&self, role: &Role) -> Result<(), ApiError> {
        not_root(&role.role)?;
        let made = self
            .write(&format!("roles/{}", role.role), role, false)
            .await;
        let text = format!("Role {} already exists.", role.role);
        made.map_err(map_code(Code::NodeExist, StatusCode::CONFLICT, text))
    }

    /// Changes a role.
    pub(super) async fn update_role(&self, change: &Role) -> Result<Role, ApiError> {
        not_root(&change.role)?;
        let old = self.role(&change.role, true).await?;
        let new = old.merged(change)?;
        if new == old {
            let text = "Role not updated. Use grant/revoke to update the role.";
            return Err(rejected(StatusCode::BAD_REQUEST, text));
        }
        let key_path = format!("roles/{}", change.role);
        self.write(&key_path, &new, true).await.map_err(of)?;
        Ok(new)
    }

    /// Removes a role.
    pub(super) async fn delete_role(&self, name: &str) -> Result<(), ApiError> {
        not_root(name)?;
        let gone = self.remove(&format!("roles/{name}")).await;
        let text = format!("Role {name} doesn't exist.");
        gone.map_err(map_code(Code::KeyNotFound, StatusCode::NOT_FOUND, text))
    }

    /// Enables authentication.
    pub(super) async fn enable(&self) -> Result<(), ApiError> {
        let conflict = |text| Err(rejected(StatusCode::CONFLICT, text));
        if self.is_enabled().await {
            return conflict("already enabled");
        }
        if self.user(ROOT, true).await.is_err() {
            return conflict("No root user available, please create one");
        }
        if self.role(GUEST, true).await.is_err() {
            self.create_role(&Role::of_everything(GUEST)).await?;
        }
        self.write("enabled", &true, true).await.map_err(of)?;
        tracing::info!("enabled v2 API auth");
        Ok(())
    }

    /// Disables authentication.
    pub(super) async fn disable(&self) -> Result<(), ApiError> {
        if !self.is_enabled().await {
            return Err(rejected(StatusCode::CONFLICT, "already disabled"));
        }
        self.write("enabled", &false, true).await.map_err(of)?;
        tracing::info!("disabled v2 API auth");
        Ok(())
    }

    /// Verifies a user's password.
    pub(super) async fn is_valid(&self, user: &User, password: String) -> bool {
        let hashed = user.password.clone().into_bytes();
        let member = &self.0.member;
        if member.passwords.is_remembered(&password, &hashed) {
            return true;
        }
        let check = move |passwords: &Passwords| passwords.check(&password, &hashed);
        member.run_bcrypt(check).await.unwrap_or(false)
    }

    async fn hash(&self, password: String) -> Result<String, ApiError> {
        let hash = move |passwords: &Passwords| passwords.bcrypt(&password);
        let hashed = self.0.member.run_bcrypt(hash).await;
        let hashed = hashed.map_err(|status| ApiError::internal(&status.message()))?;
        hashed.map_err(|error| ApiError::internal(&error))
    }

    async fn names(&self, of_what: &str) -> Result<Vec<String>, ApiError> {
        let found = match self.0.get(&key_path(of_what), false, false).await {
            Ok((event, _)) => event.node.nodes,
            Err(failure) if is(&failure, Code::KeyNotFound) => Vec::new(),
            Err(failure) => return Err(of(failure)),
        };
        let names = found.iter().filter_map(|node| node.key.rsplit('/').next());
        Ok(names.map(ToOwned::to_owned).collect())
    }

    async fn read<T: DeserializeOwned>(&self, what: &str, quorum: bool) -> Result<T, Failure> {
        let key_path = key_path(what);
        let (event, _) = self.0.get(&key_path, false, quorum).await?;
        // A name that resolves to the directory itself is not found; etcd's handler panics on it.
        let none = || Error::new(Code::KeyNotFound, key_path.as_str(), event.at);
        let text = event.node.value.ok_or_else(none)?;
        let read = serde_json::from_str(&text);
        read.map_err(|error| Failure::Cluster(error.to_string()))
    }

    async fn write(
        &self,
        what: &str,
        value: &impl Serialize,
        prev_exist: bool,
    ) -> Result<(), Failure> {
        self.ensure_directories().await?;
        let request = Request {
            value: json::text(value),
            prev_exist: Some(prev_exist),
            ..Request::new(Method::Put, key_path(what), clock::unix_nanos())
        };
        self.0.write(request).await.map(drop)
    }

    async fn remove(&self, what: &str) -> Result<(), Failure> {
        self.ensure_directories().await?;
        let request = Request::new(Method::Delete, key_path(what), clock::unix_nanos());
        self.0.write(request).await.map(drop)
    }

    /// Creates the directories for users and roles, if they are missing.
    async fn ensure_directories(&self) -> Result<(), Failure> {
        for (what, dir) in [
            ("", true),
            ("users", true),
            ("roles", true),
            ("enabled", false),
        ] {
            let key_path = key_path(what);
            if self.0.get(&key_path, false, false).await.is_ok() {
                continue;
            }
            let value = if dir { "" } else { "false" };
            let request = Request {
                value: value.to_owned(),
                dir,
                prev_exist: Some(false),
                ..Request::new(Method::Put, key_path, clock::unix_nanos())
            };
            match self.0.write(request).await {
                Err(failure) if !is(&failure, Code::NodeExist) => return Err(failure),
                _ => {}
            }
        }
        Ok(())
    }
}

fn not_root(role: &str) -> Result<(), ApiError> {
    if role == ROOT {
        let text = format!("Cannot modify role {role}: is root role.");
        return Err(rejected(StatusCode::FORBIDDEN, text));
    }
    Ok(())
}

/// Maps "key not found" to the error for a missing user or role.
fn missing(kind: &str, name: &str) -> impl FnOnce(Failure) -> ApiError {
    let text = format!("{kind} {name} does not exist.");
    map_code(Code::KeyNotFound, StatusCode::NOT_FOUND, text)
}

/// Maps the store error `code` to an HTTP error with this status and message.
fn map_code(code: Code, status: StatusCode, text: String) -> impl FnOnce(Failure) -> ApiError {
    move |failure| match is(&failure, code) {
        true => rejected(status, text),
        false => of(failure),
    }
}
