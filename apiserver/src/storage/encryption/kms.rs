//! Envelope encryption with a KMS v2 plugin.
//!
//! The plugin encrypts one random seed per key ID and server process. Each value has its own AES-256-GCM key, derived
//! from the seed, so reads and writes call the plugin only for a seed that they have not seen.
//!
//! ```text
//! Envelope { data, key ID, encrypted seed, annotations }       protobuf
//! data = info (32) │ nonce (12) │ ciphertext │ tag (16)        key = HKDF-Expand-SHA256(seed, info)
//! ```

mod plugin;

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use ring::hkdf;
use tokio::sync::Notify;

use self::plugin::{Annotations, Plugin, Wrapped};
use super::cipher::{Cipher, random};
use super::error::EncryptionError::{self, Invalid};

/// The size of a seed, of a derived key and of its `info`.
const SIZE: usize = 32;
/// Values of `Envelope::source_type`. Kubernetes 1.27 and 1.28 had the plugin encrypt the AES key itself.
const SOURCE_KEY: i32 = 0;
const SOURCE_SEED: i32 = 1;

/// How often the prober wakes, and so how often it retries while something fails.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_secs(60);
/// How long writes go on after the plugin last confirmed its key ID.
const SEED_LIFETIME: Duration = Duration::from_secs(180);

/// Kubernetes' `EncryptedObject`.
#[derive(Message)]
struct Envelope {
    #[prost(bytes = "vec", tag = "1")]
    data: Vec<u8>,
    #[prost(string, tag = "2")]
    key_id: String,
    #[prost(bytes = "vec", tag = "3")]
    source: Vec<u8>,
    #[prost(btree_map = "string, bytes", tag = "4")]
    annotations: Annotations,
    #[prost(int32, tag = "5")]
    source_type: i32,
}

/// A KMS provider.
pub(super) struct Kms {
    pub(super) name: String,
    /// `k8s:enc:kms:v2:<name>:`
    pub(super) prefix: String,
    plugin: Plugin,
    state: Mutex<State>,
    keys_changed: Arc<Notify>,
}

#[derive(Default)]
struct State {
    /// The seed for writes, and when the plugin last confirmed its key ID.
    current: Option<(Arc<Seed>, Instant)>,
    /// Why the last probe failed.
    error: Option<EncryptionError>,
    /// The seeds of stored values. Failures are kept too, so that a plugin that hangs delays one read and not each.
    seeds: HashMap<Wrapped, Result<Vec<u8>, EncryptionError>>,
}

struct Seed {
    secret: [u8; SIZE],
    wrapped: Wrapped,
}

