//! Auth token provider: issues simple tokens or JWTs and resolves a token to its user.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::{Caller, Error, Scheme};

/// Letters before the dot of a simple token.
const LETTERS: usize = 16;
/// The alphabet of those letters.
const ALPHABET: &[u8; 52] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
/// The token count at which expired ones are first swept; afterwards, twice the count that the last sweep left.
const SWEEP_AT: usize = 1_000;

/// A command's effect on tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Authentication was enabled or disabled.
    Enabled(bool),
    /// A user has authenticated.
    Assigned {
        /// The user who owns the token.
        user: String,
        /// The simple token.
        token: String,
    },
    /// A user was deleted or changed its password, which invalidates its simple tokens.
    Ended(String),
}

/// A member's token provider, for simple tokens or JWTs.
#[derive(Debug)]
pub struct Tokens {
    scheme: Scheme,
    /// How long an unused simple token lives.
    ttl: Duration,
    is_enabled: AtomicBool,
    held: Mutex<SimpleTokens>,
}

#[derive(Debug)]
struct SimpleTokens {
    by_token: HashMap<String, Owner>,
    sweep_at: usize,
}

#[derive(Debug)]
struct Owner {
    user: String,
    ends: Instant,
}

impl Tokens {
    /// Creates a provider without tokens; `ttl` is `--auth-token-ttl`.
    pub fn new(scheme: Scheme, ttl: Duration, is_enabled: bool) -> Self {
        Self {
            scheme,
            ttl,
            is_enabled: AtomicBool::new(is_enabled),
            held: Mutex::new(SimpleTokens {
                by_token: HashMap::new(),
                sweep_at: SWEEP_AT,
            }),
        }
    }

    /// Returns whether authentication is enabled.
    pub fn is_enabled(&self) -> bool {
        self.is_enabled.load(Ordering::Acquire)
    }

    /// The token type.
    pub fn scheme(&self) -> &Scheme {
        &self.scheme
    }

    /// Applies a command's effect on tokens.
    pub(crate) fn notice(&self, notice: Notice, now: Instant) {
        match notice {
            Notice::Enabled(is_enabled) => {
                self.held.lock().by_token.clear();
                self.is_enabled.store(is_enabled, Ordering::Release);
            }
            Notice::Assigned { user, token } => {
                let ends = now + self.ttl;
                let mut held = self.held.lock();
                if held.by_token.len() >= held.sweep_at {
                    held.by_token.retain(|_, owner| owner.ends > now);
                    held.sweep_at = SWEEP_AT.max(held.by_token.len() * 2);
                }
                held.by_token.insert(token, Owner { user, ends });
            }
            Notice::Ended(user) => {
                let mut held = self.held.lock();
                held.by_token.retain(|_, owner| owner.user != user);
            }
        }
    }

    /// Resolves a token to its caller at this auth revision. Extends a simple token's lifetime.
    ///
    /// # Errors
    /// The token is invalid or has expired.
    pub fn caller(&self, token: &str, revision: u64, now: Instant) -> Result<Caller, Error> {
        match &self.scheme {
            Scheme::Simple => {
                let mut held = self.held.lock();
                let owner = held.by_token.get_mut(token);
                let owner = owner.filter(|owner| owner.ends > now);
                let owner = owner.ok_or(Error::InvalidToken)?;
                owner.ends = now + self.ttl;
                Ok(Caller {
                    user: owner.user.clone(),
                    revision,
                })
            }
            Scheme::Jwt(jwt) => jwt.verify(token),
            Scheme::None => Err(Error::InvalidToken),
        }
    }
}

/// Returns the Raft index embedded in a simple token. The token is unknown until that entry has been applied.
pub(crate) fn assigned_at(token: &str) -> Option<u64> {
    let (_, index) = token.split_once('.')?;
    index.parse().ok()
}

/// Builds a simple token from its command's random prefix and Raft index.
pub(crate) fn simple(letters: &str, index: u64) -> String {
    format!("{letters}.{index}")
}

/// Generates the random prefix of a simple token.
///
/// # Panics
/// The system's random number generator fails.
pub(crate) fn letters() -> String {
    let mut text = String::with_capacity(LETTERS);
    while text.len() < LETTERS {
        let mut drawn = [0; LETTERS];
        getrandom::fill(&mut drawn)
            .unwrap_or_else(|error| panic!("failed to get random bytes: {error}"));
        // Rejection sampling avoids modulo bias.
        let fair = drawn
            .iter()
            .filter(|number| usize::from(**number) < 4 * ALPHABET.len());
        let drawn = fair.map(|number| char::from(ALPHABET[usize::from(*number) % ALPHABET.len()]));
        text.extend(drawn.take(LETTERS - text.len()));
    }
    text
}
