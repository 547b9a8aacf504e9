//! Authenticates requests and TokenReviews with all methods, including those that read Secrets or call other servers.
//!
//! A bearer token is tried as a static token, a bound or legacy service account token, a bootstrap token, an OIDC token,
//! and last with the webhook.

use std::sync::Arc;
use std::time::SystemTime;

use api::unstructured::text;
use credentials::{Jwt, bootstrap};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::{Mutex, mpsc};

use super::{AuthChain, Failure};
use crate::authn::config::{AnonymousConfig, Configuration};
use crate::authn::oidc::{ALGORITHMS, Oidc};
use crate::authn::webhook::TokenWebhook;
use crate::authn::{
    ANONYMOUS, Anonymous, Authenticated, Authenticators, AuthnError, User, bearer, known,
    websocket_token,
};
use crate::cache::{Cache, Wait};
use crate::config_file::{ConfigError, ConfigFile};
use crate::fault::{Result, Status};
use crate::flags::Flags;
use crate::flags::auth::AuthFlags;
use crate::object;
use crate::serve::Peer;
use crate::storage::keys;
use crate::tokens::legacy;

/// How many Secrets may wait for their last-used label. One that does not fit is labelled at its token's next use.
const USED_SECRETS: usize = 64;

/// An authenticator's outcome: `None` if the token is not one of its own.
type Outcome = std::result::Result<Option<Authenticated>, AuthnError>;

/// The token authenticators beyond [`Authenticators`].
pub(super) struct TokenAuthenticators {
    pub(super) cache: Arc<Cache>,
    /// `--service-account-lookup`.
    looks_up_legacy: bool,
    accepts_bootstrap: bool,
    oidc: Option<Oidc>,
    webhook: Option<TokenWebhook>,
    file: Option<ConfigFile>,
    /// The `anonymous` field of the file. A reload cannot change it.
    anonymous: Option<AnonymousConfig>,
    used: mpsc::Sender<UsedSecret>,
    unlabelled: Mutex<mpsc::Receiver<UsedSecret>>,
}

/// The Secret of a legacy token that was used on a day that its label does not show.
pub(crate) struct UsedSecret {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) day: String,
}

impl TokenAuthenticators {
    pub(super) fn new(
        flags: &Flags,
        auth: &AuthFlags,
        cache: Arc<Cache>,
    ) -> std::result::Result<Self, Failure> {
        let invalid = |error: ConfigError| {
            ConfigError::context("invalid authentication configuration", error)
        };
        let file = auth
            .authentication_config
            .as_deref()
            .map(ConfigFile::read)
            .transpose()?;
        let (config, algorithms) = match (&file, auth.oidc.oidc_signing_algs.as_slice()) {
            (Some(file), _) => (
                Configuration::parse(&file.content).map_err(invalid)?,
                ALGORITHMS.map(str::to_owned).into(),
            ),
            (None, []) => (
                Configuration::of_flags(&auth.oidc)?,
                vec!["RS256".to_owned()],
            ),
            (None, given) => (Configuration::of_flags(&auth.oidc)?, given.to_vec()),
        };
        let oidc = (file.is_some() || !config.jwt.is_empty()).then(|| {
            Oidc::new(
                &config.jwt,
                algorithms,
                flags.service_account_issuer.clone(),
            )
        });
        let (used, unlabelled) = mpsc::channel(USED_SECRETS);
        Ok(Self {
            cache,
            looks_up_legacy: flags.service_account_lookup,
            accepts_bootstrap: flags.enable_bootstrap_token_auth,
            oidc: oidc.transpose().map_err(invalid)?,
            webhook: TokenWebhook::new(auth)?,
            file,
            anonymous: config.anonymous,
            used,
            unlabelled: Mutex::new(unlabelled),
        })
    }

    /// Returns the anonymous authenticator, if there is to be one.
    pub(super) fn anonymous(
        &self,
        flags: &Flags,
        auth: &AuthFlags,
    ) -> std::result::Result<Option<Anonymous>, Failure> {
        let allows_all = auth.authorization_config.is_none()
            && flags
                .authorization_mode
                .iter()
                .any(|mode| mode == "AlwaysAllow");
        match &self.anonymous {
            Some(_) if !flags.anonymous_auth => Err(
                "anonymous: Forbidden: --anonymous-auth flag cannot be set when anonymous field is configured in authentication configuration file".into(),
            ),
            Some(config) => Ok(config.enabled.then(|| Anonymous {
                paths: config.conditions.iter().map(|condition| condition.path.clone()).collect(),
            })),
            None if flags.anonymous_auth && allows_all => {
                tracing::warn!("anonymous requests are rejected, because --authorization-mode=AlwaysAllow would give them full access");
                Ok(None)
            }
            None => Ok(flags.anonymous_auth.then(Anonymous::default)),
        }
    }

