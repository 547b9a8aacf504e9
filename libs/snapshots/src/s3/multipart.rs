//! Uploads in parts. Parts are billed until their upload is completed or aborted, so one that fails or is dropped is
//! aborted at once, and one whose process was killed by the next scheduled upload.

use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use indicatif::ProgressBar;
use rusty_s3::actions::AbortMultipartUpload;
use rusty_s3::{Bucket, S3Action as _};
use tokio::fs::File;
use tokio::runtime::Builder;

use super::request::{self, element};
use super::{S3, read};
use crate::name::{self, Name};

/// How long a process that is stopping waits for the abort.
const ABORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Aborts an upload if it is dropped while it holds the request for that.
struct AbortOnDrop<'a>(&'a S3, Option<AbortMultipartUpload<'a>>);

impl S3 {
    pub(super) async fn put_in_parts(
        &self,
        key: &str,
        mut file: File,
        part_bytes: u64,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        let (bucket, credentials) = (self.bucket().await?, Some(&self.credentials));
        let count = u16::try_from(file.metadata().await?.len().div_ceil(part_bytes))?;
        let action = bucket.create_multipart_upload(credentials, key);
        let created = self.fetch(action, Bytes::new()).await?;
        let id = &super::responses::upload_id(&created).context("the response has no upload ID")?;
        let abort = bucket.abort_multipart_upload(credentials, key, id);
        let mut guard = AbortOnDrop(self, Some(abort.clone()));
        let parts = async {
            let mut etags = Vec::new();
            for number in 1..=count {
                let part = read(&mut file, part_bytes).await?;
                let action = bucket.upload_part(credentials, key, number, id);
                let response = self
                    .retry(|| self.send(action.clone(), part.clone()))
                    .await?;
                let etag = response.headers().get("etag");
                etags.push(
                    etag.context("the response has no ETag")?
                        .to_str()?
                        .to_owned(),
                );
                bar.inc(part.len() as u64);
            }
            let etags = etags.iter().map(String::as_str);
            let action = bucket.complete_multipart_upload(credentials, key, id, etags);
            self.fetch(action.clone(), action.body().into()).await?;
            Ok(())
        };
        let uploaded = parts.await;
        if uploaded.is_err() {
            // The first failure is the one to report.
            let _ = self.fetch(abort, Bytes::new()).await;
        }
        guard.1 = None;
        uploaded
    }

    /// Aborts the unfinished uploads of those snapshots that are `selected`.
    pub(crate) async fn abort_uploads(
        &self,
        selected: impl Fn(&Name) -> bool,
    ) -> anyhow::Result<()> {
        let abort = async {
            let (bucket, credentials) = (self.bucket().await?, Some(&self.credentials));
            let listing = self.list_uploads(bucket).await?;
            for upload in listing.split("<Upload>").skip(1) {
                let name = element(upload, "Key").and_then(|key| key.rsplit('/').next());
                let name = name.and_then(Name::parse).filter(&selected);
                if let (Some(name), Some(id)) = (name, element(upload, "UploadId")) {
                    let key = self.key(&name.to_string());
                    let action = bucket.abort_multipart_upload(credentials, &key, id);
                    self.send(action, Bytes::new()).await?;
                }
            }
            anyhow::Ok(())
        };
        abort
            .await
            .with_context(|| self.failed("abort the uploads to", ""))
    }

    /// The first page of ListMultipartUploads, for which rusty-s3 has no action.
    async fn list_uploads(&self, bucket: &Bucket) -> Result<String, request::Error> {
        let mut action = bucket.get_object(Some(&self.credentials), "");
        action.query_mut().insert("uploads", "");
        action.query_mut().insert("prefix", self.key(name::PREFIX));
        Ok(self.send(action, Bytes::new()).await?.text().await?)
    }
}

impl Drop for AbortOnDrop<'_> {
    fn drop(&mut self) {
        let (s3, Some(action)) = (self.0, self.1.take()) else {
            return;
        };
        // On a runtime of its own, since the caller's is about to end.
        let abort = async {
            let sent = request::send(&s3.abort_http, s3.configured.region(), action, Bytes::new());
            anyhow::Ok(tokio::time::timeout(ABORT_TIMEOUT, sent).await??)
        };
        let run = || {
            Builder::new_current_thread()
                .enable_all()
                .build()?
                .block_on(abort)
        };
        let aborted = std::thread::scope(|scope| scope.spawn(run).join());
        if let Ok(Err(error)) = aborted {
            tracing::warn!(%error, bucket = s3.configured.name(), "failed to abort an upload");
        }
    }
}
