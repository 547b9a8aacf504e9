//! The authentication and authorization chain: built from the flags and kept current from the watch cache.

mod authenticate;
mod authorize;
mod follow;

use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use http::HeaderMap;
use serde_json::Value;
use tokio::sync::watch;

use crate::authn::{Authenticators, ClientRoots, Credentials, FrontProxy, TokenFile, User};
use crate::authz::builtin::AlwaysDeny;
use crate::authz::rbac::Rules;
use crate::authz::rbac::escalation::{EscalationError, Writer, changes_only_gc_fields};
use crate::authz::{Attributes, Authorizer, Decision, Union};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::flags::Flags;
use crate::flags::auth::AuthFlags;
use crate::issuer::Published;
use crate::serve::Peer;
use crate::storage::keys;
use crate::tokens::{Issuer, Lookup, PublicKey, Referent, SigningKey, Verifier};
use authenticate::TokenAuthenticators;
pub(crate) use authenticate::UsedSecret;
use authorize::Authorizers;
use follow::follow_kind;

/// Why the chain cannot be set up.
type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Roles and bindings, by their resources and kinds.
const RBAC: [(&str, &str); 4] = [
    ("roles", "Role"),
    ("clusterroles", "ClusterRole"),
    ("rolebindings", "RoleBinding"),
    ("clusterrolebindings", "ClusterRoleBinding"),
];

/// The resources that the Node authorizer watches: group, resource and kind.
const NODES: [(&str, &str, &str); 5] = [
    ("", "pods", "Pod"),
    ("", "persistentvolumes", "PersistentVolume"),
    ("storage.k8s.io", "volumeattachments", "VolumeAttachment"),
    ("resource.k8s.io", "resourceslices", "ResourceSlice"),
    (
        "certificates.k8s.io",
        "podcertificaterequests",
        "PodCertificateRequest",
    ),
];

/// The configured authenticators and authorizers.
pub struct AuthChain {
    /// The authenticator chain.
    pub authenticators: Authenticators,
    /// The authorizers, in order.
    pub authorizer: Union,
    /// Issues tokens, if there is a key.
    pub issuer: Option<Issuer>,
    /// The OIDC discovery documents, if they are served.
    pub published: Option<Published>,
    tokens: TokenAuthenticators,
    authorizers: Authorizers,
}

/// Looks up the objects that tokens are bound to in the watch cache.
struct Found(Arc<Cache>);

impl Found {
    fn referent(&self, prefix: &str, key: &str) -> Option<Referent> {
        let object = self.0.bucket(prefix).get(key)?.excerpt(Referent::FIELDS)?;
        Some(Referent::of(&object))
    }
}

impl Lookup for Found {
    fn service_account(&self, namespace: &str, name: &str) -> Option<Referent> {
        self.referent("serviceaccounts", &format!("{namespace}/{name}"))
    }

    fn pod(&self, namespace: &str, name: &str) -> Option<Referent> {
        self.referent("pods", &format!("{namespace}/{name}"))
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<Referent> {
        self.referent("secrets", &format!("{namespace}/{name}"))
    }

    fn node(&self, name: &str) -> Option<Referent> {
        self.referent(keys::NODES, name)
    }
}

fn read(path: &Path) -> std::result::Result<String, Failure> {
    osutil::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()).into())
}

impl AuthChain {
    /// Builds the chain from the flags and the files that they name.
    pub(crate) fn new(
        flags: &Flags,
        auth: &AuthFlags,
        cache: &Arc<Cache>,
    ) -> std::result::Result<Self, Failure> {
        let lookup: Arc<dyn Lookup> = Arc::new(Found(cache.clone()));
        let (authorizers, authorizer) = Authorizers::new(flags, auth)?;
        let tokens = TokenAuthenticators::new(flags, auth, cache.clone())?;
        let audiences = if flags.api_audiences.is_empty() {
            flags
                .service_account_issuer
                .iter()
                .take(1)
                .cloned()
                .collect()
        } else {
            flags.api_audiences.clone()
        };
        let verifier = verifier(flags, &audiences, &lookup)?;
        let keys = verifier.as_ref().map_or(&[][..], |known| &known.keys);
        let published = Published::new(flags, keys)?;
        let authenticators = Authenticators {
            front_proxy: front_proxy(flags)?,
            client_roots: flags.client_ca_file.as_deref().map(roots).transpose()?,
            token_file: flags
                .token_auth_file
                .as_deref()
                .map(token_file)
                .transpose()?,
            service_accounts: verifier.map(Arc::new),
            anonymous: tokens.anonymous(flags, auth)?,
            audiences: audiences.clone(),
        };
        let issuer = issuer(flags, &audiences, lookup)?;
        Ok(Self {
            authenticators,
            authorizer,
            issuer,
            published,
            tokens,
            authorizers,
        })
    }

