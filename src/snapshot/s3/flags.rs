//! The flags that select an S3 bucket.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use rusty_s3::{Bucket, UrlStyle};
use serde::{Deserialize, Serialize};
use url::Url;

use super::{S3, credentials};

const PART_BYTES: u64 = 8 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Includes the time to upload one part.
const READ_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// The flags that select an S3 bucket.
#[derive(clap::Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(in crate::snapshot) struct S3Flags {
    /// S3 bucket that also holds the snapshots
    #[arg(long = "s3-bucket", id = "s3_bucket", value_name = "BUCKET")]
    pub(super) bucket: Option<String>,
    /// URL of an S3-compatible server [default: Amazon S3 in the region]
    #[arg(long = "s3-endpoint", id = "s3_endpoint", value_name = "URL")]
    pub(super) endpoint: Option<String>,
    /// Folder of the snapshots in the S3 bucket
    #[arg(long = "s3-prefix", id = "s3_prefix", value_name = "PREFIX")]
    pub(super) prefix: Option<String>,
    /// Region of the S3 bucket [default: $AWS_REGION, or us-east-1]
    #[arg(long = "s3-region", id = "s3_region", value_name = "REGION")]
    pub(super) region: Option<String>,
    /// PEM file with CAs to trust for the S3 endpoint, besides the system's
    #[arg(long = "s3-ca-file", id = "s3_ca_file", value_name = "FILE")]
    pub(super) ca_file: Option<PathBuf>,
    /// S3 credentials in the format of ~/.aws/credentials [default: $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY]
    #[arg(
        long = "s3-credentials-file",
        id = "s3_credentials_file",
        value_name = "FILE"
    )]
    pub(super) credentials_file: Option<PathBuf>,
}

impl S3Flags {
    /// Takes what is not set from `other`. Credentials that were meant for one endpoint are not sent to another.
    pub(in crate::snapshot) fn or(self, other: Self) -> Self {
        if self.endpoint.is_some() && self.endpoint != other.endpoint {
            return self;
        }
        Self {
            bucket: self.bucket.or(other.bucket),
            endpoint: other.endpoint,
            prefix: self.prefix.or(other.prefix),
            region: self.region.or(other.region),
            ca_file: self.ca_file.or(other.ca_file),
            credentials_file: self.credentials_file.or(other.credentials_file),
        }
    }

    /// The flags that are paths.
    pub(in crate::snapshot) fn paths(&mut self) -> [&mut Option<PathBuf>; 2] {
        [&mut self.ca_file, &mut self.credentials_file]
    }

    /// Builds a client if a bucket is set.
    pub(in crate::snapshot) fn client(&self) -> anyhow::Result<Option<S3>> {
        let Some(name) = &self.bucket else {
            ensure!(
                *self == Self::default(),
                "the other --s3 flags need --s3-bucket"
            );
            return Ok(None);
        };
        let prefix = self.prefix.as_deref().unwrap_or_default().split('/');
        let prefix: Vec<&str> = prefix.filter(|part| !part.is_empty()).collect();
        ensure!(
            !prefix.iter().any(|part| [".", ".."].contains(part)),
            "--s3-prefix must not contain . or .. as a folder"
        );
        let bucket = self.locate(name)?;
        let credentials = credentials::load(self.credentials_file.as_deref())?;
        let tls = tls::HttpsOptions {
            authorities: self.ca_file.as_slice(),
            ..tls::HttpsOptions::default()
        };
        let tls = tls
            .client_config()
            .context("failed to load the CAs for S3")?;
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT)
            .user_agent(concat!("pintle/", env!("CARGO_PKG_VERSION")));
        Ok(Some(S3 {
            http: http.build().context("failed to build the S3 client")?,
            bucket,
            credentials,
            prefix: prefix.iter().flat_map(|part| [*part, "/"]).collect(),
            part_bytes: PART_BYTES,
        }))
    }

    fn locate(&self, name: &str) -> anyhow::Result<Bucket> {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        ensure!(
            name.len() >= 3 && name.chars().all(is_allowed),
            "--s3-bucket {name:?} is not the name of a bucket; a folder goes in --s3-prefix"
        );
        let region = self
            .region
            .clone()
            .or_else(|| credentials::variable("AWS_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let (endpoint, style) = match &self.endpoint {
            Some(endpoint) if endpoint.contains("://") => (endpoint.clone(), UrlStyle::Path),
            Some(host) => (format!("https://{host}"), UrlStyle::Path),
            None => {
                // Amazon's certificate covers only one label before the endpoint.
                let style = if name.contains('.') {
                    UrlStyle::Path
                } else {
                    UrlStyle::VirtualHost
                };
                (format!("https://s3.{region}.amazonaws.com"), style)
            }
        };
        let invalid = || anyhow!("--s3-endpoint must be an http or https URL without credentials");
        let url = Url::parse(&format!("{}/", endpoint.trim_end_matches('/'))).ok();
        let url = url.filter(|url| url.username().is_empty() && url.password().is_none());
        Bucket::new(url.ok_or_else(invalid)?, style, name.to_owned(), region).map_err(|_| invalid())
    }
}
