//! Token controller: fills Secrets of type `kubernetes.io/service-account-token` with a legacy token, and deletes them
//! when their ServiceAccount is gone.
//!
//! It runs as the controller manager itself, because no ServiceAccount's role allows what it does.
//!
//! Source of the rules: Kubernetes, `pkg/controller/serviceaccount`.

#[cfg(test)]
mod tests;

use std::path::Path;

use anyhow::anyhow;
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use credentials::legacy::Claims;
use credentials::{SigningKey, secret_data};
use kube::Client;
use reconcile::call::{self, Propagation, delete_options, text};
use reconcile::discovery::Resource;
use reconcile::informer::{self, Change, Key, Store};
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use serde_json::Value;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::work::{WORKERS, work};

pub(crate) const NAME: &str = "serviceaccount-token-controller";
const SECRET_TYPE: &str = "kubernetes.io/service-account-token";
const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// The token controller.
#[derive(Debug)]
pub struct ServiceAccountTokens {
    key: SigningKey,
    root_ca: String,
}

impl ServiceAccountTokens {
    /// Signs with the PEM private key in `key_file`. Secrets get `root_ca` as their `ca.crt`, unless it is empty.
    ///
    /// # Errors
    /// The file cannot be read, or has no supported key.
    pub fn new(key_file: &Path, root_ca: &str) -> anyhow::Result<Self> {
        let path = key_file.display();
        let pem =
            osutil::fs::read_to_string(key_file).map_err(|error| anyhow!("{path}: {error}"))?;
        Ok(Self {
            key: SigningKey::parse(&pem).map_err(|error| anyhow!("{path}: {error}"))?,
            root_ca: root_ca.to_owned(),
        })
    }

    /// Reconciles a Secret that was last seen naming `account`. Both are read from the server, so that a stale cache
    /// never causes a deletion.
    async fn sync(&self, client: &Client, key: &Key, account: &str) -> Result<Next, Error> {
        let path = secrets().object(&key.namespace, &key.name);
        let account_path = accounts().object(&key.namespace, account);
        let Some(mut secret) = get(client, &path).await? else {
            call::edit(client, &account_path, |account| {
                Ok(remove_reference(account, &key.name))
            })
            .await?;
            return Ok(Next::Done);
        };
        // It has changed since, and is queued again for that.
        if secret["type"] != SECRET_TYPE || annotation(&secret, ACCOUNT_NAME) != account {
            return Ok(Next::Done);
        }
        let account = get(client, &account_path).await?;
        let written = match account.filter(|account| belongs_to(&secret, account)) {
            None => {
                let (uid, version) = (
                    text(&secret, "/metadata/uid"),
                    text(&secret, "/metadata/resourceVersion"),
                );
                let options = delete_options(Propagation::Background, uid, version);
                call::delete(client, &path, &options).await
            }
            Some(account) => {
                if !self.fill(&mut secret, &account)? {
                    return Ok(Next::Done);
                }
                call::replace(client, &path, &secret).await
            }
        };
        match written {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(Next::Done),
        }
    }

    /// Adds what a Secret lacks, and returns whether anything was missing. An existing token is never replaced.
    fn fill(&self, secret: &mut Value, account: &Value) -> Result<bool, Error> {
        let (namespace, uid) = (
            text(account, "/metadata/namespace"),
            text(account, "/metadata/uid"),
        );
        let mut missing = Vec::new();
        if secret_data(secret, "token").is_empty() {
            let claims = Claims {
                namespace,
                secret: text(secret, "/metadata/name"),
                account: text(account, "/metadata/name"),
                uid,
            };
            let token = self.key.sign(&claims.to_value());
            missing.push((
                "token",
                token.map_err(|error| Error::Malformed(error.to_string()))?,
            ));
        }
        if secret_data(secret, "namespace").is_empty() {
            missing.push(("namespace", namespace.to_owned()));
        }
        if !self.root_ca.is_empty() && secret_data(secret, "ca.crt") != self.root_ca {
            missing.push(("ca.crt", self.root_ca.clone()));
        }
        for (key, value) in &missing {
            secret["data"][*key] = STANDARD.encode(value).into();
        }
        secret["metadata"]["annotations"][ACCOUNT_UID] = uid.into();
        Ok(!missing.is_empty())
    }
}

