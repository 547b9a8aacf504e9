//! The pod lifecycle event generator (PLEG): wakes a pod's worker when one of its containers starts or exits. It uses CRI
//! container events if the runtime supports them, and relists while the node has pods: every minute with events, and
//! every second without.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use proto::cri;
use tonic::{Code, Status};

use crate::host::cri::Cri;
use crate::rules::sandbox::UID;

/// The relist interval for runtimes without container events.
const RELIST_PERIOD: Duration = Duration::from_secs(1);
/// The relist interval with events, in case one is lost.
const RESYNC_PERIOD: Duration = Duration::from_secs(60);
const RUNTIME: &str = "container runtime";

/// Calls `wake` with the UID of each pod that has changed, for as long as it is polled. Does not relist while there are
/// no pods.
pub(crate) async fn run(cri: &Cri, wake: impl Fn(&str), has_pods: impl Fn() -> bool) {
    const ACTION: &str = "watch container events";
    let failures = reconcile::FailureLog::default();
    loop {
        let started = tokio::time::Instant::now();
        let ended = tokio::select! {
            ended = watch_events(cri, &wake) => ended,
            never = relist_every(RESYNC_PERIOD, cri, &wake, &has_pods) => match never {},
        };
        if ended.code() == Code::Unimplemented {
            break;
        }
        if started.elapsed() > RELIST_PERIOD {
            failures.clear(ACTION, RUNTIME);
        }
        failures.transient(ACTION, RUNTIME, ended);
        tokio::time::sleep(RELIST_PERIOD).await;
    }
    tracing::debug!("container runtime does not support events, falling back to relisting");
    match relist_every(RELIST_PERIOD, cri, &wake, &has_pods).await {}
}

async fn relist_every(
    period: Duration,
    cri: &Cri,
    wake: &impl Fn(&str),
    has_pods: &impl Fn() -> bool,
) -> Infallible {
    let failures = reconcile::FailureLog::default();
    let (mut known, mut previous) = (HashMap::new(), None);
    loop {
        tokio::time::sleep(period).await;
        if !has_pods() {
            previous = None;
            continue;
        }
        let started = std::time::Instant::now();
        if let Some(previous) = previous.replace(started) {
            crate::base::metrics::relisting(previous);
        }
        let listed = relist(cri).await;
        crate::base::metrics::relisted(started);
        match listed {
            Ok(now) => {
                let changed = now
                    .iter()
                    .filter(|(id, state)| known.get(*id) != Some(*state));
                changed.for_each(|(_, (_, uid))| wake(uid));
                let gone = known.iter().filter(|(id, _)| !now.contains_key(*id));
                gone.for_each(|(_, (_, uid)): (_, &(i32, String))| wake(uid));
                known = now;
            }
            Err(error) => failures.warn("list containers", RUNTIME, error),
        }
    }
}

async fn watch_events(cri: &Cri, wake: &impl Fn(&str)) -> Status {
    let request = cri::GetEventsRequest {};
    let mut events = match cri.runtime().get_container_events(request).await {
        Ok(response) => response.into_inner(),
        Err(error) => return error,
    };
    // Containers may have exited while there was no stream.
    match relist(cri).await {
        Ok(all) => all.values().for_each(|(_, uid)| wake(uid)),
        Err(error) => return error,
    }
    loop {
        match events.message().await {
            Ok(Some(event)) => {
                let sandbox = event.pod_sandbox_status.and_then(|status| status.metadata);
                if let Some(metadata) = sandbox {
                    wake(&metadata.uid);
                }
            }
            Ok(None) => return Status::unavailable("container event stream closed"),
            Err(error) => return error,
        }
    }
}

/// The states of all sandboxes and containers, with the pods that they belong to.
async fn relist(cri: &Cri) -> Result<HashMap<String, (i32, String)>, Status> {
    let mut runtime = cri.runtime();
    let uid = |labels: &HashMap<String, String>| labels.get(UID).cloned().unwrap_or_default();
    let sandboxes = runtime.list_pod_sandbox(cri::ListPodSandboxRequest::default());
    let sandboxes = sandboxes.await?.into_inner().items.into_iter();
    let mut all: HashMap<_, _> = sandboxes
        .map(|one| (one.id, (one.state, uid(&one.labels))))
        .collect();
    let containers = runtime.list_containers(cri::ListContainersRequest::default());
    let containers = containers.await?.into_inner().containers.into_iter();
    all.extend(containers.map(|one| (one.id, (one.state, uid(&one.labels)))));
    Ok(all)
}
