//! Snapshots in an S3 bucket. Requests are signed in their URLs, so no error may contain one.

mod credentials;
mod flags;
mod multipart;
mod objects;
mod request;
mod responses;
#[cfg(test)]
mod tests;

use std::path::Path;

use anyhow::Context;
use backon::{ExponentialBuilder, Retryable as _};
use bytes::Bytes;
use indicatif::ProgressBar;
use reqwest::Response;
use rusty_s3::{Bucket, Credentials, S3Action};
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::OnceCell;

use super::name::{self, Name};
pub use flags::{Lookup, S3Flags, Unavailable};
use request::Error;

/// S3's limit for the parts of one object.
const PARTS_MAX: u64 = 10_000;
const LISTING: &str = "<ListBucketResult";

/// A client of one prefix in a bucket.
pub struct S3 {
    http: reqwest::Client,
    /// Has no connections, which would belong to the caller's runtime.
    abort_http: reqwest::Client,
    backoff: ExponentialBuilder,
    /// The bucket as the flags address it.
    configured: Bucket,
    /// The endpoint itself, if its host name may be the bucket's own.
    own_host: Option<Bucket>,
    /// The one of the two that is in use.
    bucket: OnceCell<Bucket>,
    credentials: Credentials,
    /// Empty, or with a trailing slash.
    prefix: String,
    /// Larger files are uploaded in parts of this size, one of which is in memory at a time.
    part_bytes: u64,
}

impl S3 {
    /// The `s3://` URL of an object.
    pub fn url(&self, name: &str) -> String {
        format!("s3://{}/{}", self.configured.name(), self.key(name))
    }

    /// An object's HTTP address, with the bucket's name in the path.
    pub fn path_style_url(&self, name: &str) -> String {
        let (url, bucket) = (self.configured.base_url(), self.configured.name());
        let base = match url.path() {
            "/" => format!(
                "{}{bucket}/",
                url.as_str().replacen(&format!("//{bucket}."), "//", 1)
            ),
            _ => url.to_string(),
        };
        base + &self.key(name)
    }

    /// The region, which may come from the environment.
    pub fn region(&self) -> &str {
        self.configured.region()
    }

    /// Its credentials, as the content of a credentials file.
    pub fn credentials_file(&self) -> String {
        let (key, secret) = (self.credentials.key(), self.credentials.secret());
        let token = self.credentials.token().unwrap_or_default();
        format!(
            "aws_access_key_id={key}\naws_secret_access_key={secret}\naws_session_token={token}\n"
        )
    }

    /// The objects that are named like snapshots, with their sizes.
    pub async fn list(&self) -> anyhow::Result<Vec<(Name, u64)>> {
        let objects = self.list_below(name::PREFIX, "").await?.into_iter();
        Ok(objects
            .filter_map(|(name, size)| Some((Name::parse(&name)?, size)))
            .collect())
    }

    /// The names that begin with `start`, with their sizes. An error names `shown`.
    async fn list_below(&self, start: &str, shown: &str) -> anyhow::Result<Vec<(String, u64)>> {
        let (mut found, mut token) = (Vec::new(), None::<String>);
        let failed = || self.failed("list", shown);
        let bucket = self.bucket().await.with_context(failed)?;
        loop {
            let mut action = bucket.list_objects_v2(Some(&self.credentials));
            action.query_mut().remove("encoding-type");
            action.with_prefix(self.key(start));
            if let Some(token) = token.clone() {
                action.with_continuation_token(token);
            }
            let body = self
                .fetch(action, Bytes::new())
                .await
                .with_context(failed)?;
            let page = responses::listing(&body);
            let page = page.filter(|_| body.contains(LISTING));
            let page = page
                .context("the response is no S3 listing")
                .with_context(failed)?;
            found.extend(page.objects.iter().filter_map(|(key, size)| {
                Some((key.strip_prefix(&self.prefix)?.to_owned(), *size))
            }));
            match page.next {
                None => return Ok(found),
                next if next == token => {
                    return Err(anyhow::anyhow!("the listing repeats a page").context(failed()));
                }
                next => token = next,
            }
        }
    }

