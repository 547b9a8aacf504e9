//! The CAs of clients and of the front proxy: from flags, or else from the ConfigMap that the API server publishes.
//!
//! The ConfigMap is read when a client presents a certificate, so health checks never depend on the API server.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use kube::Client;
use reconcile::{FailureLog, call};
use rustls::pki_types::CertificateDer;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::{Authorities, User};
use crate::error::PathFlagError;
use crate::flags::ServingFlags;

const CONFIG_MAP: &str =
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
/// How long the ConfigMap is cached.
const TTL: Duration = Duration::from_secs(30);
/// How long a request waits for the ConfigMap.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Whose certificates are trusted.
#[derive(Clone, Default)]
pub(crate) struct Trust {
    pub(crate) clients: Option<Arc<Authorities>>,
    pub(crate) front_proxy: Option<Arc<FrontProxy>>,
}

/// A proxy that authenticates users itself, and names them in headers.
pub(crate) struct FrontProxy {
    authorities: Authorities,
    /// The common names that its certificate may have; any if empty.
    allowed_names: Vec<String>,
    user_headers: Vec<String>,
    uid_headers: Vec<String>,
    group_headers: Vec<String>,
    extra_prefixes: Vec<String>,
}

/// The source of the current [`Trust`].
pub(crate) struct TrustSource {
    of_flags: Trust,
    /// Present if the ConfigMap is needed.
    client: Option<Client>,
    /// The last result, and when it expires.
    cached: Mutex<(Trust, Instant)>,
    failures: FailureLog,
}

impl TrustSource {
    /// Reads the CA files of the flags. `client` looks up the CAs that they do not set.
    pub(crate) fn new(flags: &ServingFlags, client: Option<Client>) -> Result<Self, PathFlagError> {
        let read = |flag: &str, path: Option<&Path>| {
            let Some(path) = path else { return Ok(None) };
            let read = osutil::fs::read_to_string(path).and_then(|pem| Authorities::parse(&pem));
            read.map(Some)
                .map_err(|error| PathFlagError::new(flag, path, error))
        };
        let clients = read("client-ca-file", flags.client_ca_file.as_deref())?;
        let proxies = flags.requestheader_client_ca_file.as_deref();
        let front_proxy =
            read("requestheader-client-ca-file", proxies)?.map(|authorities| FrontProxy {
                authorities,
                allowed_names: flags.requestheader_allowed_names.clone(),
                user_headers: flags.requestheader_username_headers.clone(),
                uid_headers: flags.requestheader_uid_headers.clone(),
                group_headers: flags.requestheader_group_headers.clone(),
                extra_prefixes: flags.requestheader_extra_headers_prefix.clone(),
            });
        let is_complete = clients.is_some() && front_proxy.is_some();
        let of_flags = Trust {
            clients: clients.map(Arc::new),
            front_proxy: front_proxy.map(Arc::new),
        };
        Ok(Self {
            client: client.filter(|_| !is_complete && !flags.authentication_skip_lookup),
            cached: Mutex::new((of_flags.clone(), Instant::now())),
            of_flags,
            failures: FailureLog::default(),
        })
    }

    /// The current CAs. If the ConfigMap cannot be read, the previous ones stay.
    pub(crate) async fn get(&self) -> Trust {
        let mut cached = self.cached.lock().await;
        if let Some(client) = self.client.as_ref().filter(|_| Instant::now() >= cached.1) {
            let found = call::within(TIMEOUT, call::get(client, CONFIG_MAP)).await;
            self.failures
                .track("look up the client CAs", CONFIG_MAP, &found);
            if let Ok(found) = found {
                *cached = (self.complete(&found["data"]), Instant::now() + TTL);
            }
        }
        cached.0.clone()
    }

    fn complete(&self, data: &Value) -> Trust {
        let authorities = |key: &str| Authorities::parse(data[key].as_str()?).ok();
        let list = |key: &str| -> Vec<String> {
            let text = data[format!("requestheader-{key}")].as_str();
            serde_json::from_str(text.unwrap_or_default()).unwrap_or_default()
        };
        let front_proxy = || {
            Some(Arc::new(FrontProxy {
                authorities: authorities("requestheader-client-ca-file")?,
                allowed_names: list("allowed-names"),
                user_headers: list("username-headers"),
                uid_headers: list("uid-headers"),
                group_headers: list("group-headers"),
                extra_prefixes: list("extra-headers-prefix"),
            }))
        };
        let known = self.of_flags.clone();
        Trust {
            clients: known
                .clients
                .or_else(|| authorities("client-ca-file").map(Arc::new)),
            front_proxy: known.front_proxy.or_else(front_proxy),
        }
    }
}

impl FrontProxy {
    /// The user that the headers name, if `chain` is this proxy's.
    pub(crate) fn user(
        &self,
        headers: &HeaderMap,
        chain: &[CertificateDer<'static>],
    ) -> Option<User> {
        let proxy = self.authorities.user(chain).ok()?;
        if !self.allowed_names.is_empty() && !self.allowed_names.contains(&proxy.name) {
            return None;
        }
        let values = |names: &[String]| -> Vec<String> {
            let all = names.iter().flat_map(|name| headers.get_all(name.as_str()));
            let all = all.filter_map(|value| value.to_str().ok());
            all.filter(|value| !value.is_empty())
                .map(str::to_owned)
                .collect()
        };
        let mut user = User {
            name: values(&self.user_headers).into_iter().next()?,
            uid: values(&self.uid_headers)
                .into_iter()
                .next()
                .unwrap_or_default(),
            groups: values(&self.group_headers),
            ..User::default()
        };
        user.groups.push("system:authenticated".to_owned());
        for prefix in &self.extra_prefixes {
            for name in headers.keys().map(http::HeaderName::as_str) {
                if let Some(key) = name.strip_prefix(&prefix.to_lowercase()) {
                    let key = percent_encoding::percent_decode_str(key).decode_utf8_lossy();
                    user.extra
                        .insert(key.into_owned(), values(&[name.to_owned()]));
                }
            }
        }
        Some(user)
    }
}
