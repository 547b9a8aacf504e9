//! Directs a command that has found no data directory to the local cluster of kubectl's current context.

mod volumes;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, anyhow, bail, ensure};
use rustix::fs::Access;
use rustix::process::{WaitOptions, waitpid};

use crate::host::caller::Caller;
use crate::host::container::init;
use crate::host::{output_owner, sudo};
use crate::local_cluster::current::{self, Current};
use crate::local_cluster::state::{Cluster, Node};
use crate::local_cluster::{api, machine, node_links, private_files, visit};
use crate::operations::admin;
use crate::running::locate::Invocation;

/// How the command goes on.
pub(crate) enum Next {
    /// There is no such cluster, so it runs as it was given.
    Unchanged,
    /// Another process has run it.
    Exit(ExitCode),
    /// This process runs another command line, or the same with another default for `--data-dir`.
    Run {
        arguments: Vec<OsString>,
        data_dir: PathBuf,
    },
}

/// Finds the cluster and names it. A child process may return from here too, inside a node.
pub(crate) fn direct(invocation: &Invocation, arguments: &[OsString]) -> anyhow::Result<Next> {
    let is_down = invocation.words == ["down"];
    let cluster = match current::find()? {
        Current::Local(cluster) => cluster,
        // A script's clean-up must not wait for a password.
        Current::Hidden(Some(name)) if is_down => return Err(not_stopped(&name, invocation)),
        Current::Hidden(None) if is_down => return Ok(Next::Unchanged),
        Current::Hidden(_) => return sudo::run_again().map(Next::Exit),
        Current::Other => return Ok(Next::Unchanged),
    };
    check_allowed(invocation, &cluster)?;
    let name = &cluster.home.name;
    let ready = |node: &&Node| machine::is_ready(&cluster, node);
    let server = cluster.reachable_servers().find(ready);
    let server = server.unwrap_or(cluster.node_or_first(None)?);
    if let Some(arguments) = on_host(invocation, arguments, &cluster) {
        say(&format!("Using the local cluster {name}."));
        if matches!(invocation.words[..], ["kubeconfig"]) {
            node_links::data_dir(&cluster, server)?;
        }
        let data_dir = cluster.home.data_dir(server);
        return Ok(Next::Run {
            arguments,
            data_dir,
        });
    }
    cluster.check_running()?;
    let files = prepare_files(invocation)?;
    let mut arguments = arguments.to_vec();
    let mut nodes = vec![server];
    match invocation.words[..] {
        ["image", "pull" | "rm" | "self"] => {
            let others = cluster.spec.nodes.iter().filter(ready);
            nodes.extend(others.filter(|node| node.name != server.name));
        }
        ["volume", "list"] => return on_each_in_turn(&cluster, arguments, &files),
        ["volume", _] => {
            let node = volumes::node_of(invocation, &cluster, server)?;
            if !node.is_server && !invocation.has("kubeconfig") {
                // It follows `pintle volume`, since the line may have a `--`.
                arguments.insert(2, volumes::credentials_flag(&cluster)?);
            }
            nodes = vec![node];
        }
        _ => {}
    }
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let names = names.join(", ");
    say(&format!("Using the local cluster {name}, on {names}."));
    let mut children = Vec::new();
    for node in nodes {
        let Some(child) = visit::fork_into(&cluster, node, &files)? else {
            return Ok(in_node(arguments));
        };
        children.push(child);
    }
    let code = init::stand_in_for(|| Ok(children))?;
    if invocation.words == ["keys", "rotate"] {
        api::renew_kubeconfig(&cluster).context("failed to renew the kubectl context")?;
    }
    if invocation.words == ["upgrade"] {
        // Only the host knows these.
        let pending = admin::block_on(private_files::pending(&cluster))?;
        for notice in &pending {
            writeln!(std::io::stdout(), "{notice}\n")?;
        }
        ensure!(
            pending.is_empty(),
            "the next start of {name} changes the above"
        );
    }
    Ok(Next::Exit(code))
}

/// Runs the command on one node after another, so that their outputs do not mix.
fn on_each_in_turn(
    cluster: &Cluster,
    arguments: Vec<OsString>,
    files: &[PathBuf],
) -> anyhow::Result<Next> {
    let name = &cluster.home.name;
    let mut code = ExitCode::SUCCESS;
    for node in &cluster.spec.nodes {
        if cluster.home.init(node).is_none() {
            say(&format!("Skipping {}, which is stopped.", node.name));
            continue;
        }
        say(&format!(
            "Using the local cluster {name}, on {}.",
            node.name
        ));
        let Some(child) = visit::fork_into(cluster, node, files)? else {
            return Ok(in_node(arguments));
        };
        // Signal handlers would pass on to the next child, and make it ignore Ctrl-C.
        let ended = waitpid(Some(child), WaitOptions::empty())?;
        if ended.and_then(|(_, status)| status.exit_status()) != Some(0) {
            code = ExitCode::FAILURE;
        }
    }
    Ok(Next::Exit(code))
}

