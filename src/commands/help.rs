//! The layout of `--help`: commands and flags in groups, examples, and lines that fit a terminal.
//!
//! The texts of commands and flags stay with their definitions. One that no table here lists is still shown.

#[cfg(test)]
mod tests;

use std::fmt::Write as _;

use clap::{Arg, Command};

use crate::running::roles;

const USAGE: &str = "pintle COMMAND [FLAGS]       (without a command: up)";
/// The width of the texts of flags, which clap indents by 10 columns.
const FLAG_WIDTH: usize = 70;
const WIDTH: usize = 80;
/// Where the texts in the list of commands begin.
const COMMAND_COLUMN: usize = 14;

/// Headings, and the commands under them. The last takes all others.
const COMMANDS: [(&str, &str); 4] = [
    ("Run a cluster", "up down cluster rootless service"),
    ("Use it", "kubectl kubeconfig image status doctor"),
    (
        "Operate it",
        "token join server keys snapshot volume upgrade import",
    ),
    ("Other", "install completion version"),
];

/// Headings, and the flags of `up` and `join` under them. A name that ends in `*` is a prefix.
#[rustfmt::skip]
const FLAGS: [(&str, &str); 7] = [
    ("Network", "api-port store-port peer-port bind-address advertise-address api-address address-pool ip-family service-cidr cluster-cidr node-cidr-mask-size* node-ip node-external-ip wireguard* vxlan-mtu cni-conf-dir no-firewall-rules"),
    ("Certificates", "tls-san certificate-lifetime"),
    ("Node", "node-name node-monitor-grace-period default-toleration-seconds pod-manifest-path shutdown-grace-period volume-trash-*"),
    ("Images", "container-runtime-endpoint default-runtime runtime-handler registry-config-dir images-dir"),
    ("Add-ons", "disable enable manifests-dir"),
    ("Backup", "snapshot-* no-snapshot-* point-in-time-restore s3-* volume-backup-* no-volume-backup"),
    ("Flags of the roles", "etcd-arg kube-* kubelet-arg"),
];

/// The flags under those headings that `-h` shows too.
const COMMON_FLAGS: &str = "api-port node-name node-ip tls-san disable";

/// Commands and their examples.
const EXAMPLES: [(&str, &str); 14] = [
    (
        "pintle",
        "pintle cluster create dev   # kubectl's current context
pintle image import app:1                   # from Docker or Podman
pintle status
pintle cluster delete dev
sudo pintle up                              # or make this machine a node",
    ),
    (
        "up",
        "sudo pintle up
sudo pintle up --data-dir /var/lib/pintle --tls-san k8s.example.com
pintle up --no-node                 # the control plane alone, without root",
    ),
    (
        "down",
        "sudo pintle down                    # the next `up` brings everything back
sudo pintle down --purge --data-dir /var/lib/pintle",
    ),
    (
        "kubeconfig",
        "sudo pintle kubeconfig --merge
sudo pintle kubeconfig --context lab --server https://192.0.2.10:6443",
    ),
    (
        "kubectl",
        "pintle kubectl get nodes
pintle kubectl --data-dir /var/lib/pintle apply -f app.yaml",
    ),
    (
        "image",
        "sudo pintle image import app:1      # from Docker or Podman
docker save app:1 | sudo pintle image import -
sudo pintle image ls",
    ),
    (
        "doctor",
        "sudo pintle doctor                  # before the first start
sudo pintle doctor --pod            # on a running cluster",
    ),
    (
        "token",
        "sudo pintle token create
sudo pintle token create --role server --ttl 1h --one-time",
    ),
    (
        "join",
        "sudo pintle join --token TOKEN      # from `pintle token create`",
    ),
    (
        "service",
        "sudo pintle service install
sudo pintle service install join --token TOKEN",
    ),
    (
        "snapshot",
        "sudo pintle snapshot save
sudo pintle snapshot list
sudo pintle snapshot verify
sudo pintle snapshot restore-volume default/data-db-0 --replace",
    ),
    (
        "upgrade",
        "sudo ./pintle upgrade ./pintle      # servers first, one at a time
sudo pintle upgrade --rollback
sudo pintle upgrade --finalize      # when all machines run it",
    ),
    ("status", "sudo pintle status -o json"),
    (
        "completion",
        "source <(pintle completion bash)    # in ~/.bashrc
source <(pintle completion zsh)     # in ~/.zshrc, after compinit
pintle completion fish > ~/.config/fish/completions/pintle.fish",
    ),
];

