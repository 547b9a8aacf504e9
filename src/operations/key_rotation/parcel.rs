//! The new keys, encrypted for one server: X25519 between two one-time keys, HKDF-SHA-256 and AES-256-GCM.
//!
//! A removed server has all shared keys and can read the store. So the recipient signs its offer of a one-time key with
//! the one key that is its own, that of its store's certificate, and the sender checks it against the certificate that
//! is served at the member's address.

use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use credentials::{Jwt, PublicKey, SigningKey};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use ring::error::Unspecified;
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::SystemRandom;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::state::data_dir::rotation::Rotation;

/// The offer's claim with the public key.
const CLAIM: &str = "pintle.io/rotation-key";

/// An encrypted [`Rotation`]. The fields are in base64.
#[derive(Serialize, Deserialize)]
pub(crate) struct Parcel {
    recipient: String,
    sender: String,
    sealed: String,
}

/// A key for one parcel. It exists only in memory.
pub(crate) struct OneTimeKey {
    private: EphemeralPrivateKey,
    public: String,
}

impl OneTimeKey {
    pub(crate) fn generate() -> anyhow::Result<Self> {
        let generate = || {
            let private = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new())?;
            let public = STANDARD.encode(private.compute_public_key()?);
            Ok(Self { private, public })
        };
        generate().map_err(|Unspecified| anyhow!("failed to generate a key"))
    }

    /// The public key in a JWT that the server in `data_dir` has signed.
    pub(crate) fn offer(&self, data_dir: &Path) -> anyhow::Result<String> {
        let path = data_dir.join("pki/etcd/server.key");
        let pem = std::fs::read_to_string(&path)
            .with_context(|| format!("failed to read {}", path.display()))?;
        Ok(SigningKey::parse(&pem)?.sign(&json!({CLAIM: self.public}))?)
    }

    pub(super) fn opens(&self, parcel: &Parcel) -> bool {
        self.public == parcel.recipient
    }

    pub(super) fn open(self, parcel: &Parcel) -> anyhow::Result<Rotation> {
        let mut bytes = STANDARD.decode(&parcel.sealed)?;
        let key = self.agree(&parcel.sender, parcel)?;
        let plain = key.open_in_place(nonce(), Aad::empty(), &mut bytes);
        Rotation::decode(plain.map_err(|Unspecified| anyhow!("failed to decrypt the new keys"))?)
    }

    fn agree(self, other: &str, parcel: &Parcel) -> anyhow::Result<LessSafeKey> {
        let other = UnparsedPublicKey::new(&X25519, STANDARD.decode(other)?);
        let context = [parcel.recipient.as_bytes(), parcel.sender.as_bytes()];
        let key = agree_ephemeral(self.private, &other, |secret| {
            let secret = Salt::new(HKDF_SHA256, CLAIM.as_bytes()).extract(secret);
            Ok(LessSafeKey::new(
                secret.expand(&context, &AES_256_GCM)?.into(),
            ))
        });
        key.flatten()
            .map_err(|Unspecified| anyhow!("invalid one-time key"))
    }
}

impl Parcel {
    /// Encrypts the keys for the server that has made `offer` and serves `certificate`.
    pub(crate) fn seal(
        rotation: &Rotation,
        offer: &str,
        certificate: &str,
    ) -> anyhow::Result<Self> {
        let offer = Jwt::parse(offer).context("its offer of a key is damaged")?;
        ensure!(
            PublicKey::parse(certificate)?
                .iter()
                .any(|it| offer.is_signed_by(it)),
            "its offer of a key is not signed by the server at its address"
        );
        let own = OneTimeKey::generate()?;
        let mut parcel = Self {
            recipient: offer.claims[CLAIM].as_str().unwrap_or_default().to_owned(),
            sender: own.public.clone(),
            sealed: String::new(),
        };
        let (key, mut bytes) = (
            own.agree(&parcel.recipient, &parcel)?,
            serde_json::to_vec(rotation)?,
        );
        key.seal_in_place_append_tag(nonce(), Aad::empty(), &mut bytes)
            .map_err(|Unspecified| anyhow!("failed to encrypt the new keys"))?;
        parcel.sealed = STANDARD.encode(bytes);
        Ok(parcel)
    }

    /// Whether it was sealed for the key of this offer.
    pub(crate) fn is_for(&self, offer: &str) -> bool {
        Jwt::parse(offer).is_some_and(|it| it.claims[CLAIM] == self.recipient)
    }
}

/// A key encrypts one message.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_server_at_the_members_address_gets_the_keys() {
        let directory = tempfile::tempdir().unwrap();
        let (data_dir, now) = (directory.path(), std::time::SystemTime::now());
        let pki = pki::ensure(&data_dir.join("pki"), &pki::Names::default(), now).unwrap();
        let rotation = Rotation::generate(data_dir, None).unwrap();
        let key = OneTimeKey::generate().unwrap();
        let offer = key.offer(data_dir).unwrap();
        assert!(Parcel::seal(&rotation, &offer, &pki.store_peer.cert_pem).is_err());
        let parcel = Parcel::seal(&rotation, &offer, &pki.store_server.cert_pem).unwrap();
        assert!(parcel.is_for(&offer) && key.opens(&parcel));
        assert!(OneTimeKey::generate().unwrap().open(&parcel).is_err());
        assert_eq!(key.open(&parcel).unwrap().id, rotation.id);
    }
}
