//! The process and image of each pod's sandbox. CRI has no fields for them, but runtimes agree on its verbose status.

use std::collections::HashMap;

use parking_lot::Mutex;
use proto::cri::PodSandboxStatusRequest;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use serde::Deserialize;
use tonic::transport::Channel;

use super::pods::Pod;

/// By ID.
pub(super) type Sandboxes = HashMap<String, Sandbox>;

#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Sandbox {
    /// A process in its network namespace.
    pub(super) pid: Option<u32>,
    pub(super) image: Option<String>,
}

/// The sandboxes of the last scrape. They do not change while they run.
#[derive(Debug, Default)]
pub(super) struct Cache(Mutex<Sandboxes>);

impl Cache {
    /// The sandboxes of these pods, except those that have just stopped.
    pub(super) async fn of(
        &self,
        runtime: &RuntimeServiceClient<Channel>,
        pods: &[Pod],
    ) -> Sandboxes {
        let (mut known, mut all) = (self.0.lock().clone(), Sandboxes::new());
        for Pod { sandbox: id, .. } in pods {
            let sandbox = match known.remove(id) {
                None => fetch(runtime.clone(), id).await,
                known => known,
            };
            all.extend(sandbox.map(|it| (id.clone(), it)));
        }
        self.0.lock().clone_from(&all);
        all
    }
}

async fn fetch(mut runtime: RuntimeServiceClient<Channel>, id: &str) -> Option<Sandbox> {
    let request = PodSandboxStatusRequest {
        pod_sandbox_id: id.to_owned(),
        verbose: true,
    };
    let status = runtime.pod_sandbox_status(request).await.ok()?.into_inner();
    let sandbox: Sandbox = serde_json::from_str(status.info.get("info")?).ok()?;
    // One that is starting has no process yet.
    (sandbox.pid != Some(0)).then_some(sandbox)
}
