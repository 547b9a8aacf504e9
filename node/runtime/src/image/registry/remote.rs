//! OCI distribution API client for one repository at one registry endpoint.
//!
//! (The `oci-client` crate panics on a host without trusted CAs, authenticates again before every request, and hides
//! why a registry rejected the credentials.)

use std::sync::Arc;

use proto::cri::AuthConfig;
use reqwest::header::{ACCEPT, HeaderMap, HeaderValue, RANGE};
use reqwest::{Method, Response, Url};

use super::access::Credentials;
use super::body;
use super::hosts::Endpoint;
use super::retry::{Cause, Failure};
use super::transport::Transport;
use crate::image::Error;
use crate::image::digest::Digest;
use crate::image::local_host::HostThread;
use crate::image::reference::{Reference, Version};

/// The largest manifest or config, as in containerd.
const MAX_DOCUMENT: usize = 8 << 20;
const MANIFESTS: &str = "application/vnd.docker.distribution.manifest.v2+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, */*";

/// A client for one repository at one registry endpoint.
pub(super) struct Remote {
    transport: Transport,
    location: Location,
}

enum Location {
    Repository {
        /// `https://host/v2/repository`
        url: String,
        /// The registry that this mirror stands for.
        mirror_of: Option<String>,
    },
    /// A single blob outside of any registry.
    External(Url),
}

impl Remote {
    pub(super) fn new(
        reference: &Reference,
        endpoint: &Endpoint,
        auth: &AuthConfig,
        host: Option<Arc<HostThread>>,
    ) -> Result<Self, Error> {
        let credentials = Credentials::of(auth, &endpoint.host)?;
        Ok(Self {
            transport: Transport::new(endpoint, Some(credentials), &reference.repository, host)?,
            location: Location::Repository {
                url: format!("{}/{}", endpoint.url, reference.repository),
                mirror_of: endpoint.mirror.then(|| reference.host.clone()),
            },
        })
    }

    /// A client for one of a descriptor's `urls`. It has none of the registry's credentials, headers and certificates.
    /// Nor does it fetch a token: an image could have the node ask any service for one, and pass it on.
    pub(super) fn external(
        reference: &Reference,
        url: &Url,
        host: Option<Arc<HostThread>>,
    ) -> Result<Self, Error> {
        let endpoint = Endpoint::default();
        Ok(Self {
            transport: Transport::new(&endpoint, None, &reference.repository, host)?,
            location: Location::External(url.clone()),
        })
    }

    /// The digest of a version by a HEAD request, which Docker Hub does not count as a pull. `None` means that only a
    /// GET can tell: not all registries implement HEAD, and its errors have no message.
    pub(super) async fn head(&self, version: &Version) -> Result<Option<Digest>, Failure> {
        let response = match self.request(Method::HEAD, &manifest_path(version), 0).await {
            Ok(response) => response,
            Err(failure) if is_final(&failure) => return Err(failure),
            Err(_) => return Ok(None),
        };
        let digest = response.headers().get("docker-content-digest");
        Ok(match version {
            Version::Digest(digest) => Some(digest.clone()),
            Version::Tag(_) => digest.and_then(|digest| Digest::parse(digest.to_str().ok()?)),
        })
    }

    /// The manifest or index of a version, in one attempt.
    pub(super) async fn get(&self, version: &Version) -> Result<Vec<u8>, Failure> {
        let response = self
            .request(Method::GET, &manifest_path(version), 0)
            .await?;
        let bytes = body::read(response, MAX_DOCUMENT).await?;
        if let Version::Digest(digest) = version {
            Error::compare(&Digest::of(&bytes), digest)?;
        }
        Ok(bytes)
    }

    /// Downloads a small blob into memory.
    pub(super) async fn blob(&self, digest: &Digest) -> Result<Vec<u8>, Failure> {
        let bytes = body::read(self.open_blob(digest, 0).await?, MAX_DOCUMENT).await?;
        Error::compare(&Digest::of(&bytes), digest)?;
        Ok(bytes)
    }

    /// The scheme, host and port of a registry. Other hosts have none: their responses say nothing about a digest.
    pub(super) fn origin(&self) -> Option<String> {
        match &self.location {
            Location::Repository { url, .. } => {
                Some(Url::parse(url).ok()?.origin().ascii_serialization())
            }
            Location::External(_) => None,
        }
    }

    /// Fails unless this pull may download a blob.
    pub(super) async fn check_access(&self, digest: &Digest) -> Result<(), Failure> {
        match self
            .request(Method::HEAD, &format!("blobs/{digest}"), 0)
            .await
        {
            Err(failure) if !is_final(&failure) => self.open_blob(digest, 0).await.map(drop),
            result => result.map(drop),
        }
    }

    /// Requests a blob from an offset.
    pub(super) async fn open_blob(&self, digest: &Digest, from: u64) -> Result<Response, Failure> {
        self.request(Method::GET, &format!("blobs/{digest}"), from)
            .await
    }

    async fn request(&self, method: Method, path: &str, from: u64) -> Result<Response, Failure> {
        let mut headers = HeaderMap::new();
        if path.starts_with("manifests/") {
            headers.insert(ACCEPT, HeaderValue::from_static(MANIFESTS));
        }
        if from > 0 {
            let range = HeaderValue::try_from(format!("bytes={from}-"));
            headers.insert(RANGE, range.expect("a range is ASCII"));
        }
        self.transport
            .request(method, &self.url(path)?, headers)
            .await
    }

    fn url(&self, path: &str) -> Result<Url, Error> {
        match &self.location {
            Location::External(url) => Ok(url.clone()),
            Location::Repository { url, mirror_of } => {
                let mut url = Url::parse(&format!("{url}/{path}"))
                    .map_err(|error| Error::Unusable(format!("invalid registry URL: {error}")))?;
                if let Some(registry) = mirror_of {
                    url.query_pairs_mut().append_pair("ns", registry);
                }
                Ok(url)
            }
        }
    }
}

/// Whether a GET request would fail as this HEAD request has.
fn is_final(failure: &Failure) -> bool {
    failure.retry.is_some()
        || matches!(
            failure.cause,
            Cause::Network | Cause::Certificate | Cause::Unauthorized
        )
}

fn manifest_path(version: &Version) -> String {
    match version {
        Version::Tag(tag) => format!("manifests/{tag}"),
        Version::Digest(digest) => format!("manifests/{digest}"),
    }
}
