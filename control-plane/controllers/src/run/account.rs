//! Per-controller ServiceAccount credentials (`--use-service-account-credentials`), for least privilege.
//!
//! The Kubernetes bootstrap roles split permissions the way its code does: the controller manager may list and watch
//! everything, for the shared informers, but get almost nothing; a ServiceAccount may get and write what its controller
//! needs. So lists, watches and discovery use the manager's identity, and all other requests the ServiceAccount's.

#[cfg(test)]
mod tests;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use kube::client::Body;
use kube::{Client, Config};
use reconcile::discovery::Resource;
use reconcile::{Error, call};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The requested lifetime of a token.
const TOKEN_LIFETIME: Duration = Duration::from_secs(3600);
/// The fraction of that lifetime after which the token is renewed.
const RENEWED_AFTER: f64 = 0.8;
const NAMESPACE: &str = "kube-system";

/// A client that lists and watches as `manager`, and does all else as this account.
pub(super) fn client(config: &Config, manager: &Client, account: &'static str) -> Client {
    let service = Service(Arc::new(Account {
        config: config.clone(),
        manager: manager.clone(),
        name: account,
        current: Mutex::new(None),
    }));
    Client::new(service, "default")
}

struct Account {
    config: Config,
    manager: Client,
    name: &'static str,
    /// The client with the current token, and when to renew that.
    current: Mutex<Option<(Client, Instant)>>,
}

impl Account {
    async fn client(&self) -> Result<Client, Error> {
        let mut current = self.current.lock().await;
        if let Some((client, until)) = &*current
            && Instant::now() < *until
        {
            return Ok(client.clone());
        }
        let token = self.token().await?;
        let value = HeaderValue::from_str(&format!("Bearer {token}"));
        let value = value.map_err(|error| Error::Malformed(error.to_string()))?;
        let mut config = self.config.clone();
        config.auth_info = kube::config::AuthInfo::default();
        config.headers.push((AUTHORIZATION, value));
        let client = reconcile::client::connect(config)?;
        *current = Some((
            client.clone(),
            Instant::now() + TOKEN_LIFETIME.mul_f64(RENEWED_AFTER),
        ));
        Ok(client)
    }

    /// Requests a token, and creates the ServiceAccount if it does not exist.
    async fn token(&self) -> Result<String, Error> {
        let accounts = Resource::core("serviceaccounts", "ServiceAccount", true);
        let path = format!("{}/token", accounts.object(NAMESPACE, self.name));
        let request = json!({
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "spec": {"expirationSeconds": TOKEN_LIFETIME.as_secs()},
        });
        let mut response = call::create(&self.manager, &path, &request).await;
        if response.as_ref().is_err_and(Error::is_not_found) {
            let account = json!({
                "apiVersion": "v1",
                "kind": "ServiceAccount",
                "metadata": {"name": self.name, "namespace": NAMESPACE},
            });
            match call::create(&self.manager, &accounts.collection(NAMESPACE), &account).await {
                Err(error) if !error.is_already_exists() => return Err(error),
                Ok(_) | Err(_) => {}
            }
            response = call::create(&self.manager, &path, &request).await;
        }
        Ok(call::text(&response?, "/status/token").to_owned())
    }
}

#[derive(Clone)]
struct Service(Arc<Account>);

impl tower::Service<Request<Body>> for Service {
    type Response = Response<Body>;
    type Error = Box<dyn std::error::Error + Send + Sync>;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let account = self.0.clone();
        Box::pin(async move {
            if request.method() == Method::GET && !names_object(request.uri().path()) {
                return Ok(account.manager.send(request).await?);
            }
            let response = account.client().await?.send(request).await?;
            if response.status() == StatusCode::UNAUTHORIZED {
                // The account was deleted, or the store restored: the retry requests a new token.
                *account.current.lock().await = None;
            }
            Ok(response)
        })
    }
}

/// Whether a path names one object or its subresource, as opposed to a collection or a discovery document.
fn names_object(path: &str) -> bool {
    let segments: Vec<&str> = path.split('/').filter(|it| !it.is_empty()).collect();
    let rest = match segments.as_slice() {
        ["api", _, rest @ ..] | ["apis", _, _, rest @ ..] => rest,
        _ => return false,
    };
    match rest {
        [] | [_] => false,
        ["namespaces", _, last] => matches!(*last, "status" | "finalize"),
        _ => true,
    }
}
