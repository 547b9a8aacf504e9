//! The users and password hashes of htpasswd files.

mod md5_crypt;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sha_crypt::{PasswordVerifier as _, ShaCrypt};
use sha1::{Digest as _, Sha1};
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

/// With these, a hash takes about a second. It cannot be interrupted.
const MAX_BCRYPT_COST: u32 = 14;
const MAX_SHA_ROUNDS: u32 = 1_000_000;
/// As in htpasswd. The time of most hashes grows with it.
const MAX_PASSWORD_BYTES: usize = 255;
const MAX_HASH_BYTES: usize = 300;
const SHA1_BYTES: usize = 20;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Users {
    hashes: BTreeMap<String, String>,
    /// The number of users whose hash is unsupported.
    pub(crate) skipped: usize,
    /// A digest of each user's last right password, so that only their first request waits for the slow hash.
    #[serde(skip)]
    accepted: Mutex<HashMap<String, [u8; 32]>>,
    /// One Secret's hashes take one thread, and leave the others to other Secrets.
    #[serde(skip)]
    turn: Arc<tokio::sync::Mutex<()>>,
}

enum Hash<'a> {
    Bcrypt,
    ShaCrypt,
    /// The prefix, and the salt.
    Md5Crypt(&'a str, &'a str),
    /// The digest, followed by the salt.
    Sha1(Vec<u8>),
    Plain(&'a str),
}

impl PartialEq for Users {
    fn eq(&self, other: &Self) -> bool {
        (&self.hashes, self.skipped) == (&other.hashes, other.skipped)
    }
}

impl Users {
    /// From names and hashes. `None` if no hash is supported.
    pub(crate) fn new<'a>(entries: impl Iterator<Item = (&'a str, &'a str)>) -> Option<Arc<Self>> {
        let mut users = Self::default();
        for (name, hash) in entries.map(|it| (it.0, it.1.trim())) {
            match Hash::parse(hash) {
                Some(_) => {
                    _ = users
                        .hashes
                        .entry(name.to_owned())
                        .or_insert_with(|| hash.to_owned())
                }
                None => users.skipped += 1,
            }
        }
        (!users.hashes.is_empty()).then(|| Arc::new(users))
    }

    /// From lines of the form `name:hash` or `name:hash:comment`.
    pub(crate) fn of_file(text: &str) -> Option<Arc<Self>> {
        let lines = text.lines().filter(|it| !it.starts_with('#'));
        Self::new(
            lines
                .map(|it| it.split(':'))
                .filter_map(|mut it| it.next().zip(it.next())),
        )
    }

    /// Checks a password on another thread, for which it takes one of `threads`.
    pub(crate) async fn accepts(
        &self,
        name: &str,
        password: &[u8],
        threads: &Arc<Semaphore>,
    ) -> bool {
        let Some(hash) = self
            .hashes
            .get(name)
            .filter(|_| password.len() <= MAX_PASSWORD_BYTES)
        else {
            return false;
        };
        let digest: [u8; 32] = Sha256::new_with_prefix(hash)
            .chain_update(password)
            .finalize()
            .into();
        let is_known = || self.accepted.lock().get(name) == Some(&digest);
        if is_known() {
            return true;
        }
        let turn = self.turn.clone().lock_owned().await;
        if is_known() {
            return true;
        }
        let permits = (turn, threads.clone().acquire_owned().await);
        let (hash, password) = (hash.clone(), password.to_vec());
        // The thread holds the permits, so that a client cannot start more hashes by disconnecting.
        let hashing = tokio::task::spawn_blocking(move || (verify(&hash, &password), permits));
        let Ok((true, _permits)) = hashing.await else {
            return false;
        };
        self.accepted.lock().insert(name.to_owned(), digest);
        true
    }
}

impl<'a> Hash<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let end = text
            .get(1..)
            .filter(|it| it.len() < MAX_HASH_BYTES)?
            .find(['$', '}'])?;
        let (prefix, rest) = text.split_at(end + 2);
        let first = rest.split('$').next()?;
        let is_at_most = |number: &str, max| number.parse::<u32>().is_ok_and(|it| it <= max);
        match prefix {
            "$2a$" | "$2b$" | "$2y$" => is_at_most(first, MAX_BCRYPT_COST).then_some(Self::Bcrypt),
            "$5$" | "$6$" => first
                .strip_prefix("rounds=")
                .is_none_or(|it| is_at_most(it, MAX_SHA_ROUNDS))
                .then_some(Self::ShaCrypt),
            "$apr1$" | "$1$" => Some(Self::Md5Crypt(prefix, first)),
            "{SHA}" | "{SSHA}" => BASE64_STANDARD
                .decode(rest)
                .ok()
                .filter(|it| it.len() >= SHA1_BYTES)
                .map(Self::Sha1),
            "{PLAIN}" => Some(Self::Plain(rest)),
            _ => None,
        }
    }
}

fn verify(hash: &str, password: &[u8]) -> bool {
    // Comparing digests keeps the timing from leaking the inputs.
    let is_same = |a: &[u8], b: &[u8]| Sha256::digest(a) == Sha256::digest(b);
    Hash::parse(hash).is_some_and(|parsed| match parsed {
        Hash::Bcrypt => bcrypt::verify(password, hash).unwrap_or(false),
        Hash::ShaCrypt => ShaCrypt::default().verify_password(password, hash).is_ok(),
        Hash::Md5Crypt(prefix, salt) => is_same(
            md5_crypt::hash(prefix, salt, password).as_bytes(),
            hash.as_bytes(),
        ),
        Hash::Sha1(bytes) => {
            let (digest, salt) = bytes.split_at(SHA1_BYTES);
            is_same(
                &Sha1::new_with_prefix(password)
                    .chain_update(salt)
                    .finalize(),
                digest,
            )
        }
        Hash::Plain(text) => is_same(text.as_bytes(), password),
    })
}

#[test]
fn mutated_files_keep_only_users_that_round_trip() {
    let seeds = [
        "# staff\nann:$2y$05$saltanddigest\r\nbob:$apr1$salt$digest:on leave\n",
        "cat:$6$rounds=5000$salt$digest\ndan:{PLAIN}word\n",
        "eve:{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA=",
    ];
    for seed in seeds {
        assert_eq!(Users::of_file(seed).unwrap().skipped, 0, "{seed}");
    }
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let Some(users) = Users::of_file(&String::from_utf8_lossy(bytes)) else {
            return;
        };
        assert!(users.hashes.values().all(|it| it.len() <= MAX_HASH_BYTES));
        let lines = users.hashes.iter().map(|it| format!("{}:{}", it.0, it.1));
        let again = Users::of_file(&Vec::from_iter(lines).join("\n")).unwrap();
        assert_eq!((&again.hashes, again.skipped), (&users.hashes, 0));
    });
}
