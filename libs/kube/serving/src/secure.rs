//! The HTTPS port of the controller manager and the scheduler: `/healthz`, `/livez`, `/readyz` and `/metrics`.
//!
//! Status codes and messages are those of Kubernetes. Leader and candidates both serve it.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use http::request::Parts;
use http::{Method, StatusCode};
use kube::Client;
use reconcile::process::{self, Failure};
use serde_json::json;
use telemetry::health::HealthMetrics;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::auth::trust::{Trust, TrustSource};
use crate::auth::{Authenticator, Authorizer, Target, User};
use crate::certificate::Acceptor;
use crate::error::PathFlagError;
use crate::flags::ServingFlags;
use crate::metrics;
use crate::server::{Chain, Port, Response, not_found, respond, text};

/// A running server; dropping it closes the port.
#[derive(Debug)]
pub struct Running {
    _task: JoinSet<()>,
}

/// Starts the server of the named component, unless `--secure-port` is 0. `/readyz` fails once `stop` is cancelled.
///
/// # Errors
/// A file is unreadable or invalid, or the port that `--secure-port` names is in use. A default port that is in use
/// is only a warning.
pub async fn start(
    flags: &ServingFlags,
    component: &str,
    default_port: u16,
    stop: &CancellationToken,
) -> Result<Running, Failure> {
    let mut task = JoinSet::new();
    let port = flags.secure_port.unwrap_or(default_port);
    if port == 0 {
        return Ok(Running { _task: task });
    }
    let tokens = delegate("authentication", flags.authentication_kubeconfig.as_deref()).await?;
    let reviews = delegate("authorization", flags.authorization_kubeconfig.as_deref()).await?;
    let allowed_ttl = flags.authorization_webhook_cache_authorized_ttl;
    let denied_ttl = flags.authorization_webhook_cache_unauthorized_ttl;
    let handler = Arc::new(Handler {
        trust: TrustSource::new(flags, tokens.clone())?,
        authenticator: Authenticator::new(
            tokens,
            flags.authentication_token_webhook_cache_ttl,
            true,
        ),
        authorizer: reviews.map(|client| Authorizer::new(client, allowed_ttl, denied_ttl)),
        open_paths: flags.authorization_always_allow_paths.clone(),
        checks: HealthMetrics::default(),
        stop: stop.clone(),
    });
    let acceptor = Acceptor::new(flags, component)?;
    let address = SocketAddr::new(flags.bind_address, port);
    let port = Port::bind(address, "--secure-port", flags.secure_port.is_some()).await?;
    task.spawn(async move {
        let handle = move |request, chain| handler.clone().handle(request, chain);
        match port.serve(Some(acceptor.tls()), handle).await {}
    });
    Ok(Running { _task: task })
}

/// The client of `--<purpose>-kubeconfig`, or else of the pod's ServiceAccount, if there is one.
async fn delegate(
    purpose: &str,
    kubeconfig: Option<&Path>,
) -> Result<Option<Client>, PathFlagError> {
    match (process::client(kubeconfig, None).await, kubeconfig) {
        (Ok(client), _) => Ok(Some(client)),
        (Err(error), Some(path)) => Err(PathFlagError::new(
            &format!("{purpose}-kubeconfig"),
            path,
            error,
        )),
        (Err(_), None) => {
            tracing::info!(
                "without --{purpose}-kubeconfig, {purpose} is not delegated to the API server"
            );
            Ok(None)
        }
    }
}

struct Handler {
    trust: TrustSource,
    authenticator: Authenticator,
    authorizer: Option<Authorizer>,
    open_paths: Vec<String>,
    checks: HealthMetrics,
    stop: CancellationToken,
}

