//! Password hashing and verification with bcrypt. It is slow by design, so successful checks are cached.

use std::collections::HashSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bcrypt::Version;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use super::Error;

/// bcrypt's maximum password length.
const PASSWORD_BYTES_MAX: usize = 72;
/// The capacity of the verification cache, which is cleared when full.
const REMEMBERED_MAX: usize = 4_096;
/// bcrypt's valid costs, and etcd's fallback for an invalid one.
const COSTS: std::ops::RangeInclusive<u32> = 4..=31;
const COST_DEFAULT: u32 = 10;

/// Hashes and verifies passwords. Both block for a long time, so do not call them on an async worker thread.
pub struct Passwords {
    cost: u32,
    /// Keys the cached digests, so that they are useless outside this process.
    secret: [u8; 32],
    /// Digests of verified pairs of password and bcrypt hash.
    remembered: Mutex<HashSet<[u8; 32]>>,
}

impl Passwords {
    /// `cost` is `--bcrypt-cost`.
    ///
    /// # Errors
    /// The system's random number generator fails.
    pub fn new(cost: u32) -> Result<Self, getrandom::Error> {
        let mut secret = [0; 32];
        getrandom::fill(&mut secret)?;
        let known = COSTS.contains(&cost).then_some(cost);
        if known.is_none() {
            tracing::warn!(
                "min-cost" = COSTS.start(),
                "max-cost" = COSTS.end(),
                "default-cost" = COST_DEFAULT,
                "given-cost" = cost,
                "use default bcrypt cost instead of the invalid given cost"
            );
        }
        Ok(Self {
            cost: known.unwrap_or(COST_DEFAULT),
            secret,
            remembered: Mutex::default(),
        })
    }

    /// Returns a password's bcrypt hash, encoded for replication.
    ///
    /// # Errors
    /// The password is too long.
    pub fn hash(&self, password: &str) -> Result<String, Error> {
        Ok(STANDARD.encode(self.bcrypt(password)?))
    }

    /// Returns a password's bcrypt hash.
    ///
    /// # Errors
    /// The password is too long.
    pub(crate) fn bcrypt(&self, password: &str) -> Result<String, Error> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(Error::PasswordTooLong);
        }
        let hashed = bcrypt::hash_with_result(password, self.cost).map_err(|_| Error::Failed)?;
        Ok(hashed.format_for_version(Version::TwoA))
    }

    /// Whether this pair is in the verification cache.
    pub(crate) fn is_remembered(&self, password: &str, hashed: &[u8]) -> bool {
        let digest = self.digest(password, hashed);
        self.remembered.lock().contains(&digest)
    }

    /// Verifies a password against its bcrypt hash.
    pub fn check(&self, password: &str, hashed: &[u8]) -> bool {
        let is_valid = std::str::from_utf8(hashed)
            .is_ok_and(|hashed| bcrypt::verify(password, hashed).unwrap_or(false));
        if is_valid {
            let mut remembered = self.remembered.lock();
            if remembered.len() >= REMEMBERED_MAX {
                remembered.clear();
            }
            remembered.insert(self.digest(password, hashed));
        }
        is_valid
    }

    fn digest(&self, password: &str, hashed: &[u8]) -> [u8; 32] {
        let mut digest = Sha256::new();
        digest.update(self.secret);
        digest.update(hashed.len().to_le_bytes());
        digest.update(hashed);
        digest.update(password);
        digest.finalize().into()
    }
}

impl std::fmt::Debug for Passwords {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Passwords").finish_non_exhaustive()
    }
}
