//! Key layout of the v3 discovery service, and the members registered there in registration order. No I/O.
//!
//! ```text
//! /_etcd/registry/<token>/_config/size            expected cluster size
//! /_etcd/registry/<token>/members/<id in hex>     name=URL[,name=URL]
//! ```

#[cfg(test)]
mod tests;

use proto::mvccpb::KeyValue;

/// The key of a cluster's size.
pub(super) fn size_key(token: &str) -> String {
    format!("/_etcd/registry/{token}/_config/size")
}

/// The key prefix of a cluster's members.
pub(super) fn members_prefix(token: &str) -> String {
    format!("/_etcd/registry/{token}/members")
}

/// The key of one member.
pub(super) fn member_key(token: &str, id: u64) -> String {
    format!("{}/{id:x}", members_prefix(token))
}

/// Parses the size; `None` if it is invalid.
pub(super) fn parse_size(value: &[u8]) -> Option<usize> {
    let size: usize = std::str::from_utf8(value).ok()?.parse().ok()?;
    (size > 0).then_some(size)
}

/// The members registered at the discovery service.
#[derive(Debug, Default)]
pub(super) struct Registry {
    /// Each member's registration revision, key and URLs.
    members: Vec<(i64, String, String)>,
}

impl Registry {
    /// Adds the member that a key registers.
    ///
    /// # Errors
    /// etcd's message for an invalid or duplicate member.
    pub(super) fn add(&mut self, pair: &KeyValue) -> Result<(), &'static str> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        let (key, value) = (text(&pair.key), text(&pair.value));
        if !value.contains('=') {
            return Err("invalid peer info returned from discovery service");
        }
        if self.members.iter().any(|(_, known, _)| *known == key) {
            return Err("found duplicate peer from discovery service");
        }
        self.members.push((pair.create_revision, key, value));
        self.members.sort();
        Ok(())
    }

    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether `size` other members registered before `key`.
    pub(super) fn is_full_for(&self, key: &str, size: usize) -> bool {
        let first = self.members.iter().take(size);
        self.members.len() >= size && !first.into_iter().any(|(_, known, _)| known == key)
    }

    /// Returns the first `size` members in the format of `--initial-cluster`.
    pub(super) fn initial_cluster(&self, size: usize) -> String {
        let first = self.members.iter().take(size);
        let first: Vec<&str> = first.map(|(_, _, value)| value.as_str()).collect();
        first.join(",")
    }
}
