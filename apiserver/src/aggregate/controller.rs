//! APIService controller: reconciles the local APIServices, runs a probe for each extension API server, and publishes
//! their routes.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use api::discovery::Extension;
use api::status::Reason;
use faults::FailureLog;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::autoregister::{self, Step};
use super::available::{self, Availability};
use super::probe::{self, Found, ProbeResults};
use super::registration::Registration;
use super::remote::Remote;
use super::{APISERVICES, Backend, Inner, Route, STORAGE_PREFIX};
use crate::fault::Result;
use crate::health;
use crate::object;
use crate::object::time;
use crate::server::Server;

/// The delay before retrying a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// An extension API server that is being probed.
pub(super) struct Watched {
    registration: Registration,
    remote: Arc<Remote>,
    /// The probe task, which is aborted on drop.
    _probe: JoinSet<()>,
}

/// Runs the controller until the future is dropped.
pub(super) async fn run_controller(server: &Arc<Server>) {
    let (cache, shared) = (&server.cache, server.shared());
    cache.filled().await;
    // Until CRDs are loaded, their APIServices would be deleted as orphans.
    shared.crds_loaded().await;
    let mut served = shared.subscribe();
    let mut inner = shared.aggregation.inner.subscribe();
    let findings: Arc<ProbeResults> = Arc::new(watch::Sender::default());
    let mut found = findings.subscribe();
    let mut watched: HashMap<String, Watched> = HashMap::new();
    let mut is_start = true;
    let failures = FailureLog::default();
    loop {
        let registry = served.borrow_and_update().registry.clone();
        let inner_now = inner.borrow_and_update().clone();
        let snapshot = cache.snapshot(STORAGE_PREFIX);
        let mut cursor = cache.bucket(STORAGE_PREFIX).follow_on(&snapshot);
        let objects = snapshot.from("", "").filter_map(|entry| entry.tree().ok());
        let objects: Vec<Value> = objects.collect();
        let probed = objects
            .iter()
            .filter(|it| it["status"]["conditions"].is_array());
        shared
            .metrics
            .aggregator
            .update(probed.map(|it| (object::name(it), available::outage(it))));
        let mut steps = autoregister::steps(&autoregister::wanted(&registry), &objects, is_start);
        let leftovers = objects
            .iter()
            .filter(|object| is_leftover(object, &inner_now));
        steps.extend(leftovers.map(|object| Step::Delete(object::name(object).to_owned())));
        let mut is_done = true;
        for step in steps {
            is_done &= is_taken(take(server, step, &objects).await, &failures);
        }
        is_start &= !is_done;
        for object in &objects {
            if object["spec"]["service"].is_null()
                && !available::has_condition(object, &Availability::local())
            {
                is_done &= is_taken(localize(server, object::name(object)).await, &failures);
            }
        }
        sync_probes(server, &mut watched, &objects, &findings);
        findings.send_if_modified(|all| {
            let before = all.len();
            all.retain(|name, _| watched.contains_key(name));
            all.len() != before
        });
        let known = found.borrow_and_update().clone();
        shared.route(routes(&objects, &watched, &inner_now, &known));
        shared.startup.finish(health::Step::ApiServices);
        // The senders live as long as the server does.
        tokio::select! {
            () = cursor.more() => {}
            _ = served.changed() => {}
            _ = inner.changed() => {}
            _ = found.changed() => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if !is_done => {}
        }
    }
}

/// Returns whether an APIService is the one that release 565fbf1 stored for an in-process API.
pub(super) fn is_leftover(object: &Value, inner: &[Inner]) -> bool {
    let found = Registration::of(object);
    let is_plain = ["labels", "annotations", "finalizers"]
        .iter()
        .all(|key| object["metadata"][key].is_null());
    let is_its = |api: &Extension| {
        (&api.group, &api.version) == (&found.group, &found.version)
            && (api.group_priority, api.version_priority) == found.priorities
    };
    is_plain && found.service.is_none() && inner.iter().any(|inner| is_its(&inner.api))
}

