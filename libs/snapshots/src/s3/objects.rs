//! Objects that are small enough to be held in memory, and parts of larger ones.

use std::ops::Range;

use anyhow::Context as _;
use bytes::Bytes;
use reqwest::StatusCode;

use super::S3;
use super::request::{self, Error};

impl S3 {
    /// The names that begin with `start`, with their sizes.
    pub async fn objects(&self, start: &str) -> anyhow::Result<Vec<(String, u64)>> {
        self.list_below(start, start).await
    }

    /// An object, or as much of a range of it as there is. `None` if it does not exist.
    pub async fn read(
        &self,
        name: &str,
        range: Option<Range<u64>>,
    ) -> anyhow::Result<Option<Bytes>> {
        let key = self.key(name);
        let failed = || self.failed("download", name);
        let bucket = self.bucket().await.with_context(failed)?;
        let attempt = || async {
            let action = bucket.get_object(Some(&self.credentials), &key);
            let region = self.configured.region();
            let response =
                request::send_for(&self.http, region, action, Bytes::new(), range.as_ref()).await?;
            let is_whole = response.status() != StatusCode::PARTIAL_CONTENT;
            let bytes = response.bytes().await?;
            let at = |offset: u64| {
                usize::try_from(offset)
                    .unwrap_or(usize::MAX)
                    .min(bytes.len())
            };
            Ok(match range.as_ref().filter(|_| is_whole) {
                Some(range) => bytes.slice(at(range.start)..at(range.end)),
                None => bytes,
            })
        };
        match self.retry(attempt).await {
            Err(Error::Rejected {
                status: StatusCode::NOT_FOUND,
                ..
            }) => Ok(None),
            read => read.map(Some).with_context(failed),
        }
    }

    /// Creates or replaces an object.
    pub async fn write(&self, name: &str, content: Bytes) -> anyhow::Result<()> {
        let key = self.key(name);
        let failed = || self.failed("upload", name);
        let bucket = self.bucket().await.with_context(failed)?;
        let action = bucket.put_object(Some(&self.credentials), &key);
        self.fetch(action, content)
            .await
            .map(drop)
            .with_context(failed)
    }
}
