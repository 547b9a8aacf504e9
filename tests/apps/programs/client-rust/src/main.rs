//! Does the task that `client` in steps.sh describes.

#[cfg(feature = "old")]
extern crate k8s_openapi_old as k8s_openapi;
#[cfg(feature = "old")]
extern crate kube_old as kube;

use std::{env, fs};

use anyhow::{Context as _, Result, bail};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
use kube::api::{AttachParams, Patch, PatchParams, WatchEvent};
use kube::config::Kubeconfig;
use kube::{Api, Client, Config, ResourceExt as _};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let mut clients = Vec::new();
    for path in env::args().skip(1) {
        let file = Kubeconfig::read_from(path)?;
        let config = Config::from_custom_kubeconfig(file, &Default::default()).await?;
        let client = Client::try_from(config)?;
        let nodes = Api::<Node>::all(client.clone());
        let nodes = nodes.list(&Default::default()).await?;
        let names: Vec<_> = nodes.iter().map(Node::name_any).collect();
        println!("nodes {}", names.join(" "));
        clients.push(client);
    }
    apply_and_watch(&Api::default_namespaced(clients[0].clone())).await?;

    let (pods, pod) = (Api::default_namespaced(clients.remove(0)), env::var("POD")?);
    let script = "printf out; printf err >&2; exit 3";
    let (stdout, rest) = execute(&pods, &pod, script, &[]).await?;
    println!("exec {} {rest}", String::from_utf8(stdout)?);
    let sent = fs::read("sent")?;
    let upload = format!("head -c {} > copy", sent.len());
    execute(&pods, &pod, &upload, &sent).await?;
    fs::write("received", execute(&pods, &pod, "cat copy", &[]).await?.0)?;

    let mut forwarder = pods.portforward(&pod, &[8080]).await?;
    let mut stream = forwarder.take_stream(8080).context("no stream")?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    println!("forward {}", response.lines().last().unwrap_or_default());
    Ok(())
}

async fn apply_and_watch(maps: &Api<ConfigMap>) -> Result<()> {
    let since = maps.list(&Default::default()).await?.metadata;
    let since = since.resource_version.context("no version")?;
    let mut events = maps.watch(&Default::default(), &since).await?.boxed();
    for value in ["1", "2"] {
        let note = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}, "data": {"value": value},
        });
        let manager = PatchParams::apply("client");
        maps.patch("note", &manager, &Patch::Apply(note)).await?;
        let (kind, note) = match events.try_next().await? {
            Some(WatchEvent::Added(note)) => ("ADDED", note),
            Some(WatchEvent::Modified(note)) => ("MODIFIED", note),
            other => bail!("unexpected {other:?}"),
        };
        println!("{kind} {}", note.data.context("no data")?["value"]);
    }
    Ok(())
}

/// Returns stdout, and stderr with the exit code.
async fn execute(
    pods: &Api<Pod>,
    pod: &str,
    script: &str,
    input: &[u8],
) -> Result<(Vec<u8>, String)> {
    let streams = AttachParams::default().stdin(true);
    let mut process = pods.exec(pod, ["sh", "-c", script], &streams).await?;
    let status = process.take_status().context("no status")?;
    let mut stdin = process.stdin().context("no stdin")?;
    let mut stdout = process.stdout().context("no stdout")?;
    let mut stderr = process.stderr().context("no stderr")?;
    let (mut printed, mut errors) = (Vec::new(), String::new());
    stdin.write_all(input).await?;
    stdout.read_to_end(&mut printed).await?;
    stderr.read_to_string(&mut errors).await?;
    let status = serde_json::to_value(status.await.context("no status")?)?;
    let code = status["details"]["causes"][0]["message"].as_str();
    Ok((printed, format!("{errors} {}", code.unwrap_or("0"))))
}
