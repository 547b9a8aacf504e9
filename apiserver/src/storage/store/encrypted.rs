//! The store's part in encryption at rest: values are encrypted on their way to etcd and decrypted on their way back.

use std::sync::Arc;

use bytes::Bytes;
use proto::etcdserverpb::RangeRequest;

use super::{Store, StoreError, Stored, page};
use crate::storage::Encryption;

impl Store {
    pub(crate) fn with_encryption(self, encryption: Option<Arc<Encryption>>) -> Self {
        Self { encryption, ..self }
    }

    pub(crate) fn encryption(&self) -> Option<&Arc<Encryption>> {
        self.encryption.as_ref()
    }

    /// Waits until values that were read earlier may decrypt differently.
    pub(crate) async fn keys_changed(&self) {
        match &self.encryption {
            Some(encryption) => encryption.keys_changed().await,
            None => std::future::pending().await,
        }
    }

    /// Rewrites a value that is still at `revision` if a write would encrypt it differently, and returns its new
    /// revision. This is how an update that changes nothing completes a key rotation.
    pub(crate) async fn rewrite_if_stale(
        &self,
        key: &[u8],
        revision: i64,
    ) -> Result<Option<i64>, StoreError> {
        let Some(encryption) = self.encryption().filter(|it| it.covers(key)) else {
            return Ok(None);
        };
        let rewriting = async {
            let request = RangeRequest {
                key: Bytes::copy_from_slice(key),
                ..RangeRequest::default()
            };
            let response = self.kv.clone().range(request).await?.into_inner();
            let stored = page(response).items.pop();
            let Some(mut stored) = stored.filter(|it| it.revision == revision) else {
                return Ok(None);
            };
            if !encryption.decrypt(key, &mut stored.value).await {
                return Ok(None);
            }
            // After a conflict, the other write has done it.
            let outcome = self.update(key, revision, stored.value, stored.lease);
            Ok(outcome.await?.ok())
        };
        Box::pin(rewriting).await
    }

    pub(super) fn encrypt(&self, key: &[u8], value: Bytes) -> Result<Bytes, StoreError> {
        match &self.encryption {
            Some(encryption) => encryption
                .encrypt(key, value)
                .map_err(|error| StoreError::Other(error.to_string())),
            None => Ok(value),
        }
    }

    pub(super) async fn decrypt(&self, items: &mut [Stored]) {
        if let Some(encryption) = &self.encryption {
            for item in items {
                Box::pin(encryption.decrypt(&item.key, &mut item.value)).await;
            }
        }
    }
}
