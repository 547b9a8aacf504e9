//! Publishes the `extension-apiserver-authentication` ConfigMap, whose CA bundles and header names let extension API
//! servers authenticate this server and its clients (Kubernetes' `clusterauthenticationtrust`).
//!
//! Several API servers may each publish their own settings, so only expired certificates are ever removed.

use std::collections::BTreeMap;
use std::path::Path;

use api::pem;
use api::status::Reason;
use jiff::Timestamp;
use serde_json::{Value, json};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::authn::FrontProxy;
use crate::cache::Entry;
use crate::fault::Result;
use crate::flags::Flags;
use crate::health::Step;
use crate::retry::Retry;
use crate::server::{Gvr, Server};

const NAMESPACE: &str = "kube-system";
const NAME: &str = "extension-apiserver-authentication";
const KEY: &str = "kube-system/extension-apiserver-authentication";
const CONFIG_MAPS: Gvr<'_> = Gvr::new("", "v1", "configmaps");
/// How long a certificate stays published after it expires, in seconds.
const GRACE: i64 = 5 * 60;

/// The ConfigMap's `data`.
type Data = BTreeMap<String, String>;

/// The CA bundles and header names that this server contributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trust {
    /// CA bundles in PEM, by ConfigMap key.
    ca_bundles: BTreeMap<&'static str, String>,
    /// The request header names and the allowed client names.
    lists: BTreeMap<&'static str, Vec<String>>,
}

impl Trust {
    /// Reads the CA bundles and front proxy settings that the flags configure.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn new(flags: &Flags, proxy: Option<&FrontProxy>) -> std::io::Result<Self> {
        let mut result = Self::default();
        let mut read = |key, path: Option<&Path>| {
            if let Some(path) = path {
                result
                    .ca_bundles
                    .insert(key, osutil::fs::read_to_string(path)?);
            }
            Ok::<_, std::io::Error>(())
        };
        read("client-ca-file", flags.client_ca_file.as_deref())?;
        let Some(proxy) = proxy else {
            return Ok(result);
        };
        let file = flags.requestheader_client_ca_file.as_deref();
        read("requestheader-client-ca-file", file)?;
        result.lists = BTreeMap::from([
            ("requestheader-allowed-names", proxy.allowed.clone()),
            ("requestheader-extra-headers-prefix", proxy.extras.clone()),
            ("requestheader-group-headers", proxy.groups.clone()),
            ("requestheader-uid-headers", proxy.uids.clone()),
            ("requestheader-username-headers", proxy.names.clone()),
        ]);
        Ok(result)
    }

    /// Merges this server's settings into the published data. `now` is in seconds since 1970.
    pub(super) fn combined(&self, published: &Data, now: i64) -> Data {
        let mut result = published.clone();
        for (key, own) in &self.ca_bundles {
            let known = published.get(*key).map(String::as_str).unwrap_or_default();
            result.insert((*key).to_owned(), certificates([known, own], now));
        }
        for (key, own) in &self.lists {
            let known = published.get(*key).map(String::as_str).unwrap_or_default();
            let mut all: Vec<String> = serde_json::from_str(known).unwrap_or_default();
            for name in own {
                if !all.contains(name) {
                    all.push(name.clone());
                }
            }
            result.insert((*key).to_owned(), json!(all).to_string());
        }
        result
    }
}

/// Merges PEM bundles, dropping duplicate and expired certificates.
fn certificates(texts: [&str; 2], now: i64) -> String {
    let mut seen: Vec<Vec<u8>> = Vec::new();
    let mut result = String::new();
    for block in texts.into_iter().flat_map(pem::blocks) {
        if block.label != pem::CERTIFICATE || block.has_headers {
            continue;
        }
        let ends = X509Certificate::from_der(&block.der)
            .map(|(_, parsed)| parsed.validity().not_after.timestamp());
        if ends.is_ok_and(|ends| ends + GRACE > now) && !seen.contains(&block.der) {
            result.push_str(&block.text);
            seen.push(block.der);
        }
    }
    result
}

/// Publishes the ConfigMap, and again whenever it is changed, for as long as the future is polled.
pub(super) async fn keep(server: &Server, trust: &Trust) {
    let cache = &server.cache;
    cache.filled().await;
    let namespaces = cache.snapshot("namespaces");
    if namespaces.get(NAMESPACE).is_none() {
        let mut cursor = cache.bucket("namespaces").follow_on(&namespaces);
        cursor
            .more_of(|entry: &Entry| *entry.key == *NAMESPACE)
            .await;
    }
    drop(namespaces);
    let mut retry = Retry::new("publish the extension-apiserver-authentication ConfigMap");
    loop {
        let snapshot = cache.snapshot("configmaps");
        let mut cursor = cache.bucket("configmaps").follow_on(&snapshot);
        let found = snapshot.get(KEY).and_then(|entry| entry.tree().ok());
        let published = publish(server, trust, found.as_ref()).await;
        // Also after a failure: a server with a full store must become ready.
        server.shared().startup.finish(Step::AuthenticationInfo);
        if let Err(error) = published {
            let delay = retry.failed(&error);
            tokio::time::sleep(delay).await;
            continue;
        }
        retry.succeeded();
        cursor.more_of(|entry: &Entry| *entry.key == *KEY).await;
    }
}

async fn publish(server: &Server, trust: &Trust, found: Option<&Value>) -> Result<()> {
    let now = Timestamp::now().as_second();
    let data = |object: &Value| -> Data {
        let data = object["data"].clone();
        serde_json::from_value(data).unwrap_or_default()
    };
    let Some(found) = found else {
        let object = json!({
            "metadata": {"namespace": NAMESPACE, "name": NAME},
            "data": trust.combined(&Data::new(), now),
        });
        return match server.create_own(CONFIG_MAPS, object).await {
            // Another server created it first; the watch event triggers another sync.
            Err(status) if status.reason != Reason::AlreadyExists => Err(status),
            _ => Ok(()),
        };
    };
    if trust.combined(&data(found), now) == data(found) {
        return Ok(());
    }
    let change = |object: &mut Value| {
        object["data"] = json!(trust.combined(&data(object), now));
    };
    server
        .change_own(CONFIG_MAPS, NAMESPACE, NAME, "", change)
        .await
}
