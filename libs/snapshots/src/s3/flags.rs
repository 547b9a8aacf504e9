//! The flags that select an S3 bucket.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use backon::ExponentialBuilder;
use rusty_s3::{Bucket, UrlStyle};
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;
use url::Url;

use super::{S3, credentials};

const PART_BYTES: u64 = 8 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Includes the time to upload one part.
const READ_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Five retries, which wait for 8 to 16 s in all.
const BACKOFF: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(250))
    .with_max_times(5)
    .with_jitter();
/// Amazon's domains by the beginning of a region's name, where it is not `amazonaws.com`.
const DOMAINS: [(&str, &str); 2] = [("cn-", "amazonaws.com.cn"), ("eusc-", "amazonaws.eu")];

/// The credentials or CAs cannot be loaded. Unlike a mistake in the flags, this may pass.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct Unavailable(anyhow::Error);

/// Where requests name the bucket.
#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the flag explains them")]
pub enum Lookup {
    Auto,
    Dns,
    Path,
}

/// The flags that select an S3 bucket.
#[derive(clap::Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct S3Flags {
    /// S3 bucket that also holds the snapshots
    #[arg(long = "s3-bucket", id = "s3_bucket", value_name = "BUCKET")]
    pub bucket: Option<String>,
    /// URL of an S3-compatible server [default: Amazon S3 in the region]
    #[arg(long = "s3-endpoint", id = "s3_endpoint", value_name = "URL")]
    pub endpoint: Option<String>,
    /// Where requests name the bucket: in the host name (dns) or in the path [default: auto]
    #[arg(
        long = "s3-bucket-lookup-type",
        id = "s3_bucket_lookup_type",
        value_name = "TYPE",
        value_enum
    )]
    pub bucket_lookup_type: Option<Lookup>,
    /// Folder of the snapshots in the S3 bucket
    #[arg(long = "s3-prefix", id = "s3_prefix", value_name = "PREFIX")]
    pub prefix: Option<String>,
    /// Region of the S3 bucket [default: $AWS_REGION, $AWS_DEFAULT_REGION, or us-east-1]
    #[arg(long = "s3-region", id = "s3_region", value_name = "REGION")]
    pub region: Option<String>,
    /// PEM file with CAs to trust for the S3 endpoint, besides the system's
    #[arg(long = "s3-ca-file", id = "s3_ca_file", value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// S3 credentials in the format of ~/.aws/credentials [default: $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY]
    #[arg(
        long = "s3-credentials-file",
        id = "s3_credentials_file",
        value_name = "FILE"
    )]
    pub credentials_file: Option<PathBuf>,
}

impl S3Flags {
    /// Takes what is not set from `other`. Credentials that were meant for one endpoint are not sent to another.
    pub fn or(self, other: Self) -> Self {
        if self.endpoint.is_some() && self.endpoint != other.endpoint {
            return self;
        }
        Self {
            bucket: self.bucket.or(other.bucket),
            endpoint: other.endpoint,
            bucket_lookup_type: self.bucket_lookup_type.or(other.bucket_lookup_type),
            prefix: self.prefix.or(other.prefix),
            region: self.region.or(other.region),
            ca_file: self.ca_file.or(other.ca_file),
            credentials_file: self.credentials_file.or(other.credentials_file),
        }
    }

    /// The flags that are paths.
    pub fn paths(&mut self) -> [&mut Option<PathBuf>; 2] {
        [&mut self.ca_file, &mut self.credentials_file]
    }

    /// Builds a client if a bucket is set.
    pub fn client(&self) -> anyhow::Result<Option<S3>> {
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
        let (configured, own_host) = self.locate(name)?;
        let credentials =
            credentials::load(self.credentials_file.as_deref()).map_err(Unavailable)?;
        let tls = tls::HttpsOptions {
            authorities: self.ca_file.as_slice(),
            ..tls::HttpsOptions::default()
        };
        let tls = tls.client_config().context("failed to load the CAs for S3");
        let tls = tls.map_err(Unavailable)?;
        let http = || {
            let builder = reqwest::Client::builder()
                .tls_backend_preconfigured(tls.clone())
                .redirect(reqwest::redirect::Policy::none())
                .connect_timeout(CONNECT_TIMEOUT)
                .read_timeout(READ_TIMEOUT)
                .user_agent(concat!("pintle/", env!("CARGO_PKG_VERSION")));
            builder.build().context("failed to build the S3 client")
        };
        Ok(Some(S3 {
            http: http()?,
            abort_http: http()?,
            backoff: BACKOFF,
            configured,
            own_host,
            bucket: OnceCell::new(),
            credentials,
            prefix: prefix.iter().flat_map(|part| [*part, "/"]).collect(),
            part_bytes: PART_BYTES,
        }))
    }

    /// Returns the bucket below the endpoint, and the endpoint as the bucket's own host if it is named like that.
    fn locate(&self, name: &str) -> anyhow::Result<(Bucket, Option<Bucket>)> {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        ensure!(
            name.len() >= 3 && name.chars().all(is_allowed),
            "--s3-bucket {name:?} is not the name of a bucket; a folder goes in --s3-prefix"
        );
        let variables = ["AWS_REGION", "AWS_DEFAULT_REGION"];
        let region = self.region.clone();
        let region = region.or_else(|| variables.into_iter().find_map(credentials::variable));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let url = self.endpoint_url(&region)?;
        let style = match self.bucket_lookup_type {
            Some(Lookup::Dns) => UrlStyle::VirtualHost,
            // Amazon's certificate covers only one label before the endpoint.
            None | Some(Lookup::Auto) if self.endpoint.is_none() && !name.contains('.') => {
                UrlStyle::VirtualHost
            }
            _ => UrlStyle::Path,
        };
        let own_host = || {
            let mut parent = url.clone();
            let host = url.domain()?.strip_prefix(name)?.strip_prefix('.')?;
            parent.set_host(Some(host)).ok()?;
            Bucket::new(
                parent,
                UrlStyle::VirtualHost,
                name.to_owned(),
                region.clone(),
            )
            .ok()
        };
        let may_be_own = self.endpoint.is_some() && self.bucket_lookup_type != Some(Lookup::Path);
        let own_host = may_be_own.then(own_host).flatten();
        let bucket = Bucket::new(url, style, name.to_owned(), region);
        let bucket = bucket.map_err(|_| {
            anyhow!("--s3-bucket-lookup-type dns needs a host name in --s3-endpoint")
        })?;
        Ok((bucket, own_host))
    }

    fn endpoint_url(&self, region: &str) -> anyhow::Result<Url> {
        let endpoint = match &self.endpoint {
            Some(endpoint) if endpoint.contains("://") => endpoint.clone(),
            Some(host) => format!("https://{host}"),
            None => {
                let is_allowed = |it: char| it.is_ascii_alphanumeric() || it == '-';
                ensure!(
                    !region.is_empty() && region.chars().all(is_allowed),
                    "{region:?} is not the name of a region; a server's address goes in --s3-endpoint"
                );
                let domain = DOMAINS.iter().find(|it| region.starts_with(it.0));
                format!(
                    "https://s3.{region}.{}",
                    domain.map_or("amazonaws.com", |it| it.1)
                )
            }
        };
        let url = Url::parse(&format!("{}/", endpoint.trim_end_matches('/'))).ok();
        let url = url.filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.filter(|url| url.username().is_empty() && url.password().is_none());
        url.context("--s3-endpoint must be an http or https URL without credentials")
    }
}
