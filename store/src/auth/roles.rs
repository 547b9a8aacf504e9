//! Role management: add, delete and list roles, grant and revoke permissions.

use bytes::Bytes;
use proto::authpb::permission::Type;
use proto::authpb::{Permission, Role};
use proto::etcdserverpb as pb;

use super::ranges::is_valid;
use super::tables::has_role;
use super::{Caller, Error, ROOT, Tables};

impl Tables {
    /// Adds a role without permissions.
    ///
    /// # Errors
    /// The name is empty or taken.
    pub(crate) fn add_role(&mut self, name: &str) -> Result<(), Error> {
        if name.is_empty() {
            return Err(Error::RoleEmpty);
        }
        if self.roles.contains_key(name) {
            return Err(Error::RoleExists);
        }
        let role = Role {
            name: Bytes::copy_from_slice(name.as_bytes()),
            ..Role::default()
        };
        self.roles.insert(name.to_owned(), role);
        self.changed();
        self.merge_permissions_for_role(name);
        Ok(())
    }

    /// Deletes a role and revokes it from all users.
    ///
    /// # Errors
    /// There is no such role, or it is the root role and authentication is enabled.
    pub(crate) fn delete_role(&mut self, name: &str) -> Result<(), Error> {
        if self.is_enabled && name == ROOT {
            return Err(Error::InvalidManagement);
        }
        self.roles.remove(name).ok_or(Error::RoleNotFound)?;
        self.changed();
        self.remove_role_from_users(name);
        Ok(())
    }

    /// Grants a permission to a role, replacing one on the same range.
    ///
    /// # Errors
    /// There is no such role, or the range is invalid.
    pub(crate) fn grant_permission(
        &mut self,
        request: &pb::AuthRoleGrantPermissionRequest,
    ) -> Result<(), Error> {
        let given = request.perm.as_ref().ok_or(Error::PermissionNotGiven)?;
        if !is_valid(&given.key, &given.range_end) {
            return Err(Error::InvalidManagement);
        }
        let role = self.roles.get_mut(&request.name);
        let permissions = &mut role.ok_or(Error::RoleNotFound)?.key_permission;
        // Permissions are sorted by key. Of those with the same key only the first is compared, as in etcd.
        let at = permissions.partition_point(|own| own.key < given.key);
        match permissions.get_mut(at) {
            Some(own) if own.key == given.key && own.range_end == given.range_end => {
                own.perm_type = given.perm_type;
            }
            _ => {
                let behind = permissions.partition_point(|own| own.key <= given.key);
                permissions.insert(behind, given.clone());
            }
        }
        self.changed();
        self.merge_permissions_for_role(&request.name);
        Ok(())
    }

    /// Revokes a role's permission on a range.
    ///
    /// # Errors
    /// There is no such role, or it has no such range.
    pub(crate) fn revoke_permission(
        &mut self,
        request: &pb::AuthRoleRevokePermissionRequest,
    ) -> Result<(), Error> {
        let role = self.roles.get_mut(&request.role);
        let permissions = &mut role.ok_or(Error::RoleNotFound)?.key_permission;
        let before = permissions.len();
        permissions.retain(|own| own.key != request.key || own.range_end != request.range_end);
        if permissions.len() == before {
            return Err(Error::PermissionNotGranted);
        }
        self.changed();
        self.merge_permissions_for_role(&request.role);
        Ok(())
    }

    /// The names of all roles, in order.
    ///
    /// # Errors
    /// Permission is denied.
    pub(crate) fn list_roles(&self, caller: &Caller) -> Result<Vec<String>, Error> {
        self.may_administer(caller)?;
        Ok(self.roles.keys().cloned().collect())
    }

    /// Returns a role's permissions. Users who have the role may read them.
    ///
    /// # Errors
    /// There is no such role, or permission is denied.
    pub(crate) fn permissions_of(
        &self,
        caller: &Caller,
        name: &str,
    ) -> Result<Vec<Permission>, Error> {
        if let Err(error) = self.may_administer(caller) {
            let own = self.users.get(&caller.user);
            if !own.is_some_and(|user| has_role(user, name)) {
                return Err(error);
            }
        }
        let role = self.roles.get(name).ok_or(Error::RoleNotFound)?;
        if name == ROOT {
            return Ok(vec![Permission {
                perm_type: Type::Readwrite.into(),
                key: Bytes::new(),
                range_end: Bytes::from_static(b"\0"),
            }]);
        }
        Ok(role.key_permission.clone())
    }
}
