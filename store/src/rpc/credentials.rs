//! Authenticates a gRPC request from its token or client certificate.

use std::sync::Arc;
use std::time::Instant;

use http::{Extensions, HeaderMap};
use tonic::{Request, Status};

use super::Member;
use crate::auth::{Caller, assigned_at};

/// The metadata keys of a token: the native one and the JSON gateway's.
const TOKEN: [&str; 2] = ["token", "authorization"];
/// An optional prefix of a token.
const BEARER: &str = "Bearer ";
/// The JSON gateway's mark: its connection, and so its certificate, is not the caller's.
pub(super) const GATEWAY: &str = "grpcgateway-accept";

/// The Common Name of the client certificate, which the connection adds to each request's extensions.
#[derive(Clone, Debug)]
pub struct CommonName(pub Arc<str>);

/// The credentials of a request. They are ignored while auth is disabled.
#[derive(Clone, Debug, Default)]
pub(super) struct Credentials(Option<Box<Presented>>);

#[derive(Clone, Debug)]
enum Presented {
    /// A token, which takes precedence over a certificate.
    Token(String),
    /// The common name of a certificate.
    Name(Arc<str>),
}

impl Member {
    /// Extracts a request's credentials.
    pub(super) fn credentials<T>(&self, request: &Request<T>) -> Credentials {
        if !self.tokens.is_enabled() {
            return Credentials::default();
        }
        self.lasting_credentials(request)
    }

    /// Extracts the credentials of a stream or a blocking call, during which authentication may be enabled.
    pub(super) fn lasting_credentials<T>(&self, request: &Request<T>) -> Credentials {
        self.presented(request.metadata().as_ref(), request.extensions())
    }

    pub(super) fn presented(&self, metadata: &HeaderMap, extensions: &Extensions) -> Credentials {
        if let Some(token) = TOKEN.iter().find_map(|name| metadata.get(*name)) {
            let token = String::from_utf8_lossy(token.as_bytes());
            let token = token.strip_prefix(BEARER).unwrap_or(&token);
            return Credentials(Some(Box::new(Presented::Token(token.to_owned()))));
        }
        let name = extensions.get::<CommonName>();
        let name = name.filter(|_| !metadata.contains_key(GATEWAY));
        Credentials(name.map(|name| Box::new(Presented::Name(name.0.clone()))))
    }

    /// Replaces a token by its user, for a call that may wait for longer than the token lives. The user's permissions are
    /// still checked at each step.
    pub(super) async fn outlasting(&self, by: Credentials) -> Result<Credentials, Status> {
        let caller = self.caller(&by).await?;
        if caller.user.is_empty() {
            return Ok(by);
        }
        self.state.read().auth.is_current(&caller)?;
        Ok(Credentials(Some(Box::new(Presented::Name(
            caller.user.into(),
        )))))
    }

    /// Resolves credentials to a caller.
    ///
    /// # Errors
    /// The token is invalid, or this member cannot verify it.
    pub(super) async fn caller(&self, by: &Credentials) -> Result<Caller, Status> {
        match &by.0 {
            // Boxed, to keep the future of anonymous requests small.
            Some(presented) if self.tokens.is_enabled() => Box::pin(self.identify(presented)).await,
            _ => Ok(Caller::default()),
        }
    }

    async fn identify(&self, presented: &Presented) -> Result<Caller, Status> {
        if let Presented::Token(token) = presented {
            // Another member may have issued the token in an entry that is not yet applied here.
            let applied = self.raft.link().applied_index();
            if assigned_at(token).is_some_and(|index| index > applied) {
                self.linearizable().await?;
            }
        }
        let revision = {
            let state = self.state.read();
            if !state.auth.is_enabled() {
                return Ok(Caller::default());
            }
            state.auth.revision()
        };
        match presented {
            Presented::Token(token) => Ok(self.tokens.caller(token, revision, Instant::now())?),
            Presented::Name(name) => Ok(Caller {
                user: name.to_string(),
                revision,
            }),
        }
    }

    /// Requires an administrator.
    ///
    /// # Errors
    /// The caller is not one.
    pub(super) async fn require_root(&self, by: &Credentials) -> Result<(), Status> {
        let caller = self.caller(by).await?;
        Ok(self.state.read().auth.may_administer(&caller)?)
    }

    /// Requires an authenticated user.
    ///
    /// # Errors
    /// The caller is not authenticated.
    pub(super) async fn require_user(&self, by: &Credentials) -> Result<Caller, Status> {
        // Keep-alives take this path, so avoid the state lock while authentication is disabled.
        if !self.tokens.is_enabled() {
            return Ok(Caller::default());
        }
        let caller = self.caller(by).await?;
        self.state.read().auth.must_be_known(&caller)?;
        Ok(caller)
    }
}
