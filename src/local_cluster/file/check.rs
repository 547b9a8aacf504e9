//! Runs the parsers of `pintle up` and its roles on a node's flags, and traces their messages to lines of the file.

use std::cmp::Reverse;
use std::path::Path;

use anyhow::{anyhow, ensure};
use clap::{Args as _, FromArgMatches as _};

use super::flags::{Flag, Flags, Role};
use super::warnings::Warnings;
use crate::host::ip_family::{Family, PerFamily};
use crate::local_cluster::mounts::DATA_DIR;
use crate::local_cluster::network::IpFamily;
use crate::local_cluster::state::Mount;
use crate::running::up_flags::UpFlags;
use crate::state::document::item::{Content, Item};
use crate::state::document::problem::{Problem, Result};
use crate::state::settings::network::flags::Host;
use crate::state::settings::role_args;

const KUBEADM_PKI: &str = "/etc/kubernetes/pki";
/// The API server warns of some flags unless it has these, which `up` always passes.
const API_SERVER_BASE: [&str; 3] = [
    "--requestheader-client-ca-file=front-proxy-ca.crt",
    "--service-account-issuer=https://kubernetes.default.svc",
    "--service-account-signing-key-file=sa.key",
];

/// What the validity of a node's flags depends on.
pub(super) struct Check<'a> {
    pub(super) ip_family: IpFamily,
    pub(super) node_count: usize,
    pub(super) is_server: bool,
    pub(super) mounts: &'a [Mount],
}

impl Check<'_> {
    /// Returns the flags that the node can start with.
    pub(super) fn run(&self, flags: Flags, warnings: &mut Warnings) -> Result<Flags> {
        let mut kept = Vec::new();
        let mut on_host = Vec::new();
        for mut flag in flags.0 {
            if !self.is_server && !flag.role.is_of_node() {
                continue;
            }
            if let Some(reason) = refusal(&flag) {
                if flag.role == Role::Proxy && flag.name == "config" {
                    return Err(flag.as_item().mistake(
                        "this file is not read and may hold protections: move its settings to a KubeProxyConfiguration patch",
                    ));
                }
                if matches!(flag.role, Role::Controllers | Role::Scheduler) {
                    // These roles have no port that a flag could protect.
                    let message = format!("{} has no effect: {reason}", flag.name);
                    warnings.remark(&flag.as_item(), message);
                } else {
                    warnings.ignore(&flag.as_item(), reason)?;
                }
                continue;
            }
            on_host.push(self.locate_file(&mut flag)?);
            kept.push(flag);
        }
        for role in Role::ALL {
            let given: Vec<&Flag> = on_host.iter().filter(|it| it.role == role).collect();
            if !given.is_empty() {
                self.check_role(role, &given, warnings)?;
            }
        }
        Ok(Flags(kept))
    }

    /// Returns the flag with the host's path for a file in the node. A path of kubeadm's keys becomes Pintle's.
    fn locate_file(&self, flag: &mut Flag) -> Result<Flag> {
        let mut mounts: Vec<&Mount> = self.mounts.iter().collect();
        mounts.sort_by_key(|it| Reverse(it.node_path.as_os_str().len()));
        let mut on_host = flag.clone();
        let is_mounted = mounts
            .iter()
            .any(|it| on_host.move_path(&it.node_path, &it.host_path));
        if !is_mounted {
            flag.move_path(Path::new(KUBEADM_PKI), &Path::new(DATA_DIR).join("pki"));
        }
        let path = on_host.value();
        let is_read = flag.name.ends_with("-file") || flag.name.ends_with("config");
        let is_generated = flag.value().starts_with(DATA_DIR);
        if is_read && !is_generated && path.starts_with('/') && !Path::new(path).is_file() {
            let remedy = if is_mounted {
                "create it"
            } else {
                "add it to the extraMounts of each node that needs it"
            };
            return Err(flag
                .as_item()
                .mistake(format_args!("there is no file {path}: {remedy}")));
        }
        Ok(on_host)
    }

    fn check_role(&self, role: Role, given: &[&Flag], warnings: &mut Warnings) -> Result<()> {
        let prefix = format!("--{}-arg: ", role.name());
        let reword = |message: &str| message.replacen(&prefix, &format!("{} ", role.name()), 1);
        let messages = self.parse(role, given).map_err(|error| {
            let message = format!("{error:#}").replacen(&prefix, "", 1);
            Problem::new(subject(&message, given).line, message)
        })?;
        for message in messages {
            let flag = subject(&message, given);
            let setting = config_field(&message, flag.line).unwrap_or_else(|| flag.as_item());
            warnings.add(&setting, reword(&message))?;
        }
        Ok(())
    }

    /// Returns the warnings about the flags of one role.
    fn parse(&self, role: Role, given: &[&Flag]) -> anyhow::Result<Vec<String>> {
        let own = [
            "up".to_owned(),
            format!("--ip-family={}", self.ip_family.name()),
        ];
        let arguments = own.into_iter().chain(given.iter().map(ToString::to_string));
        let command = UpFlags::augment_args(clap::Command::new("up").disable_help_flag(true));
        let up = command
            .try_get_matches_from(arguments)
            .and_then(|matches| UpFlags::from_arg_matches(&matches))
            .map_err(|error| anyhow!(role_args::summary(&error.to_string())))?;
        match role {
            Role::Pintle => self.check_ranges(&up).map(|()| Vec::new()),
            Role::ApiServer => {
                let base = API_SERVER_BASE.map(str::to_owned).to_vec();
                let (options, warnings) = up.server.roles.api_server(base)?;
                let flags = &options.flags;
                apiserver::admission::Chain::new(
                    &flags.enable_admission_plugins,
                    &flags.disable_admission_plugins,
                )?;
                Ok(warnings)
            }
            Role::Kubelet | Role::Proxy => up.node.roles.check(),
            _ => up.server.roles.check(),
        }
    }

    fn check_ranges(&self, up: &UpFlags) -> anyhow::Result<()> {
        let host = Host {
            families: PerFamily::single(Family::V4),
            routes: &[],
            is_restart: false,
        };
        let empty = tempfile::tempdir()?;
        let pods = up.server.network.choose(empty.path(), &host)?.pods;
        let room = pods.max_nodes();
        let needed = u64::try_from(self.node_count)?;
        ensure!(
            room >= needed,
            "the pods' range {pods} has room for {room} of the {needed} nodes: choose a larger one"
        );
        Ok(())
    }
}

