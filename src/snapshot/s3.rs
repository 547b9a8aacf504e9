//! Snapshots in an S3 bucket. Requests are signed in their URLs, so no error may contain one.

mod credentials;
mod flags;
#[cfg(test)]
mod mock;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use bytes::Bytes;
use reqwest::{Method, Response};
use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, S3Action};
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::name::{self, Name};
use super::progress::Progress;
pub(super) use flags::S3Flags;

const SIGNATURE_VALIDITY: Duration = Duration::from_secs(15 * 60);
/// S3's limit for the parts of one object.
const PARTS_MAX: u64 = 10_000;
const ATTEMPTS: u32 = 3;
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// A client of one prefix in a bucket.
pub(super) struct S3 {
    http: reqwest::Client,
    bucket: Bucket,
    credentials: Credentials,
    /// Empty, or with a trailing slash.
    prefix: String,
    /// Larger files are uploaded in parts of this size, one of which is in memory at a time.
    part_bytes: u64,
}

impl S3 {
    /// The `s3://` URL of an object.
    pub(super) fn url(&self, name: &str) -> String {
        format!("s3://{}/{}", self.bucket.name(), self.key(name))
    }

    /// The objects that are named like snapshots, with their sizes.
    pub(super) async fn list(&self) -> anyhow::Result<Vec<(Name, u64)>> {
        let (mut found, mut token) = (Vec::new(), None::<String>);
        let failed = || self.failed("list", "");
        loop {
            let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
            action.query_mut().remove("encoding-type");
            action.with_prefix(self.key(name::PREFIX));
            if let Some(token) = token.take() {
                action.with_continuation_token(token);
            }
            let body = self
                .fetch(&action, Bytes::new())
                .await
                .with_context(failed)?;
            let page = ListObjectsV2::parse_response(&body).ok();
            let page = page.filter(|_| body.contains("<ListBucketResult"));
            let page = page
                .context("the response is no S3 listing")
                .with_context(failed)?;
            found.extend(page.contents.iter().filter_map(|object| {
                let name = Name::parse(object.key.strip_prefix(&self.prefix)?)?;
                Some((name, object.size))
            }));
            token = page
                .next_continuation_token
                .filter(|token| !token.is_empty());
            if token.is_none() {
                return Ok(found);
            }
        }
    }

    /// Uploads a file. The object appears only when it is complete.
    pub(super) async fn upload(
        &self,
        path: &Path,
        name: &str,
        progress: &Progress,
    ) -> anyhow::Result<()> {
        let uploaded = self.put(path, &self.key(name), progress).await;
        uploaded.with_context(|| self.failed("upload", name))
    }

    /// Downloads an object to a file.
    pub(super) async fn download(
        &self,
        name: &str,
        path: &Path,
        progress: &Progress,
    ) -> anyhow::Result<()> {
        let key = self.key(name);
        let download = async {
            let action = self.bucket.get_object(Some(&self.credentials), &key);
            let mut response = self.send(&action, Bytes::new()).await?;
            let bar = progress.transfer("downloading", response.content_length().unwrap_or(0));
            let mut file = File::create(path).await?;
            while let Some(chunk) = response.chunk().await.map_err(without_url)? {
                file.write_all(&chunk).await?;
                bar.inc(chunk.len() as u64);
            }
            anyhow::Ok(file.flush().await?)
        };
        download
            .await
            .with_context(|| self.failed("download", name))
    }

    /// Deletes an object.
    pub(super) async fn delete(&self, name: &str) -> anyhow::Result<()> {
        let key = self.key(name);
        let action = self.bucket.delete_object(Some(&self.credentials), &key);
        let deleted = self.send(&action, Bytes::new()).await;
        deleted
            .map(drop)
            .with_context(|| self.failed("delete", name))
    }

