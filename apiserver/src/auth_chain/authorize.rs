//! Builds and reloads the authorizers, and authorizes requests and impersonation with them.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::{Arc, OnceLock};

use api::selector::{LabelSelector, Requirement};
use http::HeaderMap;
use lru::LruCache;
use parking_lot::{Mutex, RwLock};

use super::follow::{InitialSync, Progress};
use super::{AuthChain, Failure, read};
use crate::authn::User;
use crate::authn::impersonate::Impersonation;
use crate::authn::impersonate::constrained::{Attempt, attempts};
use crate::authz::abac::Abac;
use crate::authz::builtin::{AlwaysAllow, AlwaysDeny, Superusers};
use crate::authz::chain::{Chain, Link};
use crate::authz::config::{self, Entry};
use crate::authz::node::{NodeAuthorizer, node_of};
use crate::authz::rbac::Rules;
use crate::authz::{Attributes, Authorizer, Union, Verdict};
use crate::chain::forbidden;
use crate::config_file::{ConfigError, ConfigFile};
use crate::fault::{Result, Status};
use crate::flags::Flags;
use crate::flags::auth::AuthFlags;

/// For how many users the last impersonation mode is remembered.
const IMPERSONATORS: NonZeroUsize = NonZeroUsize::new(10_000).expect("it is not zero");

/// The state behind [`AuthChain::authorizer`].
pub(super) struct Authorizers {
    pub(super) rules: Arc<RwLock<Rules>>,
    pub(super) nodes: Arc<RwLock<NodeAuthorizer>>,
    /// How far `nodes` has followed the pods.
    pub(super) pod_progress: OnceLock<Progress>,
    pub(super) rules_sync: InitialSync,
    pub(super) nodes_sync: InitialSync,
    abac: Option<Arc<Abac>>,
    /// The modes other than `Webhook`. A reload cannot change them.
    modes: BTreeSet<String>,
    /// Set if there are webhooks, or if a reload may add some.
    chain: Option<Arc<Chain>>,
    file: Option<ConfigFile>,
    /// The mode in which each user last impersonated, which is tried first. Allocated on first use.
    impersonators: Mutex<Option<LruCache<String, &'static str>>>,
}

impl Authorizers {
    pub(super) fn new(
        flags: &Flags,
        auth: &AuthFlags,
    ) -> std::result::Result<(Self, Union), Failure> {
        let file = auth
            .authorization_config
            .as_deref()
            .map(ConfigFile::read)
            .transpose()?;
        let entries = match &file {
            Some(file) => config::parse(&file.content).map_err(|error| {
                ConfigError::context("invalid authorization configuration", error)
            })?,
            None => config::of_flags(&flags.authorization_mode, auth)?,
        };
        let modes = local_modes(&entries);
        let abac = match (&auth.authorization_policy_file, modes.contains("ABAC")) {
            (None, false) => None,
            (None, true) => {
                return Err(
                    "authorization-mode ABAC's authorization policy file not passed".into(),
                );
            }
            (Some(_), false) => {
                return Err("cannot specify --authorization-policy-file without mode ABAC".into());
            }
            (Some(path), true) => {
                let abac = Abac::parse(&read(path)?);
                Some(Arc::new(abac.map_err(|error| {
                    format!("error reading policy file {}, {error}", path.display())
                })?))
            }
        };
        let mut this = Self {
            rules: Arc::new(RwLock::new(Rules::new())),
            nodes: Arc::default(),
            abac,
            modes,
            chain: None,
            file,
            pod_progress: OnceLock::new(),
            rules_sync: InitialSync::new(super::RBAC.len()),
            nodes_sync: InitialSync::new(super::NODES.len()),
            impersonators: Mutex::default(),
        };
        let mut union = Union::new();
        if this.file.is_some() || entries.iter().any(|entry| entry.webhook.is_some()) {
            let chain = Arc::new(Chain::new(this.links(entries)));
            union = union.with("", chain.clone());
            this.chain = Some(chain);
        } else {
            union = Union::with_superusers();
            for entry in entries {
                union = union.with(&entry.name, this.local(&entry.mode));
            }
        }
        Ok((this, union))
    }

    pub(super) fn has(&self, mode: &str) -> bool {
        self.modes.contains(mode)
    }

    /// Reloads `--authorization-config` when it changes. Returns at once if there is none.
    pub(super) async fn follow(&self) {
        let (Some(file), Some(chain)) = (self.file.clone(), &self.chain) else {
            return;
        };
        let reload = |content: &[u8]| {
            let entries = config::parse(content)?;
            if local_modes(&entries) != self.modes {
                return Err(
                    "only authorizers of type Webhook can be added or removed without a restart"
                        .into(),
                );
            }
            chain.replace(self.links(entries));
            Ok(())
        };
        file.watch(reload).await;
    }

    fn links(&self, entries: Vec<Entry>) -> Vec<(String, Link)> {
        let superusers = (String::new(), Link::Local(Arc::new(Superusers::default())));
        let links = entries.into_iter().map(|entry| match entry.webhook {
            Some(webhook) => (entry.name, Link::Webhook(Box::new(webhook))),
            None => (entry.name, Link::Local(self.local(&entry.mode))),
        });
        [superusers].into_iter().chain(links).collect()
    }

    fn local(&self, mode: &str) -> Arc<dyn Authorizer> {
        match (mode, &self.abac) {
            ("RBAC", _) => self.rules.clone(),
            ("Node", _) => self.nodes.clone(),
            ("ABAC", Some(abac)) => abac.clone(),
            ("AlwaysAllow", _) => Arc::new(AlwaysAllow),
            _ => Arc::new(AlwaysDeny),
        }
    }
}

