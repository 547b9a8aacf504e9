//! Replicated table of leases and their attached keys. No I/O and no clock.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;

/// The maximum TTL in seconds, as in etcd.
pub(crate) const TTL_MAX: i64 = 9_000_000_000;

/// A granted lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// Index of the log entry that granted it; 0 if it was restored from a backup. IDs are reused but this is not, so
    /// it distinguishes leases with the same ID.
    pub granted: u64,
    /// Granted TTL in seconds.
    pub ttl: i64,
    /// The remaining TTL at the last lease checkpoint, in seconds; 0 means the full TTL.
    pub remaining: i64,
    keys: BTreeSet<Bytes>,
}

impl Lease {
    /// Keys attached, in order.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &Bytes> {
        self.keys.iter()
    }

    /// The TTL to assume after a restart or on a new leader.
    pub(crate) fn seconds_left(&self) -> i64 {
        if self.remaining > 0 {
            self.remaining
        } else {
            self.ttl
        }
    }
}

/// Why a lease command has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No lease of that ID.
    #[error("requested lease not found")]
    NotFound,
    /// A lease of that ID exists.
    #[error("lease already exists")]
    Exists,
    /// More than [`TTL_MAX`].
    #[error("too large lease TTL")]
    TtlTooLarge,
}

/// All leases by ID, with their attached keys.
#[derive(Clone, Debug, Default)]
pub struct Table {
    leases: HashMap<i64, Lease>,
    lease_of_key: HashMap<Bytes, i64>,
}

impl Table {
    /// Sets the grant index of a lease from a backup, unless it is already known.
    pub(crate) fn set_grant_index(&mut self, id: i64, granted: u64) {
        if let Some(lease) = self.leases.get_mut(&id)
            && lease.granted == 0
        {
            lease.granted = granted;
        }
    }

    /// Adds a lease of `ttl` seconds, granted by the log entry at index `granted`.
    ///
    /// # Errors
    /// The ID is taken (or 0, which means "no lease"), or the TTL is over [`TTL_MAX`].
    pub fn grant(&mut self, id: i64, granted: u64, ttl: i64) -> Result<(), Error> {
        if id == 0 {
            return Err(Error::NotFound);
        }
        if ttl > TTL_MAX {
            return Err(Error::TtlTooLarge);
        }
        if self.leases.contains_key(&id) {
            return Err(Error::Exists);
        }
        self.leases.insert(
            id,
            Lease {
                granted,
                ttl,
                ..Default::default()
            },
        );
        Ok(())
    }

    /// Removes a lease; its keys, in order, are the caller's to delete.
    ///
    /// # Errors
    /// There is no such lease.
    pub fn revoke(&mut self, id: i64) -> Result<Vec<Bytes>, Error> {
        let lease = self.leases.remove(&id).ok_or(Error::NotFound)?;
        for key in &lease.keys {
            self.lease_of_key.remove(key);
        }
        Ok(lease.keys.into_iter().collect())
    }

    /// Records the remaining TTL of the lease granted at this index; 0 resets it to the full TTL. Ignored if the lease
    /// has been revoked.
    pub fn checkpoint(&mut self, id: i64, granted: u64, remaining: i64) {
        let lease = self.leases.get_mut(&id);
        if let Some(lease) = lease.filter(|lease| lease.granted == granted) {
            lease.remaining = remaining;
        }
    }

    /// Attaches a key to a lease, detaching it from its previous one. Lease 0 only detaches.
    ///
    /// # Panics
    /// If the lease does not exist, which the caller must check.
    pub fn attach(&mut self, key: &Bytes, id: i64) {
        let before = self.lease_of_key.get(key).copied().unwrap_or(0);
        if before == id {
            return;
        }
        if before != 0 {
            self.detach(key);
        }
        if id != 0 {
            let lease = self
                .leases
                .get_mut(&id)
                .expect("a key is attached to a lease that exists");
            // The key alone is copied: a slice of an entry would keep the entry's value alive.
            let key = Bytes::copy_from_slice(key);
            lease.keys.insert(key.clone());
            self.lease_of_key.insert(key, id);
        }
    }

    /// Detaches a key from its lease, if it has one.
    pub fn detach(&mut self, key: &Bytes) {
        if let Some(lease) = self
            .lease_of_key
            .remove(key)
            .and_then(|id| self.leases.get_mut(&id))
        {
            lease.keys.remove(key);
        }
    }

    /// The lease of that ID.
    pub fn get(&self, id: i64) -> Option<&Lease> {
        self.leases.get(&id)
    }

    /// All leases, in no particular order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (i64, &Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, lease))
    }
}