    /// Fetches the issuers' keys, and reloads `--authentication-config` when it changes.
    pub(super) async fn follow(&self) {
        let Some(oidc) = &self.oidc else {
            return;
        };
        let reload = |content: &[u8]| {
            let config = Configuration::parse(content)?;
            if config.anonymous != self.anonymous {
                return Err("anonymous: Forbidden: changed from initial configuration file".into());
            }
            oidc.configure(&config.jwt)
        };
        let reloading = async {
            if let Some(file) = self.file.clone() {
                file.watch(reload).await;
            }
        };
        tokio::join!(oidc.prefetch(), reloading);
    }

    /// Returns a namespaced object from the watch cache, or null.
    fn object(&self, resource: &str, namespace: &str, name: &str) -> Value {
        let entry = self
            .cache
            .bucket(resource)
            .get(&format!("{namespace}/{name}"));
        entry
            .and_then(|entry| entry.tree().ok())
            .unwrap_or_default()
    }

    /// Brings the objects that a token names up to date. A JWT that this cluster has not signed costs no read.
    async fn refresh(&self, token: &str, authenticators: &Authenticators) -> Result<()> {
        if let Some(name) = self.bootstrap_secret(token) {
            let key = format!("{}/{name}", bootstrap::NAMESPACE);
            let view = self.cache.latest(Wait::Short).await?;
            return Ok(view.load("secrets", &key).await?);
        }
        let verifier = authenticators.service_accounts.as_ref();
        let is_signed = |jwt: &Jwt<'_>| verifier.is_some_and(|it| it.check_signature(jwt).is_ok());
        let Some(Jwt { claims, .. }) = Jwt::parse(token).filter(is_signed) else {
            return Ok(());
        };
        let view = self.cache.latest(Wait::Short).await?;
        let bound = &claims["kubernetes.io"];
        let legacy = |claim: &str| &claims[format!("kubernetes.io/serviceaccount/{claim}")];
        let namespace = bound["namespace"].as_str();
        let namespace = namespace.unwrap_or(text(legacy("namespace")));
        for (resource, name) in [
            ("serviceaccounts", &bound["serviceaccount"]["name"]),
            ("serviceaccounts", legacy("service-account.name")),
            ("secrets", &bound["secret"]["name"]),
            ("secrets", legacy("secret.name")),
            ("pods", &bound["pod"]["name"]),
        ] {
            let key = format!("{namespace}/{}", text(name));
            view.load(resource, &key).await?;
        }
        Ok(view.load(keys::NODES, text(&bound["node"]["name"])).await?)
    }

    fn bootstrap_secret(&self, token: &str) -> Option<String> {
        self.accepts_bootstrap
            .then(|| bootstrap::secret_name(token))
            .flatten()
    }

    fn bootstrap_user(&self, token: &str) -> Option<User> {
        let name = self.bootstrap_secret(token)?;
        let secret = Some(self.object("secrets", bootstrap::NAMESPACE, &name))
            .filter(|secret| !object::is_deleting(secret))?;
        let (name, groups) =
            bootstrap::Token::of(&name, &secret)?.authenticate(token, Timestamp::now())?;
        Some(User {
            name,
            groups,
            ..User::default()
        })
    }

    fn record_use(&self, secret: &Value) {
        let day = Timestamp::now().strftime("%Y-%m-%d").to_string();
        // A later day is from a server whose clock is ahead.
        let tomorrow = Timestamp::now() + jiff::SignedDuration::from_hours(24);
        let label = &secret["metadata"]["labels"][legacy::LAST_USED];
        if *label != day && *label != tomorrow.strftime("%Y-%m-%d").to_string() {
            let _ = self.used.try_send(UsedSecret {
                namespace: object::namespace(secret).to_owned(),
                name: object::name(secret).to_owned(),
                uid: object::metadata_str(secret, "uid").to_owned(),
                day,
            });
        }
    }
}

