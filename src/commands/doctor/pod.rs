//! The checks of `--pod`: runs [`crate::host::probe`] in a pod on this machine's node, from an image of this binary, so that no
//! registry is needed. The pod and the image are removed afterwards.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use indicatif::ProgressBar;
use kube::Client;
use reconcile::call::{self, array, text};
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use crate::clients::image_import::import_archive;
use crate::host::probe::{self, Finding, Step};
use crate::operations::admin::{self, Admin};
use crate::running::local_node::node_name;
use crate::running::node_images::NodeImages;
use crate::running::own_image;
use crate::running::preflight::Check;
use crate::state::data_dir;

/// Unlike `default`, this namespace seldom has a quota or a NetworkPolicy.
const NAMESPACE: &str = "/api/v1/namespaces/kube-system";
/// One name for all runs, so that the next removes what a killed one has left.
const IMAGE: &str = "localhost/pintle-doctor:probe";
const POD_TIMEOUT: Duration = Duration::from_secs(120);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const UNPRIVILEGED_ID: u32 = 65534;

pub(super) fn checks(data_dir: &Path) -> Vec<Check> {
    admin::block_on(run(data_dir))
        .unwrap_or_else(|error| vec![Check::failure("pod", format!("{error:#}"))])
}

async fn run(data_dir: &Path) -> anyhow::Result<Vec<Check>> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "permission denied, use sudo"
    );
    let images = NodeImages::of_node(data_dir).await?;
    ensure!(
        data_dir::is_server(data_dir),
        "a worker node may not create pods: run `pintle doctor --pod` on a server"
    );
    let data_dir = data_dir.to_owned();
    let node = node_name::recorded(&data_dir).context("the node has not started yet")?;
    let client = Admin { data_dir }.api().await?;
    let name = format!("pintle-doctor-{:08x}", rand::random::<u32>());
    let mut interrupt = signal(SignalKind::interrupt())?;
    let progress = ProgressBar::new_spinner().with_message("Running a test pod");
    let testing = async {
        // Its arguments give it another ID than the image of `pintle image self`, which must outlive the removal.
        let archive = own_image::write(&images.temp_dir, &[IMAGE.to_owned()], &[probe::ROLE])?;
        progress.enable_steady_tick(Duration::from_millis(100));
        import_archive(&images.channel, archive.path(), "").await?;
        drop(archive);
        run_pod(&client, &name, &node).await
    };
    let log = tokio::select! {
        log = testing => log,
        _ = interrupt.recv() => Err(anyhow!("interrupted")),
    };
    let removed = remove(&client, &name, &images).await;
    progress.finish_and_clear();
    let mut checks = match log {
        Ok(log) => findings(&log, &node),
        Err(error) => vec![Check::failure("pod", format!("{error:#}"))],
    };
    if let Err(error) = removed {
        let message =
            format!("failed to remove the pod kube-system/{name} or the image {IMAGE}: {error:#}");
        checks.push(Check::warning("cleanup", message));
    }
    Ok(checks)
}

/// Runs the pod to its end, and returns its log.
async fn run_pod(client: &Client, name: &str, node: &str) -> anyhow::Result<String> {
    let (pods, deadline) = (format!("{NAMESPACE}/pods"), Instant::now() + POD_TIMEOUT);
    // A new cluster refuses pods until it has this.
    let accounts = format!("{NAMESPACE}/serviceaccounts");
    while request(call::find(client, &accounts, "default"))
        .await?
        .is_none()
        && Instant::now() < deadline
    {
        sleep(POLL_INTERVAL).await;
    }
    let created = request(call::submit(client, &pods, &manifest(name, node))).await;
    created.context("failed to create the test pod")?;
    let path = format!("{pods}/{name}");
    loop {
        let pod = request(call::get(client, &path)).await?;
        match text(&pod, "/status/phase") {
            "Succeeded" => break,
            "Failed" => bail!("the test pod failed: {}", cause(client, &pod).await),
            _ if Instant::now() >= deadline => bail!(
                "the test pod has not finished after {} s: {}",
                POD_TIMEOUT.as_secs(),
                cause(client, &pod).await
            ),
            _ => sleep(POLL_INTERVAL).await,
        }
    }
    let log = http::Request::get(format!("{path}/log")).body(Vec::new())?;
    let log = request(async { Ok(client.request_text(log).await?) }).await;
    log.context("the test pod ran, but its log cannot be read")
}

fn manifest(name: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "nodeName": node,
        "tolerations": [{"operator": "Exists"}],
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": UNPRIVILEGED_ID, "runAsGroup": UNPRIVILEGED_ID,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [{
            "name": "probe", "image": IMAGE, "imagePullPolicy": "Never",
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        }],
    }})
}

/// Why a pod has failed or is stuck, from its status or else from its last warning.
async fn cause(client: &Client, pod: &Value) -> String {
    let name = text(pod, "/metadata/name");
    let events =
        format!("{NAMESPACE}/events?fieldSelector=type%3DWarning,involvedObject.name%3D{name}");
    let events = request(call::get(client, &events))
        .await
        .unwrap_or_default();
    let state = |field| text(pod, &format!("/status/containerStatuses/0/state/{field}")).to_owned();
    let warning = array(&events, "/items").last();
    let causes = [
        text(pod, "/status/message").to_owned(),
        state("terminated/message"),
        state("waiting/message"),
        warning.map_or("", |it| text(it, "/message")).to_owned(),
        state("terminated/reason"),
    ];
    let found = causes.into_iter().find(|it| !it.is_empty());
    found.map_or_else(
        || "see `pintle status` and the server's log".to_owned(),
        |cause| cause.trim().replace('\n', "; "),
    )
}

fn findings(log: &str, node: &str) -> Vec<Check> {
    let found = log.lines().map(serde_json::from_str::<Finding>);
    let found: Vec<Finding> = found.filter_map(Result::ok).collect();
    if found.is_empty() {
        let message = format!("the test pod ran, but its log has no results: {log:?}");
        return vec![Check::failure("pod", message)];
    }
    let check = |finding: Finding| {
        let (name, advice) = match finding.step {
            Step::Dns => ("pod-dns", "see the firewall check and the server's log"),
            Step::Api => ("pod-api", "see the firewall check and --bind-address"),
        };
        match finding.is_ok {
            true => Check::ok(name, finding.message),
            false => Check::failure(name, format!("{}; {advice}", finding.message)),
        }
    };
    let ran = Check::ok("pod", format!("a test pod ran on {node}"));
    [ran]
        .into_iter()
        .chain(found.into_iter().map(check))
        .collect()
}

async fn remove(client: &Client, name: &str, images: &NodeImages) -> anyhow::Result<()> {
    let (path, now) = (
        format!("{NAMESPACE}/pods/{name}"),
        json!({"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0}),
    );
    let deleted = call::within(REQUEST_TIMEOUT, call::delete(client, &path, &now)).await;
    images.remove(IMAGE).await?;
    match deleted {
        Err(error) if !error.is_not_found() => bail!("{error}"),
        _ => Ok(()),
    }
}

async fn request<T>(call: impl Future<Output = Result<T, reconcile::Error>>) -> anyhow::Result<T> {
    // The error's text has its causes already.
    let response = call::within(REQUEST_TIMEOUT, call).await;
    response.map_err(|error| anyhow!("{error}"))
}
