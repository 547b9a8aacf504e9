//! Fallback between the endpoints of a pull, which each manifest and blob goes through on its own.
//!
//! All endpoints get one attempt before any gets a second, so a mirror that fails delays nothing. One that was
//! unreachable is asked again only when all others have failed, so a pull that succeeds waits for it once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use proto::cri::AuthConfig;
use reqwest::Url;
use tokio::sync::OnceCell;

use super::hosts::Endpoint;
use super::remote::Remote;
use super::retry::{Backoff, Cause, Failure};
use crate::image::Error;
use crate::image::digest::Digest;
use crate::image::local_host::HostThread;
use crate::image::reference::{Reference, Version};

/// How many of a descriptor's `urls` are tried.
const MAX_URLS: usize = 8;

/// The endpoints of one pull, in their configured order.
pub(super) struct Sources {
    reference: Reference,
    auth: AuthConfig,
    endpoints: Vec<Source>,
    host: Option<Arc<HostThread>>,
}

#[derive(Default)]
struct Source {
    endpoint: Endpoint,
    /// One of a descriptor's `urls`, instead of the endpoint.
    external: Option<Url>,
    /// Created at its first use, since that reads all trusted CAs.
    remote: OnceCell<Arc<Remote>>,
    is_unreachable: AtomicBool,
}

impl Sources {
    pub(super) fn new(
        reference: &Reference,
        endpoints: Vec<Endpoint>,
        auth: &AuthConfig,
        host: Option<HostThread>,
    ) -> Self {
        let source = |endpoint| Source {
            endpoint,
            ..Source::default()
        };
        Self {
            reference: reference.clone(),
            auth: auth.clone(),
            endpoints: endpoints.into_iter().map(source).collect(),
            host: host.map(Arc::new),
        }
    }

    /// Sends a request to the endpoints that are trusted to resolve the reference, until it succeeds.
    pub(super) async fn resolve<T, F>(
        &self,
        request: impl Fn(Arc<Remote>) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let is_digest = matches!(self.reference.version, Version::Digest(_));
        let mut sources: Vec<&Source> = self.endpoints.iter().collect();
        sources.retain(|source| source.endpoint.resolves || is_digest);
        if sources.is_empty() {
            return Err(Error::Registry("no resolve endpoints available".to_owned()).into());
        }
        self.first_success(&sources, &request).await
    }

    /// Sends a request for content to the endpoints, and to its `urls` once all retries there have failed.
    pub(super) async fn fetch<T, F>(
        &self,
        urls: &[String],
        request: impl Fn(Arc<Remote>) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let failure = match self.fetch_from_endpoints(&request).await {
            Err(failure) if failure.cause != Cause::Local => failure,
            result => return result,
        };
        let external = external_sources(urls);
        if external.is_empty() {
            return Err(failure);
        }
        let external: Vec<&Source> = external.iter().collect();
        match self.first_success(&external, &request).await {
            // That the endpoints lack such content is to be expected, and explains nothing.
            Err(last) if failure.cause != Cause::NotFound && failure.cause >= last.cause => {
                Err(failure)
            }
            result => result,
        }
    }

    async fn fetch_from_endpoints<T, F>(
        &self,
        request: impl Fn(Arc<Remote>) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let (unreachable, reachable): (Vec<&Source>, Vec<&Source>) = self
            .endpoints
            .iter()
            .filter(|source| source.endpoint.pulls)
            .partition(|source| source.is_unreachable.load(Ordering::Relaxed));
        if reachable.is_empty() {
            return self.first_success(&unreachable, &request).await;
        }
        match self.first_success(&reachable, &request).await {
            Err(failure) if failure.cause != Cause::Local => self
                .first_success(&unreachable, &request)
                .await
                .or(Err(failure)),
            result => result,
        }
    }

    /// Asks the leading mirrors that may not resolve tags for a manifest, which spares the registry's rate limit.
    pub(super) async fn mirrored_manifest(&self, digest: Digest) -> Option<Vec<u8>> {
        let version = &Version::Digest(digest);
        let request = |remote: Arc<Remote>| async move { remote.get(version).await };
        for source in &self.endpoints {
            if source.endpoint.resolves {
                break;
            }
            if let Ok(document) = self.attempt(source, &request).await {
                return Some(document);
            }
        }
        None
    }

    /// Goes round the sources for as long as one fails transiently and the backoff allows.
    async fn first_success<T, F>(
        &self,
        sources: &[&Source],
        request: &impl Fn(Arc<Remote>) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let mut failures: Vec<Option<Failure>> = sources.iter().map(|_| None).collect();
        let mut backoff = Backoff::default();
        // Retry the failures whose delay has elapsed.
        let mut waited = None;
        loop {
            for (source, last) in sources.iter().zip(&mut failures) {
                if last
                    .as_ref()
                    .is_some_and(|last| last.retry.is_none() || last.retry > waited)
                {
                    continue;
                }
                match self.attempt(source, request).await {
                    Err(failure) if failure.cause != Cause::Local => *last = Some(failure),
                    result => return result,
                }
            }
            waited = failures.iter().flatten().filter_map(|it| it.retry).min();
            if !backoff.wait(waited).await {
                break;
            }
        }
        // A tie goes to the last endpoint, which is the registry itself.
        let worst = failures.into_iter().flatten().max_by_key(|it| it.cause);
        Err(worst.unwrap_or_else(|| {
            Error::Registry("no endpoint has the capability pull".to_owned()).into()
        }))
    }

    async fn attempt<T, F>(
        &self,
        source: &Source,
        request: &impl Fn(Arc<Remote>) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let create = || async { self.remote(source).await.map(Arc::new) };
        let remote = source.remote.get_or_try_init(create).await?;
        let result = request(Arc::clone(remote)).await;
        let mut is_unreachable = false;
        if let Err(failure) = &result {
            tracing::debug!(url = source.endpoint.url, error = %failure.error, "failed to fetch from registry endpoint");
            is_unreachable = failure.cause <= Cause::Certificate;
        }
        source
            .is_unreachable
            .store(is_unreachable, Ordering::Relaxed);
        result
    }

    async fn remote(&self, source: &Source) -> Result<Remote, Error> {
        let host = self.host.clone();
        if let Some(url) = &source.external {
            return Remote::external(&self.reference, url, host);
        }
        let reference = self.reference.clone();
        let endpoint = source.endpoint.clone();
        let auth = self.auth.clone();
        let create = async move { Remote::new(&reference, &endpoint, &auth, host) };
        match &self.host {
            Some(host) if source.endpoint.has_files_on_host => host.run(create).await?,
            _ => create.await,
        }
    }
}

fn external_sources(urls: &[String]) -> Vec<Source> {
    urls.iter()
        .filter_map(|url| Url::parse(url).ok())
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .take(MAX_URLS)
        .map(|url| Source {
            external: Some(url),
            ..Source::default()
        })
        .collect()
}