/// Why a role cannot take a flag inside `up`.
fn refusal(flag: &Flag) -> Option<&'static str> {
    if flag.role == Role::Pintle {
        return None;
    }
    role_args::refusal(flag.role.name(), &flag.name)
}

/// The field of a role's own configuration file that a warning is about. The warning does not tell its value.
fn config_field(warning: &str, line: usize) -> Option<Item> {
    let (_, rest) = warning.split_once("config field ")?;
    let (name, _) = rest.split_once(' ')?;
    Some(Item::new(name, line, Content::Text("unknown".to_owned())))
}

/// The flag that a message is about. `given` is not empty.
fn subject<'a>(message: &str, given: &[&'a Flag]) -> &'a Flag {
    let words: Vec<&str> = message
        .split([' ', '=', ',', '\'', '"'])
        .map(|it| it.trim_matches(['-', ':']))
        .collect();
    let rank = |flag: &&&Flag| {
        let is_quoted = message.contains(&format!("--{}={}", flag.name, flag.value()));
        let is_value =
            |word: &&str| !word.is_empty() && flag.value().split(',').any(|it| it == *word);
        let value_at = words.iter().position(is_value);
        let name_at = words.iter().position(|it| *it == flag.name);
        let has_both = value_at.is_some() && name_at.is_some();
        (
            !is_quoted,
            !has_both,
            name_at.unwrap_or(usize::MAX),
            value_at.unwrap_or(usize::MAX),
        )
    };
    given
        .iter()
        .min_by_key(rank)
        .expect("a role with a message has a flag")
}
