//! The controller of API Priority and Fairness: maintains the bootstrap objects, puts all objects into effect, reports
//! FlowSchemas without a priority level, and adjusts borrowing.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::cache::{Cache, Cursor};
use crate::fault::Result;
use crate::flow_control::{FlowControl, bootstrap, level_name};
use crate::object;
use crate::retry::Retry;
use crate::server::{Gvr, Server, Write};

const GROUP: &str = "flowcontrol.apiserver.k8s.io";
pub(crate) const LEVELS: Gvr<'static> = Gvr::new(GROUP, "v1", "prioritylevelconfigurations");
pub(crate) const SCHEMAS: Gvr<'static> = Gvr::new(GROUP, "v1", "flowschemas");

/// The field managers of Kubernetes' counterparts.
const PRODUCER: &str = "api-priority-and-fairness-config-producer-v1";
const CONSUMER: &str = "api-priority-and-fairness-config-consumer-v1";

const BOOTSTRAP_INTERVAL: Duration = Duration::from_secs(60);
const BORROWING_INTERVAL: Duration = Duration::from_secs(10);
/// How long readiness waits for the first writes.
const FIRST_PASS_TIMEOUT: Duration = Duration::from_secs(5);
/// Changes that arrive within this time are handled together.
const DEBOUNCE: Duration = Duration::from_millis(20);

/// Runs forever. Without `flow_control`, it only maintains the bootstrap objects.
pub(crate) async fn run(server: &Server, flow_control: Option<&FlowControl>) {
    let cache = &*server.cache;
    cache.filled().await;
    let Some(flow_control) = flow_control else {
        let _ = timeout(FIRST_PASS_TIMEOUT, ensure_bootstrap(server)).await;
        server
            .filters
            .is_bootstrapping
            .store(false, Ordering::Relaxed);
        return keep_bootstrap(server).await;
    };
    let configure = || flow_control.configure(&list(cache, LEVELS), &list(cache, SCHEMAS));
    let configuring = async {
        loop {
            let changes = Changes::after_now(cache);
            configure();
            changes.wait().await;
        }
    };
    let borrowing = async {
        loop {
            sleep(BORROWING_INTERVAL).await;
            flow_control.adjust_borrowing();
        }
    };
    let writing = async {
        let first_pass = async {
            ensure_bootstrap(server).await?;
            cache.catch_up().await?;
            configure();
            update_conditions(server).await
        };
        // The loops below retry what failed, and log it.
        let _ = timeout(FIRST_PASS_TIMEOUT, first_pass).await;
        server
            .filters
            .is_bootstrapping
            .store(false, Ordering::Relaxed);
        tokio::join!(keep_bootstrap(server), keep_conditions(server));
    };
    tokio::join!(configuring, borrowing, writing);
}

async fn keep_bootstrap(server: &Server) {
    let mut retry = Retry::new("maintain the default FlowSchemas and priority levels");
    loop {
        let delay = match ensure_bootstrap(server).await {
            Ok(()) => {
                retry.succeeded();
                BOOTSTRAP_INTERVAL
            }
            Err(status) => retry.failed(&status),
        };
        sleep(delay).await;
    }
}

async fn keep_conditions(server: &Server) {
    let mut retry = Retry::new("update the Dangling condition of a FlowSchema");
    loop {
        let changes = Changes::after_now(&server.cache);
        match update_conditions(server).await {
            Ok(()) => {
                retry.succeeded();
                changes.wait().await;
            }
            Err(status) => sleep(retry.failed(&status)).await,
        }
    }
}

async fn ensure_bootstrap(server: &Server) -> Result<()> {
    let mut writes = Vec::new();
    for (resource, defaults) in [
        (LEVELS, bootstrap::levels()),
        (SCHEMAS, bootstrap::schemas()),
    ] {
        let stored = list(&server.cache, resource);
        for default in &defaults {
            let name = object::name(default);
            let write = match stored.iter().find(|it| object::name(it) == name) {
                Some(stored) => bootstrap::revise(stored, default).map(|it| (Write::Update, it)),
                None => Some((Write::Create, default.clone())),
            };
            writes.extend(write.map(|(write, object)| (resource, write, object)));
        }
        let obsolete = stored
            .into_iter()
            .filter(|it| bootstrap::is_obsolete(it, &defaults));
        writes.extend(obsolete.map(|object| (resource, Write::Delete, object)));
    }
    write_all(server, PRODUCER, &writes).await
}

async fn update_conditions(server: &Server) -> Result<()> {
    let levels = server.cache.snapshot(LEVELS.plural);
    let mut writes = Vec::new();
    for schema in list(&server.cache, SCHEMAS) {
        let level = level_name(&schema);
        let (status, reason, ending) = match levels.get(level) {
            Some(_) => ("False", "Found", "and it exists"),
            None => ("True", "NotFound", "but there is no such object"),
        };
        let message = format!(
            "This FlowSchema references the PriorityLevelConfiguration object named {level:?} {ending}"
        );
        let conditions = schema["status"]["conditions"].as_array();
        if conditions.into_iter().flatten().any(|it| {
            it["type"] == "Dangling" && it["status"] == status && it["message"] == *message
        }) {
            continue;
        }
        let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
        let condition = json!({"type": "Dangling", "status": status, "reason": reason, "message": message, "lastTransitionTime": now});
        let applied = json!({
            "apiVersion": format!("{GROUP}/v1"),
            "kind": "FlowSchema",
            "metadata": {"name": object::name(&schema)},
            "status": {"conditions": [condition]},
        });
        writes.push((SCHEMAS, Write::ApplyStatus, applied));
    }
    write_all(server, CONSUMER, &writes).await
}

/// Writes concurrently, so that the store commits the writes together. Losing to another writer is no failure.
async fn write_all(
    server: &Server,
    manager: &str,
    writes: &[(Gvr<'static>, Write, Value)],
) -> Result<()> {
    let mut pending = Vec::new();
    for (resource, write, object) in writes {
        pending.push(server.write_as(manager, *resource, *write, object));
    }
    let mut errors = join_all(pending).await.into_iter().filter_map(Result::err);
    let failure = errors.find(|status| !matches!(status.code, 404 | 409));
    failure.map_or(Ok(()), Err)
}

fn list(cache: &Cache, resource: Gvr<'_>) -> Vec<Value> {
    let snapshot = cache.snapshot(resource.plural);
    let entries = snapshot.from("", "");
    entries.filter_map(|entry| entry.tree().ok()).collect()
}

/// The next change of a priority level or FlowSchema.
struct Changes(Cursor, Cursor);

impl Changes {
    fn after_now(cache: &Cache) -> Self {
        let cursor = |it: Gvr<'_>| {
            cache
                .bucket(it.plural)
                .follow_on(&cache.snapshot(it.plural))
        };
        Self(cursor(LEVELS), cursor(SCHEMAS))
    }

    async fn wait(mut self) {
        tokio::select! {
            () = self.0.more() => {}
            () = self.1.more() => {}
        }
        sleep(DEBOUNCE).await;
    }
}