impl Handler {
    async fn handle(self: Arc<Self>, request: Parts, chain: Chain) -> Response {
        let Some(user) = self.authenticate(&request, &chain).await else {
            return failure(StatusCode::UNAUTHORIZED, "Unauthorized", "Unauthorized");
        };
        let (verb, path) = (verb(&request.method), request.uri.path());
        match self.authorize(&user, verb, path).await {
            Some(true) => {}
            Some(false) => {
                let message = format!(
                    "forbidden: User {:?} cannot {verb} path {path:?}",
                    user.name
                );
                return failure(StatusCode::FORBIDDEN, "Forbidden", &message);
            }
            None => {
                let message = "Internal error occurred: the SubjectAccessReview failed";
                return failure(StatusCode::INTERNAL_SERVER_ERROR, "InternalError", message);
            }
        }
        let query = request.uri.query().unwrap_or_default();
        let ping = ("ping", true);
        let check = |checks: &[(&str, bool)]| {
            for (name, has_passed) in checks {
                self.checks.record(&path[1..], name, *has_passed);
            }
            health(path, query, checks)
        };
        match path {
            "/metrics" => metrics::response(),
            "/metrics/slis" => respond(StatusCode::OK, metrics::MEDIA, self.checks.render()),
            "/healthz" | "/livez" => check(&[ping]),
            "/readyz" => check(&[ping, ("shutdown", !self.stop.is_cancelled())]),
            _ => not_found(),
        }
    }

    async fn authenticate(&self, request: &Parts, chain: &Chain) -> Option<User> {
        let trust = if chain.is_empty() {
            Trust::default()
        } else {
            self.trust.get().await
        };
        if let Some(user) = trust
            .front_proxy
            .as_ref()
            .and_then(|proxy| proxy.user(&request.headers, chain))
        {
            return Some(user);
        }
        // Without any CA, a client certificate is ignored rather than invalid.
        let chain: &[_] = if trust.clients.is_some() { chain } else { &[] };
        self.authenticator
            .user(&request.headers, chain, trust.clients.as_deref())
            .await
    }

    async fn authorize(&self, user: &User, verb: &'static str, path: &str) -> Option<bool> {
        let covers = |pattern: &String| {
            let (pattern, path) = (
                pattern.trim_start_matches('/'),
                path.trim_start_matches('/'),
            );
            let prefix = pattern.strip_suffix('*');
            prefix.map_or(pattern == path, |prefix| path.starts_with(prefix))
        };
        if self.open_paths.iter().any(covers)
            || user.groups.iter().any(|group| group == "system:masters")
        {
            return Some(true);
        }
        match &self.authorizer {
            Some(authorizer) => {
                authorizer
                    .allows(user, verb, Target::Path(path.to_owned()))
                    .await
            }
            None => Some(false),
        }
    }
}

/// The verb of a request for a non-resource URL.
fn verb(method: &Method) -> &'static str {
    let verbs = ["get", "head", "post", "put", "patch", "delete", "options"];
    let found = verbs
        .into_iter()
        .find(|verb| verb.eq_ignore_ascii_case(method.as_str()));
    found.unwrap_or_default()
}

/// The response of a health endpoint with these checks and their results.
fn health(path: &str, query: &str, checks: &[(&str, bool)]) -> Response {
    let is_healthy = checks.iter().all(|(_, passes)| *passes);
    if is_healthy && !query.split('&').any(|pair| pair.starts_with("verbose")) {
        return text(StatusCode::OK, "ok");
    }
    let line = |(name, passes): &(&str, bool)| match passes {
        true => format!("[+]{name} ok\n"),
        false => format!("[-]{name} failed: reason withheld\n"),
    };
    let (lines, name) = (checks.iter().map(line).collect::<String>(), &path[1..]);
    match is_healthy {
        true => text(StatusCode::OK, format!("{lines}{name} check passed\n")),
        false => text(
            StatusCode::INTERNAL_SERVER_ERROR,
            format!("{lines}{name} check failed\n"),
        ),
    }
}

/// A response with a `Status` object.
fn failure(code: StatusCode, reason: &str, message: &str) -> Response {
    let mut status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": message, "reason": reason, "code": code.as_u16(),
    });
    if code == StatusCode::FORBIDDEN {
        status["details"] = json!({});
    }
    respond(code, "application/json", format!("{status}\n"))
}
