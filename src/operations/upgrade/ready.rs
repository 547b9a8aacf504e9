//! Decides whether a restarted machine works. A Node stays `Ready` for a while without its kubelet, so the kubelet also
//! has to renew its Lease.

use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use kube::Client;
use reconcile::call::{self, array, text};
use tokio::time::{Instant, sleep, timeout};

use super::Machine;
use super::launch::Started;
use crate::operations::admin::Admin;
use crate::state::data_dir;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// A process that is ready has to stay so for this long: some parts start after the API server.
const SETTLE: Duration = Duration::from_secs(5);

/// Returns once the machine has been ready for a moment.
pub(super) async fn wait(
    admin: &Admin,
    machine: &impl Machine,
    started: &mut Started,
    has_node: bool,
    limit: Duration,
) -> anyhow::Result<()> {
    let began = Instant::now();
    let mut first_renewal = None;
    let mut ready_since = None;
    loop {
        let checked = if started.has_directory(&admin.data_dir)? {
            let checked = timeout(
                CHECK_TIMEOUT,
                check(admin, machine, has_node, &mut first_renewal),
            )
            .await;
            checked.context("the API server does not respond").flatten()
        } else {
            Err(anyhow!("it does not run"))
        };
        match checked {
            Ok(()) if ready_since.get_or_insert_with(Instant::now).elapsed() >= SETTLE => {
                return Ok(());
            }
            Ok(()) => {}
            Err(cause) if began.elapsed() >= limit => {
                return Err(cause.context(format!("timed out after {limit:?}")));
            }
            Err(_) => ready_since = None,
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// `first_renewal` is the time in the Lease when it was first read, which may be the old process's.
async fn check(
    admin: &Admin,
    machine: &impl Machine,
    has_node: bool,
    first_renewal: &mut Option<String>,
) -> anyhow::Result<()> {
    let client: Client = if data_dir::is_server(&admin.data_dir) {
        let client = admin.api().await?;
        let request = http::Request::get("/readyz").body(Vec::new())?;
        client
            .request_text(request)
            .await
            .context("its API server is not ready")?;
        client
    } else {
        machine.kubelet_client().await?
    };
    let Some(name) = machine.node_name().filter(|_| has_node) else {
        return Ok(());
    };
    // The text of these errors has their causes already.
    let get = async |path: String| {
        call::get(&client, &path)
            .await
            .map_err(|error| anyhow!("{error}"))
    };
    let lease = get(format!("{LEASES}/{name}")).await?;
    let renewal = text(&lease, "/spec/renewTime");
    ensure!(
        first_renewal.get_or_insert_with(|| renewal.to_owned()) != renewal,
        "its kubelet does not report"
    );
    let node = get(format!("/api/v1/nodes/{name}")).await?;
    let ready = array(&node, "/status/conditions")
        .iter()
        .find(|it| it["type"] == "Ready");
    let ready = ready.context("its Node has no status")?;
    ensure!(
        ready["status"] == "True",
        "its Node is not ready: {}",
        text(ready, "/message")
    );
    Ok(())
}