/// Returns whether a write succeeded, and logs it if not.
fn is_taken(written: Result<()>, failures: &FailureLog) -> bool {
    let failed = written.err().filter(|error| {
        // A concurrent writer has made the same change.
        !matches!(error.reason, Reason::AlreadyExists | Reason::NotFound)
    });
    if let Some(error) = &failed {
        failures.warn("write an APIService", STORAGE_PREFIX, error);
    }
    failed.is_none()
}

async fn take(server: &Server, step: Step, objects: &[Value]) -> Result<()> {
    match step {
        Step::Create(object) => {
            let created = server.create_own(APISERVICES, object).await;
            created.map(|_| ())
        }
        Step::Replace(name, spec) => {
            let change = |found: &mut Value| found["spec"] = spec.clone();
            server.change_own(APISERVICES, "", &name, "", change).await
        }
        Step::Delete(name) => match objects.iter().find(|it| object::name(it) == name) {
            Some(examined) => server.delete_examined(APISERVICES, examined).await,
            None => Ok(()),
        },
    }
}

/// Marks an APIService as local and available.
async fn localize(server: &Server, name: &str) -> Result<()> {
    let now = time(Timestamp::now());
    let change = |found: &mut Value| available::set(found, &Availability::local(), &now);
    server
        .change_own(APISERVICES, "", name, "status", change)
        .await
}

/// Starts a probe for each server that an APIService now names, and stops the others.
fn sync_probes(
    server: &Arc<Server>,
    watched: &mut HashMap<String, Watched>,
    objects: &[Value],
    findings: &Arc<ProbeResults>,
) {
    let mut before = std::mem::take(watched);
    for registration in objects.iter().map(Registration::of) {
        let Some(reference) = registration.service.clone() else {
            continue;
        };
        if !registration.is_movable() {
            continue;
        }
        let name = registration.name.clone();
        let same = before
            .remove(&name)
            .filter(|it| it.registration == registration);
        let one = same.unwrap_or_else(|| {
            let remote = Remote::new(reference, &server.shared().aggregation);
            let path = format!("apis/{}/{}", registration.group, registration.version);
            let mut probe_task = JoinSet::new();
            probe_task.spawn(probe::run(
                server.clone(),
                remote.clone(),
                (name.clone(), path),
                findings.clone(),
            ));
            Watched {
                registration,
                remote,
                _probe: probe_task,
            }
        });
        watched.insert(name, one);
    }
}

/// Builds a route for each aggregated group version.
pub(super) fn routes(
    objects: &[Value],
    watched: &HashMap<String, Watched>,
    inner: &[Inner],
    known: &BTreeMap<String, Found>,
) -> Vec<Arc<Route>> {
    let route = |object: &Value| {
        let Registration {
            name,
            group,
            version,
            priorities,
            service,
        } = Registration::of(object);
        let (found, to) = match (service, watched.get(&name)) {
            (None, _) => {
                let is_own = |it: &&Inner| (&it.api.group, &it.api.version) == (&group, &version);
                let inner = inner.iter().find(is_own)?.clone();
                let found = Found {
                    resources: inner.api.resources.clone(),
                    open_api: None,
                };
                (found, Backend::Inner(inner))
            }
            (Some(_), Some(watched)) => {
                let found = known.get(&name).cloned().unwrap_or_default();
                let is_available = available::is_available(object);
                (
                    found,
                    Backend::Service(watched.remote.clone(), is_available),
                )
            }
            (Some(_), None) => return None,
        };
        Some(Arc::new(Route {
            api: Extension {
                group,
                version,
                group_priority: priorities.0,
                version_priority: priorities.1,
                resources: found.resources,
            },
            open_api: found.open_api,
            to,
        }))
    };
    // An in-process API has no APIService, so that a Helm chart can create that of a server which takes over.
    let is_unclaimed = |inner: &&Inner| {
        let name = format!("{}.{}", inner.api.version, inner.api.group);
        objects.iter().all(|object| object::name(object) != name)
    };
    let unclaimed = inner.iter().filter(is_unclaimed).map(|inner| {
        Arc::new(Route {
            api: inner.api.clone(),
            open_api: None,
            to: Backend::Inner(inner.clone()),
        })
    });
    objects.iter().filter_map(route).chain(unclaimed).collect()
}
