//! User management: add, delete and list users, change passwords, grant and revoke roles.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use proto::authpb::{User, UserAddOptions};
use proto::etcdserverpb as pb;

use super::tables::has_role;
use super::{Caller, Error, ROOT, Tables};

impl Tables {
    /// Adds a user, whose password is already hashed.
    ///
    /// # Errors
    /// The name is empty or taken.
    pub(crate) fn add_user(&mut self, request: &pb::AuthUserAddRequest) -> Result<(), Error> {
        if request.name.is_empty() {
            return Err(Error::UserEmpty);
        }
        if self.users.contains_key(&request.name) {
            return Err(Error::UserExists);
        }
        let options = request.options.unwrap_or_default();
        let password = match options.no_password {
            true => Bytes::new(),
            false => hashed(&request.hashed_password)?,
        };
        let user = User {
            name: request.name.clone().into(),
            password,
            roles: Vec::new(),
            options: Some(options),
        };
        self.users.insert(request.name.clone(), user);
        self.changed_user(&request.name);
        Ok(())
    }

    /// Deletes a user.
    ///
    /// # Errors
    /// There is no such user, or it is root and authentication is enabled.
    pub(crate) fn delete_user(&mut self, name: &str) -> Result<(), Error> {
        if self.is_enabled && name == ROOT {
            return Err(Error::InvalidManagement);
        }
        self.users.remove(name).ok_or(Error::UserNotFound)?;
        self.changed_user(name);
        Ok(())
    }

    /// Sets a user's password, which is already hashed.
    ///
    /// # Errors
    /// There is no such user.
    pub(crate) fn change_password(
        &mut self,
        request: &pb::AuthUserChangePasswordRequest,
    ) -> Result<(), Error> {
        let user = self.users.get_mut(&request.name);
        let user = user.ok_or(Error::UserNotFound)?;
        user.password = match has_no_password(user) {
            true => Bytes::new(),
            false => hashed(&request.hashed_password)?,
        };
        self.changed();
        Ok(())
    }

    /// Grants a role to a user. Idempotent.
    ///
    /// # Errors
    /// There is no such user or role.
    pub(crate) fn grant_role(&mut self, name: &str, role: &str) -> Result<(), Error> {
        let user = self.users.get_mut(name).ok_or(Error::UserNotFound)?;
        if role != ROOT && !self.roles.contains_key(role) {
            return Err(Error::RoleNotFound);
        }
        if has_role(user, role) {
            return Ok(());
        }
        user.roles.push(role.to_owned());
        user.roles.sort_unstable();
        self.changed_user(name);
        Ok(())
    }

    /// Revokes a role from a user.
    ///
    /// # Errors
    /// There is no such user, it lacks the role, or root would lose the root role while authentication is enabled.
    pub(crate) fn revoke_role(&mut self, name: &str, role: &str) -> Result<(), Error> {
        if self.is_enabled && name == ROOT && role == ROOT {
            return Err(Error::InvalidManagement);
        }
        let user = self.users.get_mut(name).ok_or(Error::UserNotFound)?;
        if !has_role(user, role) {
            return Err(Error::RoleNotGranted);
        }
        user.roles.retain(|own| own != role);
        self.changed_user(name);
        Ok(())
    }

    /// The names of all users, in order.
    ///
    /// # Errors
    /// Permission is denied.
    pub(crate) fn list_users(&self, caller: &Caller) -> Result<Vec<String>, Error> {
        self.may_administer(caller)?;
        Ok(self.users.keys().cloned().collect())
    }

    /// Returns a user's roles. Users may always read their own.
    ///
    /// # Errors
    /// There is no such user, or permission is denied.
    pub(crate) fn roles_of(&self, caller: &Caller, name: &str) -> Result<Vec<String>, Error> {
        if let Err(error) = self.may_administer(caller)
            && caller.user != name
        {
            return Err(error);
        }
        let user = self.users.get(name).ok_or(Error::UserNotFound)?;
        Ok(user.roles.clone())
    }

    /// Returns a user's password hash and the auth revision at which it is valid.
    ///
    /// # Errors
    /// Authentication is disabled, there is no such user, or it has no password.
    pub(crate) fn password_of(&self, name: &str) -> Result<(Bytes, u64), Error> {
        if !self.is_enabled {
            return Err(Error::NotEnabled);
        }
        let user = self.users.get(name).ok_or(Error::Failed)?;
        match has_no_password(user) {
            true => Err(Error::NoPasswordUser),
            false => Ok((user.password.clone(), self.revision())),
        }
    }

    /// Checks that a user whose password was verified may be issued a token.
    ///
    /// # Errors
    /// As [`Tables::password_of`], but without a distinct error for a user that has no password.
    pub(crate) fn may_have_token(&self, name: &str) -> Result<(), Error> {
        match self.password_of(name) {
            Ok(_) => Ok(()),
            Err(Error::NoPasswordUser) => Err(Error::Failed),
            Err(error) => Err(error),
        }
    }

    /// Removes a deleted role from all users.
    pub(super) fn remove_role_from_users(&mut self, role: &str) {
        let mut holders = Vec::new();
        for (name, user) in &mut self.users {
            if has_role(user, role) {
                user.roles.retain(|own| own != role);
                holders.push(name.clone());
            }
        }
        self.merge_permissions(holders);
    }

    fn changed_user(&mut self, name: &str) {
        self.changed();
        self.merge_permissions([name.to_owned()]);
    }
}

fn has_no_password(user: &User) -> bool {
    user.options
        .as_ref()
        .is_some_and(|options: &UserAddOptions| options.no_password)
}

/// Decodes a bcrypt hash from its replicated form.
fn hashed(text: &str) -> Result<Bytes, Error> {
    let decoded = STANDARD.decode(text).map_err(|_| Error::NoPasswordUser)?;
    Ok(decoded.into())
}