    /// Authenticates a request by [`AuthChain::authenticators`] alone, which need no I/O.
    ///
    /// # Errors
    /// The credentials are invalid, or there are none and anonymous requests are disabled.
    pub fn authenticate(&self, peer: &Peer, headers: &HeaderMap, path: &str) -> Result<User> {
        let credentials = Credentials {
            headers,
            chain: &peer.certificates,
            path,
            now: SystemTime::now(),
        };
        let refused = || Status::unauthorized("Unauthorized");
        match self.authenticators.authenticate(&credentials) {
            Ok(user) => user.ok_or_else(refused),
            Err(error) => {
                tracing::debug!(%error, "unable to authenticate the request");
                Err(refused())
            }
        }
    }

    /// Authorizes a request. This blocks if an authorization webhook has to be called.
    #[must_use]
    pub(crate) fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        self.authorizer.authorize(attributes)
    }

    /// Whether RBAC is among the authorization modes.
    #[must_use]
    pub(crate) fn has_rbac(&self) -> bool {
        self.authorizers.has("RBAC")
    }

    /// Checks that writing a role or binding grants no permission that the user does not hold.
    ///
    /// # Errors
    /// The write would escalate the user's privileges.
    pub(crate) fn may_grant(
        &self,
        user: &User,
        new: &Value,
        old: Option<&Value>,
    ) -> std::result::Result<(), EscalationError> {
        if old.is_some_and(|old| changes_only_gc_fields(new, old)) {
            return Ok(());
        }
        let check = |rules: &Rules, authorizer: &dyn Authorizer| {
            let writer = Writer {
                rules,
                authorizer,
                user,
            };
            let namespace = crate::object::namespace(new);
            match new["kind"].as_str() {
                Some("Role" | "ClusterRole") => {
                    writer.role(namespace, crate::object::name(new), new, old)
                }
                Some("RoleBinding" | "ClusterRoleBinding") => writer.binding(namespace, new),
                _ => Ok(()),
            }
        };
        // First by the verbs `escalate` and `bind`, then by the rules that the user holds. The authorizer may wait for
        // a webhook, and so must not be called while the rules are locked.
        check(&Rules::new(), &self.authorizer)
            .or_else(|_| check(&self.authorizers.rules.read(), &AlwaysDeny))
    }

    /// Keeps the authorizers current from the watch cache, and reloads the configuration files, until `stop` becomes true.
    pub async fn follow(self: Arc<Self>, cache: Arc<Cache>, mut stop: watch::Receiver<bool>) {
        tokio::select! {
            () = cache.filled() => {}
            _ = stop.wait_for(|stopped| *stopped) => return,
        }
        let mut following = tokio::task::JoinSet::new();
        for (resource, kind) in RBAC {
            let prefix = keys::resource_prefix("rbac.authorization.k8s.io", resource);
            let rules = self.authorizers.rules.clone();
            following.spawn(follow_kind(
                cache.clone(),
                prefix,
                follow::WHOLE,
                None,
                self.authorizers.rules_sync.clone(),
                move |namespace, name, object| {
                    let mut rules = rules.write();
                    match object {
                        Some(object) => rules.put(kind, namespace, name, &object),
                        None => rules.remove(kind, namespace, name),
                    }
                },
            ));
        }
        if self.authorizers.has("Node") {
            for (group, resource, kind) in NODES {
                let prefix = keys::resource_prefix(group, resource);
                let nodes = self.authorizers.nodes.clone();
                let (reader, progress) = match kind {
                    "Pod" => {
                        let new = || follow::Progress::new(cache.bucket(&prefix));
                        let progress = self.authorizers.pod_progress.get_or_init(new);
                        (follow::POD_REFERENCES, Some(progress.clone()))
                    }
                    _ => (follow::WHOLE, None),
                };
                following.spawn(follow_kind(
                    cache.clone(),
                    prefix,
                    reader,
                    progress,
                    self.authorizers.nodes_sync.clone(),
                    move |namespace, name, object| {
                        let graph = &mut nodes.write().graph;
                        match object {
                            Some(object) => graph.put(kind, namespace, name, &object),
                            None => graph.remove(kind, namespace, name),
                        }
                    },
                ));
            }
        }
        let reloading = async { tokio::join!(self.tokens.follow(), self.authorizers.follow()) };
        tokio::select! {
            _ = reloading => {}
            _ = stop.wait_for(|stopped| *stopped) => {}
        }
        let _ = stop.wait_for(|stopped| *stopped).await;
        following.abort_all();
    }
}