impl AuthChain {
    /// If a node's request for this resource cannot be decided yet, returns a future that waits until it can. Leases do
    /// not wait for the graph of pods.
    pub(crate) fn pending_sync<'a>(
        &'a self,
        resource: &str,
    ) -> Option<impl Future<Output = ()> + use<'a>> {
        let authorizers = &self.authorizers;
        let sync = if resource == "leases" {
            &authorizers.rules_sync
        } else {
            &authorizers.nodes_sync
        };
        (!sync.is_done() && authorizers.has("Node")).then(|| sync.done())
    }

    /// Authorizes a request without blocking.
    ///
    /// A kubelet can see a new pod before the Node authorizer does. It is not denied the pod's token or volumes for that.
    pub(crate) async fn decide(
        &self,
        attributes: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Verdict {
        // After a start, a request waits for the authorizers' initial sync instead of being denied.
        let authorizers = &self.authorizers;
        let nodes_sync = node_of(attributes.user).map(|_| ("Node", &authorizers.nodes_sync));
        for (mode, sync) in [("RBAC", &authorizers.rules_sync)]
            .into_iter()
            .chain(nodes_sync)
        {
            if !sync.is_done() && authorizers.has(mode) {
                let verdict = self.decide_now(attributes, labels).await;
                if verdict.decision.is_allowed() {
                    return verdict;
                }
                Box::pin(sync.done()).await;
            }
        }
        let cache = &self.tokens.cache;
        if cache.is_lagging() {
            // The client may have read the pod or binding that entitles it from the store.
            let verdict = self.decide_now(attributes, labels).await;
            if verdict.decision.is_allowed() {
                return verdict;
            }
            drop(Box::pin(cache.catch_up()).await);
        }
        let progress = node_of(attributes.user).and(self.authorizers.pod_progress.get());
        let backlog = progress.and_then(Progress::backlog);
        let verdict = self.decide_now(attributes, labels).await;
        match backlog.filter(|_| !verdict.decision.is_allowed()) {
            None => verdict,
            Some(backlog) => {
                Box::pin(backlog).await;
                self.decide_now(attributes, labels).await
            }
        }
    }

    async fn decide_now(&self, attributes: &Attributes<'_>, labels: &[Requirement]) -> Verdict {
        match &self.authorizers.chain {
            None => self.authorize(attributes).into(),
            // Boxed, so that the future of every request does not grow by that of a webhook call.
            Some(chain) => Box::pin(chain.decide(attributes, labels)).await,
        }
    }

    /// As [`AuthChain::decide`], for synchronous callers.
    pub(crate) fn decide_blocking(
        &self,
        attributes: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Verdict {
        match &self.authorizers.chain {
            None => self.authorize(attributes).into(),
            Some(chain) => chain.decide_blocking(attributes, labels),
        }
    }

    /// Parses a label selector if an authorizer may look at it. One that is invalid requires nothing.
    pub(crate) fn label_requirements(&self, selector: &str) -> Vec<Requirement> {
        let parsed = self
            .authorizers
            .chain
            .as_ref()
            .and_then(|_| LabelSelector::parse(selector).ok());
        parsed.map_or_else(Vec::new, |selector| selector.requirements().to_vec())
    }

    /// Authorizes the impersonation in a request's headers, and returns the user to act as. The error is that of the
    /// first mode that was tried.
    pub(crate) async fn impersonate(
        &self,
        request: &Attributes<'_>,
        labels: &[Requirement],
        wanted: Impersonation,
        headers: &HeaderMap,
    ) -> Result<User> {
        let (name, remembered) = (&request.user.name, &self.authorizers.impersonators);
        let mut attempts = attempts(request.user, wanted, headers);
        let last = remembered
            .lock()
            .as_mut()
            .and_then(|modes| modes.get(name).copied());
        attempts.sort_by_key(|attempt| Some(attempt.mode) != last);
        let mut first_error = None;
        for attempt in attempts {
            match self.try_mode(&attempt, request, labels).await {
                Ok(()) => {
                    let mut remembered = remembered.lock();
                    let modes = remembered.get_or_insert_with(|| LruCache::new(IMPERSONATORS));
                    modes.put(name.clone(), attempt.mode);
                    crate::audit::impersonated(&attempt.impersonation.user, attempt.mode);
                    return Ok(attempt.impersonation.user);
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| Status::internal("all impersonation modes failed")))
    }

    async fn try_mode(
        &self,
        attempt: &Attempt,
        request: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Result<()> {
        let Attempt {
            mode,
            requester: user,
            ..
        } = attempt;
        let mut verb = "impersonate".to_owned();
        if !mode.is_empty() {
            let on_request = format!("impersonate-on:{mode}:{}", request.verb);
            self.require(
                &Attributes {
                    user,
                    verb: &on_request,
                    ..*request
                },
                labels,
            )
            .await?;
            verb = format!("impersonate:{mode}");
        }
        for check in &attempt.impersonation.checks {
            let attributes = Attributes {
                verb: &verb,
                ..check.attributes(user)
            };
            match &attempt.excluded {
                Some((excluded, reason)) if excluded == check => {
                    return Err(forbidden(&attributes, reason));
                }
                _ => self.require(&attributes, &[]).await?,
            }
        }
        Ok(())
    }

    async fn require(&self, attributes: &Attributes<'_>, labels: &[Requirement]) -> Result<()> {
        match self.decide(attributes, labels).await.merged() {
            decision if decision.is_allowed() => Ok(()),
            decision => Err(forbidden(attributes, decision.reason())),
        }
    }
}

fn local_modes(entries: &[Entry]) -> BTreeSet<String> {
    let local = entries.iter().filter(|entry| entry.webhook.is_none());
    local.map(|entry| entry.mode.clone()).collect()
}
