//! The objects of a cluster of release 0.1.3 that the safe defaults affect. They are found by building this release's
//! routing table from that cluster.
//!
//! Each remedy is a command that keeps the site working with release 0.1.3 too, before the upgrade or after a rollback.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::networking::v1::Ingress;
use kube::api::ListParams;
use kube::{Api, Client};
use nginxcompat::PREFIX;
use nginxcompat::permissions::{Refusal, SHARE_HOSTS_WITH, SHARED_HOSTS};
use reconcile::informer::Key;

use crate::Apis;
use crate::backend::Backends;
use crate::build::{Outcome, build};
use crate::install::CLASS;
use crate::objects::Problem;
use crate::source::{Snapshot, Source, custom};

/// Informers retry for ever.
const TIMEOUT: Duration = Duration::from_secs(60);

/// An object that a new default affects.
#[derive(Debug)]
pub struct Affected {
    /// Its kind, namespace and name, such as `Ingress shop/web`.
    pub object: String,
    /// What changes for it.
    pub change: String,
    /// The command that keeps today's behaviour. Several objects may have the same one.
    pub remedy: String,
}

/// The items of the lists that remedies write. A command replaces a whole list, so it has those of all objects.
#[derive(Default)]
struct Lists<'a> {
    backend_hosts: BTreeSet<String>,
    shared_address: BTreeSet<&'a str>,
    shared_hosts: BTreeSet<&'a str>,
    /// By Ingress.
    guests: BTreeMap<&'a Key, BTreeSet<&'a str>>,
}

/// Lists the affected objects that do not have their remedy. It changes nothing.
///
/// # Errors
/// If the cluster's objects cannot be listed.
pub async fn affected(client: Client) -> Result<Vec<Affected>, kube::Error> {
    let one = ListParams::default().limit(1);
    Api::<Ingress>::all(client.clone()).list(&one).await?;
    let gateway_api = match custom(&client, "v1", "gateways").list(&one).await {
        Err(kube::Error::Api(status)) if status.code == 404 => false,
        listed => listed.map(|_| true)?,
    };
    let apis = Apis {
        ingress: true,
        gateway_api,
    };
    let mut source = Source::new(&client, apis);
    let listing = async {
        let first = source.changed_snapshot().await;
        // If it finds foreign endpoints, there is a second snapshot.
        source.refresh_endpoints(&Backends::default(), true);
        let second = source.changed_snapshot().await;
        second.or(first).unwrap_or_default()
    };
    let listed = tokio::time::timeout(TIMEOUT, Box::pin(listing)).await;
    let mut snapshot = listed.map_err(|error| kube::Error::Service(error.into()))?;
    let outcome = build_all(&mut snapshot);
    Ok(describe(&snapshot, &outcome))
}

/// The outcome if all were served, which one that is refused a port will be after its remedy, and those refusals.
fn build_all(snapshot: &mut Snapshot) -> Outcome {
    let (_, mut strict) = build(snapshot, &mut Backends::default());
    strict
        .refusals
        .retain(|it| matches!(it.2, Refusal::SharedAddress { .. }));
    let settings = snapshot.settings.clone();
    Arc::make_mut(&mut snapshot.settings)
        .permissions
        .shared_address = vec!["*".to_owned()];
    let (_, mut outcome) = build(snapshot, &mut Backends::default());
    snapshot.settings = settings;
    outcome.refusals.extend(strict.refusals);
    outcome
}

fn describe(snapshot: &Snapshot, outcome: &Outcome) -> Vec<Affected> {
    // Where the setting exists, release 0.1.3 refuses the other hosts too.
    let has_list = snapshot.settings.permissions.backend_hosts.is_some();
    let refusals = outcome.refusals.iter();
    let refusals = refusals.filter(|it| !(has_list && matches!(it.2, Refusal::BackendHost(_))));
    let mut lists = Lists::of(snapshot);
    for (kind, key, refusal) in refusals.clone() {
        lists.allow(snapshot, (kind, key), refusal);
    }
    let refused = refusals.map(|(kind, key, refusal)| Affected {
        object: format!("{kind} {key}"),
        change: change(refusal),
        remedy: lists.command((kind, key), refusal),
    });
    let redirected = outcome
        .ingresses
        .iter()
        .filter(|it| it.redirects_by_default);
    let redirected = redirected.map(|it| Affected {
        object: format!("Ingress {}", it.key),
        change: "requests over HTTP will be redirected to HTTPS, for ever behind a proxy that ends TLS and is not in trustedProxies".to_owned(),
        remedy: annotate(&it.key, &format!("{PREFIX}ssl-redirect"), "false"),
    });
    refused.chain(redirected).chain(closed(outcome)).collect()
}

