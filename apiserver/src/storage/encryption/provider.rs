//! The providers of each resource: the first one encrypts, and all are tried in order to decrypt.

use std::sync::Arc;

use bytes::Bytes;

use super::PREFIX;
use super::cipher::Cipher;
use super::error::EncryptionError::{self, Invalid};
use super::kms::Kms;

/// A parsed configuration file. It has no `Debug`, because it holds keys.
#[derive(Default)]
pub(super) struct Rules {
    /// The bytes of the file.
    pub(super) source: Vec<u8>,
    /// Group, resource and providers, in the file's order. No entry is masked by an earlier wildcard, so the first
    /// match is the most specific one.
    pub(super) resources: Vec<(String, String, Arc<Providers>)>,
    pub(super) plugins: Vec<Arc<Kms>>,
}

impl Rules {
    pub(super) fn find(&self, group: &str, resource: &str) -> Option<&Arc<Providers>> {
        let matches = |pattern: &str, name: &str| pattern == "*" || pattern == name;
        let mut rules = self.resources.iter();
        let rule = rules.find(|rule| matches(&rule.0, group) && matches(&rule.1, resource))?;
        Some(&rule.2)
    }

    /// Probes each KMS plugin once, and keeps probing it in the background.
    pub(super) async fn connect(&self) {
        futures::future::join_all(self.plugins.iter().map(|kms| kms.start())).await;
    }

    pub(super) fn health(&self) -> Result<(), EncryptionError> {
        self.plugins.iter().try_for_each(|kms| kms.health())
    }
}

/// One way to store a value. A provider with several keys is one of these per key.
#[derive(Clone)]
pub(super) enum Provider {
    Identity,
    Key {
        cipher: Cipher,
        /// `k8s:enc:<cipher>:v1:<key name>:`
        prefix: String,
        secret: Vec<u8>,
    },
    Kms(Arc<Kms>),
}

impl Provider {
    pub(super) fn key(cipher: Cipher, name: &str, secret: Vec<u8>) -> Self {
        Self::Key {
            cipher,
            prefix: format!("{}{name}:", cipher_prefix(cipher)),
            secret,
        }
    }
}

/// The providers of one resource; never empty.
#[derive(Clone)]
pub(super) struct Providers(pub(super) Vec<Provider>);

pub(super) struct Decrypted {
    pub(super) plain: Bytes,
    /// A write would use another provider or key.
    pub(super) is_stale: bool,
}

impl Providers {
    pub(super) fn encrypt(&self, key: &[u8], plain: Bytes) -> Result<Bytes, EncryptionError> {
        let (prefix, data) = match &self.0[0] {
            Provider::Identity => return Ok(plain),
            Provider::Key {
                cipher,
                prefix,
                secret,
            } => (
                prefix,
                cipher.encrypt(secret, key, &plain).map_err(Invalid)?,
            ),
            Provider::Kms(kms) => (&kms.prefix, kms.encrypt(key, &plain)?),
        };
        Ok([prefix.as_bytes(), &data].concat().into())
    }

    pub(super) async fn decrypt(
        &self,
        key: &[u8],
        value: &Bytes,
    ) -> Result<Decrypted, EncryptionError> {
        let mut errors = Vec::new();
        for (position, provider) in self.0.iter().enumerate() {
            let attempt = match provider {
                Provider::Identity if value.starts_with(PREFIX) => continue,
                Provider::Identity => Ok((value.clone(), false)),
                Provider::Key {
                    cipher,
                    prefix,
                    secret,
                } => match value.strip_prefix(prefix.as_bytes()) {
                    Some(data) => match cipher.decrypt(secret, key, data) {
                        Ok(plain) => Ok((plain.into(), false)),
                        Err(error) => Err(Invalid(error)),
                    },
                    None => continue,
                },
                Provider::Kms(kms) => match value.strip_prefix(kms.prefix.as_bytes()) {
                    Some(data) => kms.decrypt(key, data).await,
                    None => continue,
                },
            };
            match attempt {
                Ok((plain, is_rotated)) => {
                    let is_stale = is_rotated || position > 0;
                    return Ok(Decrypted { plain, is_stale });
                }
                Err(error) => errors.push(error),
            }
        }
        Err(match errors.is_empty() {
            true => Invalid(self.no_match(value)),
            false => EncryptionError::Providers(errors),
        })
    }

    /// Kubernetes' error for a value whose prefix no provider has.
    fn no_match(&self, value: &[u8]) -> &'static str {
        let known = self.0.iter().find_map(|provider| match provider {
            Provider::Key { cipher, .. } => value
                .starts_with(cipher_prefix(*cipher).as_bytes())
                .then_some(*cipher),
            _ => None,
        });
        match known {
            Some(Cipher::Secretbox) => {
                "no matching key was found for the provided Secretbox transformer"
            }
            Some(_) => "no matching key was found for the provided AES transformer",
            None => "no matching prefix found",
        }
    }
}

fn cipher_prefix(cipher: Cipher) -> String {
    format!("k8s:enc:{}:v1:", cipher.name())
}