fn in_node(arguments: Vec<OsString>) -> Next {
    Next::Run {
        arguments,
        data_dir: visit::DATA_DIR.into(),
    }
}

/// Refuses what destroys data, and what a local cluster has another way for.
fn check_allowed(invocation: &Invocation, cluster: &Cluster) -> anyhow::Result<()> {
    let name = &cluster.home.name;
    let words = invocation.words.join(" ");
    let on_node = format!("shell {name} NODE -- pintle {words} ...");
    let named = match invocation.words[..] {
        ["upgrade"] if invocation.has("check") => return Ok(()),
        ["upgrade"] if !invocation.has("finalize") => bail!(
            "the local cluster {name} runs the binary that starts it: run `pintle cluster stop {name}`, \
             then `pintle cluster start {name}` with the other binary"
        ),
        ["down"] => return Err(not_stopped(name.as_str(), invocation)),
        ["server", "remove"] => format!("node remove {name} NODE"),
        ["server", "reset" | "recover"] | ["volume", "delete"] | ["upgrade"] => on_node,
        _ if invocation.has("replace") || invocation.has("moves") => on_node,
        _ => return Ok(()),
    };
    bail!(
        "the current context is the local cluster {name}, whose data is only deleted or replaced by name: \
         run `pintle cluster {named}`"
    )
}

fn not_stopped(name: &str, invocation: &Invocation) -> anyhow::Error {
    let verb = if invocation.has("purge") {
        "delete"
    } else {
        "stop"
    };
    anyhow!(
        "found no running cluster of `pintle up`; the current context is the local cluster {name}, which is only \
         stopped, deleted or replaced by name: run `pintle cluster {verb} {name}`"
    )
}

/// The command line that does the work from the host, if there is one.
fn on_host(
    invocation: &Invocation,
    arguments: &[OsString],
    cluster: &Cluster,
) -> Option<Vec<OsString>> {
    let name = cluster.home.name.as_str();
    let values = |id| invocation.flags.get_raw(id).into_iter().flatten();
    match invocation.words[..] {
        ["image", "import"] => {
            let mut line = Vec::from(["pintle", "cluster", "load", name].map(OsString::from));
            line.extend(values("name").flat_map(|image| ["--name".into(), image.to_owned()]));
            line.push("--".into());
            line.extend(values("files").map(OsString::from));
            Some(line)
        }
        ["kubeconfig"] => {
            let mut line = arguments.to_vec();
            for (flag, default) in [("context", name), ("server", &api::url(cluster))] {
                if !invocation.has(flag) {
                    line.push(format!("--{flag}={default}").into());
                }
            }
            Some(line)
        }
        _ => None,
    }
}

/// Returns the files of the host that the command names, and makes the one that it writes the caller's.
fn prepare_files(invocation: &Invocation) -> anyhow::Result<Vec<PathBuf>> {
    // Commands print paths in the node's data directory, and take them back.
    let is_on_host =
        |path: &&PathBuf| *path != Path::new("-") && !path.starts_with(visit::DATA_DIR);
    let paths = |id: &str| {
        let values = invocation.flags.try_get_many::<PathBuf>(id).ok().flatten();
        values.into_iter().flatten().filter(is_on_host).cloned()
    };
    let ids = invocation.flags.ids().map(clap::Id::as_str);
    let given = ids.filter(|id| invocation.has(id));
    let mut files: Vec<PathBuf> = given.flat_map(paths).collect();
    files.extend(std::env::var_os("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from));
    for file in &files {
        ensure!(
            !file.starts_with("/proc") && !file.starts_with("/dev/fd"),
            "a node cannot open {}: name a file, or `-` where the command takes it",
            file.display()
        );
    }
    let output = match invocation.words[..] {
        ["snapshot", "save"] => {
            let directory = paths("snapshot_dir").map(|it| it.join(""));
            paths("path").chain(directory).next()
        }
        ["volume", "export"] => paths("file").next(),
        _ => None,
    };
    if let Some(output) = output
        && let Some(caller) = Caller::get()
    {
        let prepared = caller.run(|| prepare_directory(&output))?;
        prepared.with_context(|| format!("failed to write {}", output.display()))?;
        output_owner::set(caller);
    }
    Ok(files)
}

/// Creates the directory that an output goes into, and checks that it is writable.
fn prepare_directory(output: &Path) -> std::io::Result<()> {
    let directory = if output.is_dir() || output.to_string_lossy().ends_with('/') {
        output
    } else {
        osutil::fs::parent(output)
    };
    std::fs::create_dir_all(directory)?;
    Ok(rustix::fs::access(directory, Access::WRITE_OK)?)
}

fn say(text: &str) {
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(std::io::stderr(), "{text}");
}