/// The objects with a protection that cannot be enforced.
fn closed(outcome: &Outcome) -> Vec<Affected> {
    let mut problems: Vec<(&str, &Key, &Problem)> = Vec::new();
    for (key, gateway) in &outcome.gateways {
        problems.extend(gateway.rejected.iter().map(|it| ("Gateway", key, it)));
    }
    for route in &outcome.routes {
        let kind = route.object.spec.kind.name();
        problems.extend(route.unresolved.iter().map(|it| (kind, &route.key, it)));
    }
    for ingress in &outcome.ingresses {
        let own = ingress.problems.iter();
        problems.extend(own.map(|it| ("Ingress", &ingress.key, it)));
    }
    for policy in &outcome.tls_policies {
        let own = policy.rejected.iter();
        problems.extend(own.map(|it| ("BackendTLSPolicy", &policy.key, it)));
    }
    problems.retain(|it| it.2.is_new);
    let affected = |(kind, key, problem): (&str, &Key, &Problem)| Affected {
        object: format!("{kind} {key}"),
        change: format!("requests will be refused. {}", problem.message),
        remedy: "Correct the object first: until then, its protection has no effect.".to_owned(),
    };
    problems.into_iter().map(affected).collect()
}

impl<'a> Lists<'a> {
    /// Those that the cluster has.
    fn of(snapshot: &'a Snapshot) -> Self {
        let permissions = &snapshot.settings.permissions;
        let class = snapshot.own_class.iter();
        let shared_hosts = class.flat_map(|it| &it.shared_hosts);
        Self {
            backend_hosts: permissions
                .backend_hosts
                .iter()
                .flatten()
                .cloned()
                .collect(),
            shared_address: permissions
                .shared_address
                .iter()
                .map(String::as_str)
                .collect(),
            shared_hosts: shared_hosts.map(String::as_str).collect(),
            guests: BTreeMap::new(),
        }
    }

    fn allow(
        &mut self,
        snapshot: &'a Snapshot,
        (kind, key): (&str, &'a Key),
        refusal: &'a Refusal,
    ) {
        match refusal {
            Refusal::BackendHost(host) => _ = self.backend_hosts.insert(host.clone()),
            Refusal::Endpoint { address, .. } => _ = self.backend_hosts.insert(address.to_string()),
            Refusal::SharedAddress { user, owner, .. } => {
                self.shared_address.extend([user.as_str(), owner]);
            }
            Refusal::UnmatchedPaths { namespace, .. } if kind == "Ingress" => {
                let present = snapshot.ingresses[key].spec.guests.iter();
                let guests = self.guests.entry(key).or_default();
                guests.extend(present.chain([namespace]).map(String::as_str));
            }
            Refusal::UnmatchedPaths { host, .. } => _ = self.shared_hosts.insert(host),
            Refusal::ExternalName | Refusal::HostTaken { .. } => {}
        }
    }

    fn command(&self, (kind, key): (&str, &Key), refusal: &Refusal) -> String {
        match refusal {
            Refusal::SharedAddress { .. } => set("sharedAddress", &joined(&self.shared_address)),
            Refusal::UnmatchedPaths { .. } if kind == "Ingress" => {
                annotate(key, SHARE_HOSTS_WITH, &joined(&self.guests[key]))
            }
            Refusal::UnmatchedPaths { .. } => format!(
                "kubectl annotate --overwrite ingressclass {CLASS} {SHARED_HOSTS}={}",
                joined(&self.shared_hosts)
            ),
            _ => set("backendHosts", &joined(&self.backend_hosts)),
        }
    }
}

fn change(refusal: &Refusal) -> String {
    match refusal {
        Refusal::BackendHost(host) => format!(
            "requests will fail, because {host} is no Service of its namespace; allow it only if every namespace may publish that host"
        ),
        Refusal::Endpoint { service, address } => format!(
            "the endpoint {address} of Service {service} will get no requests, because it is another namespace's pod or a cluster IP"
        ),
        Refusal::UnmatchedPaths { host, namespace } => format!(
            "requests for {host} that match none of its rules will be refused instead of going to namespace {namespace}, with their cookies"
        ),
        Refusal::SharedAddress { user, owner, port } => format!(
            "it will not be served on port {port}, where a client that reaches {owner} also reaches {user}"
        ),
        Refusal::ExternalName | Refusal::HostTaken { .. } => refusal.to_string(),
    }
}

/// It works whether or not the ConfigMap exists, and keeps the other keys.
fn set(key: &str, value: &str) -> String {
    format!(
        "kubectl -n kube-system create configmap pintle-gateway --from-literal={key}={value} --dry-run=client -o yaml | kubectl apply --server-side --force-conflicts --field-manager={key} -f -"
    )
}

fn annotate(ingress: &Key, key: &str, value: &str) -> String {
    let Key { namespace, name } = ingress;
    format!("kubectl -n {namespace} annotate --overwrite ingress {name} {key}={value}")
}

/// A list as one word of a shell. Tenants have written some of the items.
fn joined(items: &BTreeSet<impl AsRef<str>>) -> String {
    let items: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    osutil::shell::word(items.join(","))
}
