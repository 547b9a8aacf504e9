//! Stops a pod's containers while no kubelet runs. What that takes from the pod's spec is in their annotations.

use std::borrow::Cow;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Container, LifecycleHandler};
use proto::cri;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use crate::base::pod::{Kind, Member};
use crate::host::cri::Cri;
use crate::rules::stop_annotations::{GRACE, PRE_STOP, SIDECAR};
use crate::steps::hook;

/// The default termination grace period, in seconds.
const DEFAULT_GRACE: u32 = 30;
/// What a container gets after SIGTERM if its hook has used up the grace period, in seconds.
const MIN_GRACE: u32 = 2;

/// How containers are stopped.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    /// Whether `preStop` hooks run.
    pub runs_hooks: bool,
    /// The longest grace period, in seconds.
    pub max_grace: u32,
}

impl Policy {
    /// The grace period of a pod with these containers, in seconds.
    #[must_use]
    pub fn grace(self, containers: &[cri::Container]) -> u32 {
        let own = containers
            .iter()
            .find_map(|it| it.annotations.get(GRACE)?.parse().ok());
        own.unwrap_or(DEFAULT_GRACE).min(self.max_grace)
    }

    /// Stops the running containers of one pod. All hooks start at once, but sidecars get their signal last, in the
    /// reverse of their order.
    ///
    /// # Errors
    ///
    /// The runtime's. A hook that fails does not prevent the stop.
    pub async fn stop(self, cri: &Cri, containers: &[cri::Container]) -> Result<(), Status> {
        let grace = self.grace(containers);
        let deadline = Instant::now() + Duration::from_secs(grace.into());
        let mut ordered = Vec::from_iter(containers);
        ordered.sort_by_key(|it| position(it).map(std::cmp::Reverse));
        let stopped = &watch::Sender::new(0);
        let stops = ordered.into_iter().enumerate().map(|(index, container)| {
            let predecessors = position(container).map_or(0, |_| index);
            async move {
                let turn = async {
                    if self.runs_hooks && grace > 0 {
                        run_hook(cri, container, deadline - Instant::now()).await;
                    }
                    let mut stopped = stopped.subscribe();
                    _ = stopped.wait_for(|count| *count >= predecessors).await;
                };
                _ = timeout_at(deadline, turn).await;
                let left = (deadline - Instant::now()).as_secs_f64().round() as u32;
                let left = left.max(MIN_GRACE.min(grace));
                let result = cri.stop_container(&container.id, left.into()).await;
                stopped.send_modify(|count| *count += 1);
                result
            }
        });
        join_all(stops).await.into_iter().collect()
    }
}

fn position(container: &cri::Container) -> Option<usize> {
    container.annotations.get(SIDECAR)?.parse().ok()
}

async fn run_hook(cri: &Cri, container: &cri::Container, limit: Duration) {
    let json = container.annotations.get(PRE_STOP);
    let Some(handler) = json.and_then(|it| serde_json::from_str::<LifecycleHandler>(it).ok())
    else {
        return;
    };
    let member = Member {
        kind: Kind::Regular,
        container: Cow::Owned(Container::default()),
        target: None,
    };
    // A pod on the host's network has no address of its own.
    let ip = pod_ip(cri, &container.pod_sandbox_id).await;
    let ip = ip.as_deref().unwrap_or("127.0.0.1");
    hook::run(cri, &container.id, ip, &member, &handler, limit).await;
}

async fn pod_ip(cri: &Cri, sandbox: &str) -> Option<String> {
    let request = cri::PodSandboxStatusRequest {
        pod_sandbox_id: sandbox.to_owned(),
        verbose: false,
    };
    let response = cri.runtime().pod_sandbox_status(request).await.ok()?;
    Some(response.into_inner().status?.network?.ip).filter(|ip| !ip.is_empty())
}
