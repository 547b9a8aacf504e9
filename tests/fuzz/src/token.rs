//! Join tokens. An input is parsed as a token's text, and as its payload, to which the target adds a valid checksum.

// With a path attribute, rustfmt would look for the module's tests in the wrong directory.
#[rustfmt::skip]
#[allow(dead_code, reason = "the target uses only the parser")]
#[path = "../../../src/operations/join_token/format.rs"]
mod format;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest as _, Sha256};

use crate::Target;
use format::Token;

pub(crate) const TARGET: Target = Target { seeds, run };

const ID: &str = "abc123";

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (role, key, expiry) in [(0, &[][..], 0), (1, &[9; 32][..], 1_800_000_000_i64)] {
        let urls = b"https://10.0.0.1:6443 [fd00::1] api.example:8443/prefix/";
        let secret = b"0123456789abcdef";
        let payload = [
            &[role][..],
            &expiry.to_be_bytes(),
            &[7; 32],
            secret,
            key,
            urls,
        ]
        .concat();
        let text = with_checksum(&payload);
        assert!(Token::parse(&text).is_ok(), "the token format has changed");
        seeds.extend([payload, text.into_bytes()]);
    }
    seeds
}

fn run(input: &[u8]) {
    for text in [&*String::from_utf8_lossy(input), &with_checksum(input)] {
        let id = format::id_in(text);
        let Ok(token) = Token::parse(text) else {
            continue;
        };
        assert!(id.is_none_or(|id| id == token.id), "two IDs in {text:?}");
        let again = Token::parse(&token.encode());
        assert!(
            again.is_ok_and(|again| again == token),
            "a token changes when encoded: {:?}",
            token.urls
        );
    }
}

fn with_checksum(payload: &[u8]) -> String {
    let digest = Sha256::new_with_prefix(ID).chain_update(payload).finalize();
    let payload = URL_SAFE_NO_PAD.encode([payload, &digest[..4]].concat());
    format!("pintle1-{ID}-{payload}")
}