#[async_trait]
impl Controller for ServiceAccountTokens {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue: Queue<(Key, String)> = Queue::default().named("serviceaccount_tokens_secret");
        // The name of each Secret's ServiceAccount.
        let tokens: Store<String> = Store::default();
        let has_tokens = Notify::new();
        let follow_secrets = informer::follow(
            informer::metadata_api(&client, &secrets(), ""),
            informer::config().fields(&format!("type={SECRET_TYPE}")),
            tokens.clone(),
            |secret| {
                let mut annotations = secret.metadata.annotations.unwrap_or_default();
                annotations.remove(ACCOUNT_NAME).unwrap_or_default()
            },
            |change: Change<String>| {
                if let Change::Applied(key, account) | Change::Deleted(key, account) = change {
                    has_tokens.notify_one();
                    queue.add((key, String::clone(&account)));
                }
            },
        );
        let on_account = |change: Change<()>| {
            let affected = match change {
                Change::Applied(..) => Vec::new(),
                Change::Deleted(deleted, _) => {
                    let mut within = tokens.within(&deleted.namespace);
                    within.retain(|(_, account)| **account == deleted.name);
                    within
                }
                // An account may have been deleted before this informer listed them.
                Change::Synced => tokens.all(),
            };
            for (key, account) in affected {
                queue.add((key, String::clone(&account)));
            }
        };
        let follow_accounts = informer::follow(
            informer::metadata_api(&client, &accounts(), ""),
            informer::config(),
            Store::default(),
            |_| (),
            on_account,
        );
        let keys = || {
            let all = tokens.all().into_iter();
            all.map(|(key, account)| (key, String::clone(&account)))
                .collect()
        };
        let working = work(
            &stop,
            &queue,
            WORKERS,
            NAME,
            keys,
            |(key, account): (Key, String)| {
                let client = &client;
                async move { self.sync(client, &key, &account).await }
            },
        );
        let mut follow_secrets = std::pin::pin!(follow_secrets);
        let mut working = std::pin::pin!(working);
        // Most clusters have no such Secret, and so need no informer of ServiceAccounts.
        tokio::select! {
            () = &mut follow_secrets => return Ok(()),
            stopped = &mut working => return stopped,
            () = has_tokens.notified() => {}
        }
        tokio::select! {
            () = follow_secrets => Ok(()),
            () = follow_accounts => Ok(()),
            stopped = working => stopped,
        }
    }
}

fn secrets() -> Resource {
    Resource::core("secrets", "Secret", true)
}

fn accounts() -> Resource {
    Resource::core("serviceaccounts", "ServiceAccount", true)
}

async fn get(client: &Client, path: &str) -> Result<Option<Value>, Error> {
    match call::get(client, path).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => found.map(Some),
    }
}

fn annotation<'a>(secret: &'a Value, key: &str) -> &'a str {
    secret["metadata"]["annotations"][key]
        .as_str()
        .unwrap_or_default()
}

/// A Secret that records the UID of an earlier account of the same name does not belong to the present one.
fn belongs_to(secret: &Value, account: &Value) -> bool {
    let uid = annotation(secret, ACCOUNT_UID);
    account["metadata"]["name"] == annotation(secret, ACCOUNT_NAME)
        && (uid.is_empty() || account["metadata"]["uid"] == uid)
}

/// Removes a Secret from an account's `secrets`, and returns whether it was there.
fn remove_reference(account: &mut Value, secret: &str) -> bool {
    let Some(references) = account.get_mut("secrets").and_then(Value::as_array_mut) else {
        return false;
    };
    let before = references.len();
    references.retain(|reference| reference["name"] != secret);
    references.len() != before
}