impl AuthChain {
    /// Authenticates a request.
    pub(crate) async fn authenticate_request(
        &self,
        peer: &Peer,
        headers: &HeaderMap,
        path: &str,
        warnings: &mut Vec<String>,
    ) -> Result<User> {
        let header = headers
            .get(AUTHORIZATION)
            .and_then(|value| value.to_str().ok());
        let subprotocol = websocket_token(headers).ok().flatten();
        let tokens = [header.and_then(bearer), subprotocol.as_deref()];
        for token in tokens.into_iter().flatten() {
            self.refresh_behind_lag(token).await?;
        }
        let outcome = self.authenticate(peer, headers, path);
        if outcome.as_ref().is_ok_and(|user| user.name != ANONYMOUS) {
            return outcome;
        }
        for token in tokens.into_iter().flatten() {
            // Boxed, so that the future of every request does not grow by that of a webhook call.
            match Box::pin(self.authenticate_token(token, &self.authenticators.audiences, warnings))
                .await
            {
                Ok(Some(found)) => return Ok(found.user),
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "failed to authenticate a bearer token"),
            }
        }
        let more = &self.tokens;
        match tokens != [None, None]
            && (more.accepts_bootstrap || more.oidc.is_some() || more.webhook.is_some())
        {
            true => Err(Status::unauthorized("Unauthorized")),
            false => outcome,
        }
    }

    /// Authenticates the token of a TokenReview. As in Kubernetes, it is read like the end of an `Authorization` header.
    pub(crate) async fn review_token(
        &self,
        token: &str,
        audiences: &[String],
        warnings: &mut Vec<String>,
    ) -> Outcome {
        const INVALID: &str = "invalid bearer token";
        let header = format!("Bearer {token}");
        let Some(token) = bearer(&header) else {
            let now = SystemTime::now();
            return self.authenticators.authenticate_token("", audiences, now);
        };
        let refreshed = self.refresh_behind_lag(token).await;
        refreshed.map_err(AuthnError::rejected)?;
        match self.authenticate_token(token, audiences, warnings).await {
            Ok(None) => Err(AuthnError::rejected(INVALID)),
            Err(error) => Err(AuthnError::Rejected(format!("[{INVALID}, {error}]"))),
            found => found,
        }
    }

    /// Waits for a Secret whose last-used label is to be updated.
    pub(crate) async fn next_used_secret(&self) -> Option<UsedSecret> {
        self.tokens.unlabelled.lock().await.recv().await
    }

    /// Keeps a lagging cache from accepting a token whose objects have been deleted.
    async fn refresh_behind_lag(&self, token: &str) -> Result<()> {
        if self.tokens.cache.may_be_lagging() {
            Box::pin(self.tokens.refresh(token, &self.authenticators)).await?;
        }
        Ok(())
    }

    async fn authenticate_token(
        &self,
        token: &str,
        audiences: &[String],
        warnings: &mut Vec<String>,
    ) -> Outcome {
        let more = &self.tokens;
        let mut outcome = self.local_token(token, audiences, warnings);
        let may_be_new = outcome.as_ref().map_or(true, |found| {
            found.is_none() && more.bootstrap_secret(token).is_some()
        });
        if may_be_new {
            // The tokens of a whole cluster must not each be looked up in the store at a start.
            more.cache.filled().await;
        }
        // The Secret, or the object that the token is bound to, may be newer than the cache.
        if may_be_new && more.refresh(token, &self.authenticators).await.is_ok() {
            outcome = self.local_token(token, audiences, warnings);
        }
        if let Some(oidc) = more
            .oidc
            .as_ref()
            .filter(|_| !matches!(outcome, Ok(Some(_))))
        {
            let user = oidc.authenticate(token, Timestamp::now()).await;
            outcome = either(
                outcome,
                user.map(|user| self.authenticators.agnostic(user?, audiences)),
            );
        }
        if let Some(webhook) = more
            .webhook
            .as_ref()
            .filter(|_| !matches!(outcome, Ok(Some(_))))
        {
            outcome = either(
                outcome,
                webhook
                    .authenticate(token, audiences, &self.authenticators.audiences)
                    .await,
            );
        }
        outcome.map(|found| found.map(known))
    }

    fn local_token(
        &self,
        token: &str,
        audiences: &[String],
        warnings: &mut Vec<String>,
    ) -> Outcome {
        let basic = self
            .authenticators
            .find_token(token, audiences, SystemTime::now());
        if matches!(basic, Ok(Some(_))) {
            return basic;
        }
        let other = match self.tokens.bootstrap_user(token) {
            Some(user) => Ok(self.authenticators.agnostic(user, audiences)),
            None => self.legacy_token(token, audiences, warnings),
        };
        either(basic, other)
    }

    fn legacy_token(
        &self,
        token: &str,
        audiences: &[String],
        warnings: &mut Vec<String>,
    ) -> Outcome {
        let (Some(verifier), Some(jwt)) =
            (&self.authenticators.service_accounts, Jwt::parse(token))
        else {
            return Ok(None);
        };
        let Some((claims, audiences)) = verifier.verify_legacy(&jwt, audiences)? else {
            return Ok(None);
        };
        if self.tokens.looks_up_legacy {
            let secret = self
                .tokens
                .object("secrets", claims.namespace, claims.secret);
            let account = self
                .tokens
                .object("serviceaccounts", claims.namespace, claims.account);
            legacy::check_objects(token, &claims, &secret, &account)?;
            self.tokens.record_use(&secret);
            legacy::check_not_marked(&claims, &secret)?;
            if legacy::is_generated(&claims, &account) {
                warnings.push(legacy::WARNING.to_owned());
            }
        }
        let user = User::of_service_account(claims.namespace, claims.account, claims.uid);
        Ok(Some(Authenticated { user, audiences }))
    }
}

/// Combines the outcome of an authenticator with that of earlier ones, which did not accept the token.
fn either(earlier: Outcome, later: Outcome) -> Outcome {
    match (earlier, later) {
        (Err(earlier), Err(later)) => Err(AuthnError::Rejected(format!("{earlier}, {later}"))),
        (earlier, Ok(None)) => earlier,
        (_, later) => later,
    }
}