impl Kms {
    pub(super) fn new(
        name: &str,
        socket: &str,
        timeout: Duration,
        keys_changed: Arc<Notify>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            prefix: format!("k8s:enc:kms:v2:{name}:"),
            plugin: Plugin::new(socket, timeout),
            state: Mutex::default(),
            keys_changed,
        }
    }

    /// Probes the plugin, and keeps doing so in the background until this provider is dropped.
    pub(super) async fn start(self: &Arc<Self>) {
        self.probe().await;
        tokio::spawn(keep_probing(Arc::downgrade(self)));
    }

    pub(super) fn health(&self) -> Result<(), EncryptionError> {
        self.state.lock().error.clone().map_or(Ok(()), Err)
    }

    pub(super) fn encrypt(&self, key: &[u8], plain: &[u8]) -> Result<Vec<u8>, EncryptionError> {
        let current = self.state.lock().current.clone();
        let Some((seed, _)) = current.filter(|(_, at)| at.elapsed() < SEED_LIFETIME) else {
            self.health()?;
            return Err(EncryptionError::Expired(self.name.clone()));
        };
        let info = random::<SIZE>();
        let sealed = Cipher::AesGcm.encrypt(&derive(&seed.secret, &info)?, key, plain);
        let sealed = sealed.map_err(Invalid)?;
        let envelope = Envelope {
            data: [&info[..], &sealed].concat(),
            key_id: seed.wrapped.key_id.clone(),
            source: seed.wrapped.ciphertext.clone(),
            annotations: seed.wrapped.annotations.clone(),
            source_type: SOURCE_SEED,
        };
        Ok(envelope.encode_to_vec())
    }

    /// Returns the plaintext, and whether the plugin has rotated its key since the value was written.
    pub(super) async fn decrypt(
        &self,
        key: &[u8],
        data: &[u8],
    ) -> Result<(Bytes, bool), EncryptionError> {
        let envelope = Envelope::decode(data)?;
        let wrapped = Wrapped {
            ciphertext: envelope.source,
            key_id: envelope.key_id,
            annotations: envelope.annotations,
        };
        validate(&wrapped)?;
        let secret = self.seed(&wrapped).await?;
        let plain = match (envelope.source_type, envelope.data.split_at_checked(SIZE)) {
            (SOURCE_KEY, _) => Cipher::AesGcm.decrypt(&secret, key, &envelope.data),
            (SOURCE_SEED, Some((info, sealed))) => {
                Cipher::AesGcm.decrypt(&derive(&secret, info)?, key, sealed)
            }
            (SOURCE_SEED, None) => Err("the stored data was shorter than the required size"),
            (other, _) => return Err(EncryptionError::SourceType(other)),
        };
        let plain = plain.map_err(Invalid)?;
        let current = self.state.lock().current.clone();
        let is_stale = current.is_some_and(|(seed, _)| {
            seed.wrapped.key_id != wrapped.key_id || envelope.source_type != SOURCE_SEED
        });
        Ok((plain.into(), is_stale))
    }

    async fn seed(&self, wrapped: &Wrapped) -> Result<Vec<u8>, EncryptionError> {
        let known = self.state.lock().seeds.get(wrapped).cloned();
        match known {
            Some(known) => known,
            None => self.fetch_seed(wrapped).await,
        }
    }

    async fn fetch_seed(&self, wrapped: &Wrapped) -> Result<Vec<u8>, EncryptionError> {
        // Boxed, because the futures of all reads would otherwise grow by a gRPC call.
        let secret = Box::pin(self.plugin.unwrap_secret(wrapped)).await;
        let secret = secret.map_err(|error| EncryptionError::Seed(Box::new(error)));
        let mut state = self.state.lock();
        state.seeds.insert(wrapped.clone(), secret.clone());
        secret
    }

    /// Retries the seeds that the plugin has failed to decrypt.
    async fn retry_seeds(&self) {
        let failed: Vec<Wrapped> = {
            let state = self.state.lock();
            let failed = state.seeds.iter().filter(|(_, secret)| secret.is_err());
            failed.map(|(wrapped, _)| wrapped.clone()).collect()
        };
        let mut has_recovered = false;
        for wrapped in failed {
            has_recovered |= self.fetch_seed(&wrapped).await.is_ok();
        }
        if has_recovered {
            self.keys_changed.notify_one();
        }
    }

    async fn probe(&self) {
        let error = self.refresh_seed().await.err();
        let error = error.map(|it| EncryptionError::Unhealthy(self.name.clone(), Box::new(it)));
        let mut state = self.state.lock();
        if let Some(error) = error.as_ref().filter(|_| state.error != error) {
            tracing::warn!(%error, "failed to probe a KMS plugin");
        }
        state.error = error;
    }

    /// Confirms the seed for writes, or replaces it if the plugin has rotated its key.
    async fn refresh_seed(&self) -> Result<(), EncryptionError> {
        let status = self.plugin.status().await?;
        if status.healthz != "ok" {
            return Err(EncryptionError::Healthz(status.healthz));
        }
        if !matches!(&*status.version, "v2" | "v2beta1") {
            return Err(EncryptionError::Version(status.version));
        }
        let current = self.state.lock().current.clone();
        let seed = match current {
            Some((seed, _)) if seed.wrapped.key_id == status.key_id => seed,
            _ => {
                let secret = random::<SIZE>();
                let wrapped = self.plugin.wrap(&secret).await?;
                validate(&wrapped)?;
                if wrapped.key_id != status.key_id {
                    return Err(Invalid("Status and Encrypt returned different key IDs"));
                }
                Arc::new(Seed { secret, wrapped })
            }
        };
        let mut state = self.state.lock();
        let secret = Ok(seed.secret.to_vec());
        state.seeds.insert(seed.wrapped.clone(), secret);
        state.current = Some((seed, Instant::now()));
        Ok(())
    }
}

async fn keep_probing(kms: Weak<Kms>) {
    let mut probed = Instant::now();
    loop {
        tokio::time::sleep(RETRY_INTERVAL).await;
        let Some(kms) = kms.upgrade() else { return };
        if kms.health().is_err() || probed.elapsed() >= PROBE_INTERVAL {
            kms.probe().await;
            probed = Instant::now();
        }
        if kms.health().is_ok() {
            kms.retry_seeds().await;
        }
    }
}

/// Checks the limits beyond which Kubernetes would not read a value.
fn validate(wrapped: &Wrapped) -> Result<(), EncryptionError> {
    let annotations = wrapped.annotations.iter();
    let annotations = annotations.map(|(key, value)| key.len() + value.len());
    for (what, size, limits) in [
        ("encrypted DEK source", wrapped.ciphertext.len(), 1..=1024),
        ("keyID", wrapped.key_id.len(), 1..=1024),
        ("annotation data", annotations.sum(), 0..=32 * 1024),
    ] {
        if !limits.contains(&size) {
            return Err(EncryptionError::Size { what, size, limits });
        }
    }
    let is_domain = |key: &str| {
        let key = key.strip_suffix('.').unwrap_or(key);
        key.contains('.') && api::validate::name::subdomain(key).is_empty()
    };
    match wrapped.annotations.keys().find(|key| !is_domain(key)) {
        Some(key) => Err(EncryptionError::Annotation(key.clone())),
        None => Ok(()),
    }
}

fn derive(seed: &[u8], info: &[u8]) -> Result<[u8; SIZE], EncryptionError> {
    let mut key = [0; SIZE];
    hkdf::Prk::new_less_safe(hkdf::HKDF_SHA256, seed)
        .expand(&[info], hkdf::HKDF_SHA256)
        .and_then(|material| material.fill(&mut key))
        .map_err(|_| Invalid("failed to derive a key from the seed"))?;
    Ok(key)
}