    async fn put(&self, path: &Path, key: &str, progress: &Progress) -> anyhow::Result<()> {
        let credentials = Some(&self.credentials);
        let mut file = File::open(path).await?;
        let size = file.metadata().await?.len();
        let bar = progress.transfer("uploading", size);
        let part_bytes = self.part_bytes.max(size.div_ceil(PARTS_MAX));
        if size <= part_bytes {
            let action = self.bucket.put_object(credentials, key);
            return self
                .send(&action, read(&mut file, size).await?)
                .await
                .map(drop);
        }
        let action = self.bucket.create_multipart_upload(credentials, key);
        let created =
            CreateMultipartUpload::parse_response(self.fetch(&action, Bytes::new()).await?);
        let created = created.context("the response has no upload ID")?;
        let id = created.upload_id();
        let parts = async {
            let mut etags = Vec::new();
            for number in 1..=u16::try_from(size.div_ceil(part_bytes))? {
                let part = read(&mut file, part_bytes).await?;
                let action = self.bucket.upload_part(credentials, key, number, id);
                let response = self.send(&action, part.clone()).await?;
                let etag = response
                    .headers()
                    .get("etag")
                    .context("the response has no ETag")?;
                etags.push(etag.to_str()?.to_owned());
                bar.inc(part.len() as u64);
            }
            let etags = etags.iter().map(String::as_str);
            let action = self
                .bucket
                .complete_multipart_upload(credentials, key, id, etags);
            let body = self.fetch(&action, action.clone().body().into()).await?;
            // This request can fail after its status has been sent.
            ensure!(!body.contains("<Error>"), "{}", describe(&body));
            Ok(())
        };
        let uploaded = parts.await;
        if uploaded.is_err() {
            // Parts are billed until they are deleted. The first failure is the one to report.
            let action = self.bucket.abort_multipart_upload(credentials, key, id);
            let _ = self.send(&action, Bytes::new()).await;
        }
        uploaded
    }

    async fn fetch<'a>(&self, action: &impl S3Action<'a>, body: Bytes) -> anyhow::Result<String> {
        let response = self.send(action, body).await?;
        response.text().await.map_err(without_url)
    }

    /// Sends a request, again after a transport or server error, and returns a successful response.
    async fn send<'a, A: S3Action<'a>>(&self, action: &A, body: Bytes) -> anyhow::Result<Response> {
        let method = Method::from_bytes(A::METHOD.to_str().as_bytes())?;
        let mut attempt = 1;
        let response = loop {
            let mut request = self
                .http
                .request(method.clone(), action.sign(SIGNATURE_VALIDITY));
            if [Method::PUT, Method::POST].contains(&method) {
                request = request
                    .header("content-length", body.len())
                    .body(body.clone());
            }
            let sent = request.send().await;
            if attempt == ATTEMPTS || sent.as_ref().is_ok_and(|it| !it.status().is_server_error()) {
                break sent.map_err(without_url)?;
            }
            tokio::time::sleep(RETRY_INTERVAL * attempt).await;
            attempt += 1;
        };
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let region = response.headers().get("x-amz-bucket-region");
        if let Some(region) = region.and_then(|it| it.to_str().ok())
            && region != self.bucket.region()
        {
            bail!("the bucket is in another region: pass --s3-region {region}");
        }
        match describe(&response.text().await.unwrap_or_default()) {
            cause if cause.is_empty() => bail!("{status}"),
            cause => bail!("{status}: {cause}"),
        }
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn failed(&self, action: &str, name: &str) -> String {
        let endpoint = self.bucket.base_url().origin().ascii_serialization();
        format!("failed to {action} {} at {endpoint}", self.url(name))
    }
}

async fn read(file: &mut File, limit: u64) -> std::io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(usize::try_from(limit).unwrap_or(0));
    file.take(limit).read_to_end(&mut bytes).await?;
    Ok(bytes.into())
}

/// The code and message of an error document. Its other elements may quote the signed request.
fn describe(body: &str) -> String {
    let element = |name| {
        let (_, rest) = body.split_once(&format!("<{name}>"))?;
        Some(rest.split_once('<')?.0)
    };
    let parts: Vec<&str> = ["Code", "Message"]
        .into_iter()
        .filter_map(element)
        .collect();
    parts.join(": ")
}

fn without_url(error: reqwest::Error) -> anyhow::Error {
    let error = anyhow::Error::new(error.without_url());
    anyhow!("{}", error.root_cause())
}