/// Lays out the help of the root command and of all below it.
pub(crate) fn arrange(root: Command) -> Command {
    let overview = overview(&root);
    // The root has the flags of `up`, which it runs by default.
    root.mut_args(|arg| arg.hide(true))
        .override_usage(USAGE)
        .override_help(overview)
        .mut_subcommands(|command| {
            let name = command.get_name().to_owned();
            let command = match name.as_str() {
                "up" | "join" => command.mut_args(group),
                _ => command,
            };
            match examples(&name) {
                Some(examples) => wrap_all(command).after_help(examples),
                None => wrap_all(command),
            }
        })
}

fn overview(root: &Command) -> String {
    let about = |command: &Command| command.get_about().map(ToString::to_string);
    let mut text = wrap(&about(root).unwrap_or_default(), WIDTH);
    let _ = writeln!(text, "\n\nUsage: {USAGE}");
    let mut rows: Vec<((usize, usize), &Command)> = root
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
        .map(|command| (position(command.get_name()), command))
        .collect();
    rows.sort_by_key(|(position, _)| *position);
    for rows in rows.chunk_by(|one, other| one.0.0 == other.0.0) {
        let _ = writeln!(text, "\n{}:", COMMANDS[rows[0].0.0].0);
        for (_, command) in rows {
            let about = wrap(&about(command).unwrap_or_default(), WIDTH - COMMAND_COLUMN);
            let about = about.replace('\n', &format!("\n{:COMMAND_COLUMN$}", ""));
            let name = format!("  {}", command.get_name());
            let _ = writeln!(text, "{name:COMMAND_COLUMN$}{about}");
        }
    }
    let examples = examples("pintle").unwrap_or_default();
    format!(
        "{text}\n{}\n\n{examples}\n\n`pintle COMMAND -h` shows a command's common flags, and `--help` all of them.",
        roles::HELP
    )
}

/// The index of a command's heading, and its index under that.
fn position(name: &str) -> (usize, usize) {
    let mut groups = COMMANDS.iter().enumerate();
    let found = groups
        .find_map(|(group, (_, names))| Some((group, names.split(' ').position(|it| it == name)?)));
    found.unwrap_or((COMMANDS.len() - 1, usize::MAX))
}

fn examples(name: &str) -> Option<String> {
    let (_, lines) = EXAMPLES.iter().find(|(command, _)| *command == name)?;
    Some(format!("Examples:\n  {}", lines.replace('\n', "\n  ")))
}

fn group(arg: Arg) -> Arg {
    let long = arg.get_long().unwrap_or_default().to_owned();
    let lists = |names: &str| {
        names.split(' ').any(|name| match name.strip_suffix('*') {
            Some(prefix) => long.starts_with(prefix),
            None => long == name,
        })
    };
    match FLAGS.iter().find(|(_, names)| lists(names)) {
        Some((heading, _)) => arg
            .help_heading(*heading)
            .hide_short_help(!lists(COMMON_FLAGS)),
        None => arg,
    }
}

/// Wraps the texts of a command and of those below it. clap does that only with a dependency that reads the
/// terminal's size, which would also make the generated reference depend on the terminal.
fn wrap_all(command: Command) -> Command {
    let wrap_arg = |arg: Arg| match arg.get_help().map(ToString::to_string) {
        Some(help) => arg.help(wrap(&help, FLAG_WIDTH)),
        None => arg,
    };
    let about = command.get_about().map(ToString::to_string);
    command
        .about(wrap(&about.unwrap_or_default(), FLAG_WIDTH))
        .next_line_help(true)
        .mut_args(wrap_arg)
        .mut_subcommands(wrap_all)
}

/// Breaks a paragraph between words. A longer word gets a line of its own.
fn wrap(paragraph: &str, width: usize) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in paragraph.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + 1 + word.len() <= width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}