    /// Uploads a file. The object appears only when it is complete.
    pub async fn upload(&self, path: &Path, name: &str, bar: &ProgressBar) -> anyhow::Result<()> {
        let uploaded = self.put(path, &self.key(name), bar).await;
        uploaded.with_context(|| self.failed("upload", name))
    }

    /// Downloads an object to a file.
    pub async fn download(&self, name: &str, path: &Path, bar: &ProgressBar) -> anyhow::Result<()> {
        let key = self.key(name);
        let failed = || self.failed("download", name);
        let bucket = self.bucket().await.with_context(failed)?;
        let download = || async {
            let action = bucket.get_object(Some(&self.credentials), &key);
            let mut response = self.send(action, Bytes::new()).await?;
            bar.set_length(response.content_length().unwrap_or(0));
            bar.reset();
            let mut file = File::create(path).await?;
            let copied = async {
                while let Some(chunk) = response.chunk().await? {
                    file.write_all(&chunk).await?;
                    bar.inc(chunk.len() as u64);
                }
                Ok::<(), Error>(())
            };
            let copied = copied.await;
            // Also after a failure, so that no write is in flight when the next attempt truncates the file.
            file.flush().await?;
            copied
        };
        self.retry(download).await.with_context(failed)
    }

    /// Deletes an object.
    pub async fn delete(&self, name: &str) -> anyhow::Result<()> {
        let (key, failed) = (self.key(name), || self.failed("delete", name));
        let bucket = self.bucket().await.with_context(failed)?;
        let action = bucket.delete_object(Some(&self.credentials), &key);
        self.fetch(action, Bytes::new())
            .await
            .map(drop)
            .with_context(failed)
    }

    async fn put(&self, path: &Path, key: &str, bar: &ProgressBar) -> anyhow::Result<()> {
        let mut file = File::open(path).await?;
        let size = file.metadata().await?.len();
        bar.set_length(size);
        let part_bytes = self.part_bytes.max(size.div_ceil(PARTS_MAX));
        if size > part_bytes {
            return self.put_in_parts(key, file, part_bytes, bar).await;
        }
        let action = self
            .bucket()
            .await?
            .put_object(Some(&self.credentials), key);
        self.fetch(action, read(&mut file, size).await?).await?;
        Ok(())
    }

    /// The bucket's address. A host name that begins with the bucket's name is its own if it can be listed as such.
    async fn bucket(&self) -> Result<&Bucket, Error> {
        let Some(own_host) = &self.own_host else {
            return Ok(&self.configured);
        };
        let probe = || async {
            let mut action = own_host.list_objects_v2(Some(&self.credentials));
            action.with_prefix(self.key(name::PREFIX));
            action.with_max_keys(1);
            match self.fetch(action, Bytes::new()).await {
                Ok(body) if body.contains(LISTING) => Ok(own_host.clone()),
                Err(error) if error.is_transient() => Err(error),
                Ok(_) | Err(_) => Ok(self.configured.clone()),
            }
        };
        self.bucket.get_or_try_init(probe).await
    }

    /// Sends a request with retries, and returns the body of its response.
    async fn fetch<'a>(
        &self,
        action: impl S3Action<'a> + Clone,
        body: Bytes,
    ) -> Result<String, Error> {
        let attempt = || async {
            let response = self.send(action.clone(), body.clone()).await?;
            let (status, text) = (response.status(), request::text(response).await?);
            // CompleteMultipartUpload can fail after its status has been sent.
            match text.contains("<Error>") {
                true => Err(Error::rejected(status, &text)),
                false => Ok(text),
            }
        };
        self.retry(attempt).await
    }

    async fn send<'a>(&self, action: impl S3Action<'a>, body: Bytes) -> Result<Response, Error> {
        request::send(&self.http, self.configured.region(), action, body).await
    }

    async fn retry<T, F>(&self, attempt: impl FnMut() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        attempt.retry(self.backoff).when(Error::is_transient).await
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn failed(&self, action: &str, name: &str) -> String {
        let endpoint = self.configured.base_url().origin().ascii_serialization();
        format!("failed to {action} {} at {endpoint}", self.url(name))
    }
}

async fn read(file: &mut File, limit: u64) -> std::io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(usize::try_from(limit).unwrap_or(0));
    file.take(limit).read_to_end(&mut bytes).await?;
    Ok(bytes.into())
}
