//! CNI plugin invocation: runs the binary with the command in its environment and the configuration on stdin, and parses
//! the result.

#[cfg(test)]
mod tests;

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::network::{Error, Pod};

/// The interface in every pod.
pub(super) const INTERFACE: &str = "eth0";

/// Runs a plugin, and returns its output, if any.
pub(super) async fn call(
    directories: &[PathBuf],
    plugin: &str,
    command: &'static str,
    pod: Option<&Pod>,
    config: &Value,
) -> Result<Option<Value>, Error> {
    let failed = |cause: String| Error::Plugin {
        plugin: plugin.to_owned(),
        command,
        why: cause,
    };
    let program = program(directories, plugin).ok_or_else(|| {
        let path: Vec<_> = directories
            .iter()
            .map(|d| d.display().to_string())
            .collect();
        failed(format!(
            "failed to find plugin {plugin:?} in path [{}]",
            path.join(" ")
        ))
    })?;
    let path = std::env::join_paths(directories).unwrap_or_default();
    let mut process = Command::new(program);
    process
        .env("CNI_COMMAND", command)
        .env("CNI_PATH", path)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    if let Some(pod) = pod {
        let Pod {
            id,
            name,
            namespace,
            uid,
            ..
        } = pod;
        process
            .env("CNI_CONTAINERID", id)
            .env("CNI_NETNS", &pod.netns)
            .env("CNI_IFNAME", INTERFACE)
            .env(
                "CNI_ARGS",
                format!(
                    "IgnoreUnknown=1;K8S_POD_NAMESPACE={namespace};K8S_POD_NAME={name};K8S_POD_INFRA_CONTAINER_ID={id};K8S_POD_UID={uid}"
                ),
            );
    }
    let run = async {
        let mut child = process.spawn()?;
        let mut input = child.stdin.take().expect("it is piped");
        let config = config.to_string();
        let write = async move {
            match input.write_all(config.as_bytes()).await {
                // Some plugins do not read stdin.
                Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
                _ => Ok(()),
            }
        };
        // Concurrently, since a full pipe would deadlock.
        let (written, output) = tokio::join!(write, child.wait_with_output());
        written.and(output)
    };
    let output = run.await.map_err(|error| failed(error.to_string()))?;
    let reply: Option<Value> = serde_json::from_slice(&output.stdout).ok();
    if output.status.success() {
        return Ok(reply);
    }
    Err(failed(error_message(
        reply.as_ref(),
        &output.stderr,
        output.status,
    )))
}

/// Finds a plugin's binary.
pub(super) fn program(directories: &[PathBuf], plugin: &str) -> Option<PathBuf> {
    let mut paths = directories.iter().map(|directory| directory.join(plugin));
    paths.find(|path: &PathBuf| Path::is_file(path))
}

/// A failed plugin's message: from its CNI error, or else from stderr and the exit status.
fn error_message(reply: Option<&Value>, stderr: &[u8], status: std::process::ExitStatus) -> String {
    let part = |key| {
        reply
            .and_then(|reply| reply.get(key)?.as_str())
            .unwrap_or_default()
    };
    let text = match (part("msg"), part("details")) {
        ("", "") => String::from_utf8_lossy(stderr).trim().to_owned(),
        (message, "") => message.to_owned(),
        (message, details) => format!("{message}: {details}"),
    };
    if text.is_empty() {
        format!("netplugin failed with no error message: {status}")
    } else {
        text
    }
}

/// A pod's IPs from the last plugin's result; IPv4 first, as in containerd.
pub(super) fn addresses(result: &Value) -> Vec<IpAddr> {
    let interfaces = result.get("interfaces").and_then(Value::as_array);
    // An address may belong to an interface of the node.
    let in_pod = |ip: &Value| {
        let index = ip.get("interface").and_then(Value::as_u64);
        let interface = index.and_then(|index| interfaces?.get(usize::try_from(index).ok()?));
        interface.is_none_or(|interface| {
            interface
                .get("sandbox")
                .and_then(Value::as_str)
                .is_some_and(|s| !s.is_empty())
        })
    };
    let newer = result
        .get("ips")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let newer = newer
        .filter(|ip| in_pod(ip))
        .filter_map(|ip| ip.get("address"));
    // Before version 0.3 there was one of each family.
    let older = ["ip4", "ip6"]
        .iter()
        .filter_map(|key| result.get(*key)?.get("ip"));
    let mut addresses: Vec<IpAddr> = newer
        .chain(older)
        .filter_map(|address| address.as_str()?.split('/').next()?.parse().ok())
        .collect();
    addresses.sort_by_key(IpAddr::is_ipv6);
    addresses
}
