//! CRD controller: serves the resources that CRDs define, and updates their accepted names and conditions.
//!
//! A pass decodes only the CRDs that have changed, and those that wait for a name.

mod cleanup;
mod resources;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use api::crd;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use self::resources::Resources;
use crate::cache::Snapshot;
use crate::custom::{GROUP, PLURAL, STORAGE_PREFIX};
use crate::fault::Result;
use crate::kind::condition;
use crate::object;
use crate::object::time;
use crate::registry::Served;
use crate::server::{Gvr, Server};

/// The delay before retrying a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A CRD with its desired status.
struct Reconciled {
    definition: Value,
    /// Whether the status differs from the stored one.
    is_changed: bool,
}

/// What is remembered of a CRD between passes.
#[derive(Default)]
struct Known {
    /// The bucket's epoch and the revision at which the CRD had all its names and needed no write.
    settled: Option<(u64, i64)>,
    /// The CRD with only its group and accepted names.
    names: Value,
    resources: Option<Resources>,
}

#[derive(Default)]
struct State {
    known: HashMap<String, Known>,
    /// The CRDs that are gone, and still served.
    removed: Vec<Known>,
}

/// Runs until `stop` turns true.
pub(crate) async fn run(server: Arc<Server>, mut stop: watch::Receiver<bool>) {
    tokio::select! {
        () = follow(&server) => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}

async fn follow(server: &Arc<Server>) {
    let cache = &server.cache;
    let mut state = State::default();
    let mut cleaning = JoinSet::new();
    let mut cleanup_by_uid: HashMap<String, AbortHandle> = HashMap::new();
    let failures = faults::FailureLog::default();
    cache.filled().await;
    let bucket = cache.bucket(STORAGE_PREFIX);
    loop {
        let epoch = bucket.epoch();
        let snapshot = cache.snapshot(STORAGE_PREFIX);
        let mut cursor = bucket.follow_on(&snapshot);
        let reconciled = state.reconcile(&snapshot, epoch);
        // Serve the resources before their status reports them as established.
        let redefining = server.shared().redefining.write().await;
        state.serve(server, &reconciled);
        drop(redefining);
        cleanup_by_uid.retain(|_, task| !task.is_finished());
        let mut is_done = true;
        for Reconciled {
            definition,
            is_changed,
        } in reconciled
        {
            if is_changed && let Err(error) = write_status(server, &definition).await {
                failures.warn(
                    "update the status of a CRD",
                    object::name(&definition),
                    error,
                );
                is_done = false;
            }
            if cleanup::is_due(&definition) {
                let uid = object::metadata_str(&definition, "uid").to_owned();
                let start = || cleaning.spawn(cleanup::run(server.clone(), definition));
                cleanup_by_uid.entry(uid).or_insert_with(start);
            }
        }
        tokio::select! {
            () = cursor.more() => {}
            Some(_) = cleaning.join_next() => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if !is_done => {}
        }
    }
}

impl State {
    /// Returns the unsettled CRDs with their desired status.
    fn reconcile(&mut self, snapshot: &Snapshot, epoch: u64) -> Vec<Reconciled> {
        let now = time(Timestamp::now());
        let mut unsettled = self.decode_unsettled(snapshot, epoch);
        // The oldest wins a name conflict, and among equals the first by name.
        unsettled
            .sort_by_cached_key(|(_, it)| object::metadata_str(it, "creationTimestamp").to_owned());
        let mut reconciled = Vec::new();
        for (revision, mut definition) in unsettled {
            let others: Vec<&Value> = self.known.values().map(|it| &it.names).collect();
            let status = crd::conditions(&definition, &others, &now);
            let is_changed = status != definition["status"];
            definition["status"] = status;
            let accepted = condition::find(&definition, "NamesAccepted");
            let has_names = accepted.is_some_and(|it| it["status"] == "True");
            if let Some(known) = self.known.get_mut(object::name(&definition)) {
                known.names = names(&definition);
                known.settled = (has_names && !is_changed).then_some((epoch, revision));
            }
            reconciled.push(Reconciled {
                definition,
                is_changed,
            });
        }
        reconciled
    }

    /// Brings the set of known CRDs up to date, and returns the unsettled ones with their revisions.
    fn decode_unsettled(&mut self, snapshot: &Snapshot, epoch: u64) -> Vec<(i64, Value)> {
        let mut unsettled = Vec::new();
        let mut present = 0;
        for entry in snapshot.from("", "") {
            let name = entry.name();
            let settled = self.known.get(name).and_then(|it| it.settled);
            if settled == Some((epoch, entry.revision)) {
                present += 1;
                continue;
            }
            match entry.tree() {
                Ok(definition) => {
                    present += 1;
                    self.known.entry(name.to_owned()).or_default().names = names(&definition);
                    unsettled.push((entry.revision, definition));
                }
                Err(error) => {
                    tracing::warn!(name, %error, "failed to decode CRD");
                    self.removed.extend(self.known.remove(name));
                }
            }
        }
        if self.known.len() > present {
            let gone = self
                .known
                .extract_if(|name, _| snapshot.object(name).is_none());
            self.removed.extend(gone.map(|(_, known)| known));
        }
        unsettled
    }

    /// Replaces the served custom resources with those that the CRDs now define.
    fn serve(&mut self, server: &Server, reconciled: &[Reconciled]) {
        let mut is_same = self.removed.is_empty();
        for resources in self.removed.drain(..).filter_map(|it| it.resources) {
            resources.retire();
        }
        for Reconciled { definition, .. } in reconciled {
            if let Some(known) = self.known.get_mut(object::name(definition))
                && !known
                    .resources
                    .as_ref()
                    .is_some_and(|it| it.is_built_from(definition))
            {
                known.resources = Some(Resources::replace(
                    &server.cache,
                    known.resources.take(),
                    definition,
                ));
                is_same = false;
            }
        }
        if is_same && server.served().is_whole {
            return;
        }
        let all = self.known.values().filter_map(|it| it.resources.as_ref());
        server
            .shared()
            .serve(Served::with(all.flat_map(|it| &it.endpoints).cloned()));
    }
}

fn names(definition: &Value) -> Value {
    json!({
        "spec": {"group": definition["spec"]["group"]},
        "status": {"acceptedNames": definition["status"]["acceptedNames"]},
    })
}

/// Writes a CRD's desired status, unless the CRD has changed meanwhile.
async fn write_status(server: &Server, definition: &Value) -> Result<()> {
    let revision = object::metadata_str(definition, "resourceVersion");
    server
        .change_own(
            Gvr::new(GROUP, "v1", PLURAL),
            "",
            object::name(definition),
            "status",
            |found| {
                if object::metadata_str(found, "resourceVersion") == revision {
                    found["status"] = definition["status"].clone();
                }
            },
        )
        .await
}