fn roots(path: &Path) -> std::result::Result<ClientRoots, Failure> {
    Ok(ClientRoots::parse(&read(path)?)?)
}

fn token_file(path: &Path) -> std::result::Result<TokenFile, Failure> {
    Ok(TokenFile::parse(&path.display().to_string(), &read(path)?)?)
}

fn front_proxy(flags: &Flags) -> std::result::Result<Option<FrontProxy>, Failure> {
    let Some(path) = &flags.requestheader_client_ca_file else {
        return Ok(None);
    };
    let proxies = roots(path)?;
    if flags.requestheader_allowed_names.is_empty()
        && let Some(clients) = &flags.client_ca_file
        && roots(clients)?.overlaps(&proxies)
    {
        let why = "--requestheader-client-ca-file and --client-ca-file share a certificate, so any client could \
                   name any user: set --requestheader-allowed-names";
        return Err(why.into());
    }
    let mut proxy = FrontProxy::new(proxies);
    proxy.allowed = flags.requestheader_allowed_names.clone();
    let or = |given: &[String], usual: Vec<String>| {
        if given.is_empty() {
            usual
        } else {
            given.to_vec()
        }
    };
    proxy.names = or(&flags.requestheader_username_headers, proxy.names);
    proxy.groups = or(&flags.requestheader_group_headers, proxy.groups);
    proxy.extras = or(&flags.requestheader_extra_headers_prefix, proxy.extras);
    Ok(Some(proxy))
}

fn verifier(
    flags: &Flags,
    audiences: &[String],
    lookup: &Arc<dyn Lookup>,
) -> std::result::Result<Option<Verifier>, Failure> {
    let mut keys = Vec::new();
    for path in &flags.service_account_key_file {
        keys.extend(PublicKey::parse(&read(path)?)?);
    }
    if keys.is_empty()
        && let Some(path) = &flags.service_account_signing_key_file
    {
        keys.push(SigningKey::parse(&read(path)?)?.public().clone());
    }
    if keys.is_empty() {
        return Ok(None);
    }
    Ok(Some(Verifier {
        issuers: flags.service_account_issuer.clone(),
        keys,
        audiences: audiences.to_vec(),
        lookup: lookup.clone(),
    }))
}

fn issuer(
    flags: &Flags,
    audiences: &[String],
    lookup: Arc<dyn Lookup>,
) -> std::result::Result<Option<Issuer>, Failure> {
    let (Some(path), Some(name)) = (
        &flags.service_account_signing_key_file,
        flags.service_account_issuer.first(),
    ) else {
        return Ok(None);
    };
    let max_expiration = crate::go::duration(&flags.service_account_max_token_expiration)?;
    Ok(Some(Issuer {
        name: name.clone(),
        key: Arc::new(SigningKey::parse(&read(path)?)?),
        audiences: audiences.to_vec(),
        max_seconds: i64::try_from(max_expiration.as_secs()).unwrap_or(i64::MAX),
        extends: flags.service_account_extend_token_expiration,
        lookup,
    }))
}

#[test]
fn a_front_proxy_that_shares_the_clients_ca_needs_names() {
    use clap::Parser as _;

    let file = tempfile::NamedTempFile::new().expect("a file can be created");
    let ca = rcgen::generate_simple_self_signed([]).expect("a key can be generated");
    std::fs::write(&file, ca.cert.pem()).expect("the file is writable");
    let mut flags = Flags::parse_from(["kube-apiserver", "--etcd-servers=http://127.0.0.1:1"]);
    flags.requestheader_client_ca_file = Some(file.path().to_owned());
    assert!(front_proxy(&flags).is_ok());
    flags.client_ca_file = Some(file.path().to_owned());
    assert!(front_proxy(&flags).is_err());
    flags.requestheader_allowed_names = vec!["front".to_owned()];
    assert!(front_proxy(&flags).is_ok());
}
