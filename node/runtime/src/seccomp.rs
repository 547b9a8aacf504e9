//! seccomp: compiles a profile in the format of the OCI runtime specification into a BPF filter, with runc's semantics.
//!
//! Unlike runc, the strictest action wins where several rules match a call, whatever their order.

mod architecture;
mod bpf;
pub(crate) mod daemon;
mod default;
pub(crate) mod oci;
pub(crate) mod quota;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};
use serde::{Deserialize, Serialize};

use self::architecture::{ARM_PRIVATE, Architecture};
use self::bpf::{Case, Comparison, Operator, Program, Table};
use crate::plan::capabilities;

/// Numbers above this one belong to x86's x32 ABI, which no filter admits.
const NUMBER_MAX: u32 = 0x3fff_ffff;

/// A profile, in the form of the OCI runtime specification.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
struct Profile {
    default_action: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    default_errno_ret: Option<u32>,
    /// The ABIs that programs may use besides the machine's own; any other one kills the process.
    #[serde(skip_serializing_if = "Option::is_none")]
    architectures: Option<Vec<String>>,
    syscalls: Vec<Rule>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
struct Rule {
    names: Vec<String>,
    action: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    errno_ret: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    args: Option<Vec<Condition>>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
struct Condition {
    index: u8,
    value: u64,
    value_two: u64,
    op: String,
}

/// Why a container's profile cannot be enforced.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to load seccomp profile {0}: {1}")]
    Load(String, #[source] Box<Error>),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("seccomp is not supported on {0}")]
    Architecture(&'static str),
    #[error("seccomp errno {0} is out of range")]
    Errno(u32),
    #[error("seccomp action {0:?} is not supported")]
    Action(String),
    #[error("seccomp argument index {0} is out of range")]
    Argument(u8),
    #[error("seccomp operator {0:?} is not supported")]
    Operator(String),
    #[error("the filter has {length} instructions, and the kernel accepts {most}")]
    TooLong { length: usize, most: usize },
}

/// Compiles a container's seccomp filters, with each BPF instruction packed into a `u64`.
///
/// # Errors
///
/// If its profile cannot be read or enforced. A container never runs without a requested filter.
pub(crate) fn filters(security: &LinuxContainerSecurityContext) -> Result<Vec<Vec<u64>>, Error> {
    if security.privileged {
        return Ok(Vec::new());
    }
    match requested_profile(security) {
        (ProfileType::Unconfined, _) => Ok(Vec::new()),
        (ProfileType::RuntimeDefault, _) => {
            let granted = capabilities::of(security).granted;
            Ok(vec![compile(
                &default::profile(granted),
                Architecture::of_host()?,
            )?])
        }
        (ProfileType::Localhost, path) => {
            let filter = compile(&read(path)?, Architecture::of_host()?);
            Ok(vec![filter.map_err(|error| explain(path, error))?])
        }
    }
}

/// Whether a container asks for the `RuntimeDefault` profile.
pub(crate) fn is_default(security: &LinuxContainerSecurityContext) -> bool {
    requested_profile(security).0 == ProfileType::RuntimeDefault
}

/// Fails if a container's `Localhost` profile is missing or unreadable.
pub(crate) fn check_readable(security: &LinuxContainerSecurityContext) -> Result<(), Error> {
    match requested_profile(security) {
        (ProfileType::Localhost, path) if !security.privileged => read(path).map(drop),
        _ => Ok(()),
    }
}

fn read(path: &str) -> Result<Profile, Error> {
    let text = fs::read(path).map_err(|error| explain(path, error))?;
    serde_json::from_slice(&text).map_err(|error| explain(path, error))
}

fn explain(path: &str, error: impl Into<Error>) -> Error {
    Error::Load(path.to_owned(), Box::new(error.into()))
}

/// A filter that fails all but these calls of the machine's own ABI, whose names are separated by white space.
///
/// # Errors
///
/// If the architecture is not supported.
pub(crate) fn allow_only(names: &str) -> Result<Program, Error> {
    let profile = Profile {
        default_action: "SCMP_ACT_ERRNO".to_owned(),
        syscalls: vec![Rule {
            names: names.split_whitespace().map(str::to_owned).collect(),
            action: "SCMP_ACT_ALLOW".to_owned(),
            ..Rule::default()
        }],
        ..Profile::default()
    };
    compile(&profile, Architecture::of_host()?)
}

/// The requested profile, from `seccomp` or the deprecated `seccomp_profile_path`.
fn requested_profile(security: &LinuxContainerSecurityContext) -> (ProfileType, &str) {
    let strip = |path: &'_ str| path.len() - path.trim_start_matches("localhost/").len();
    if let Some(profile) = &security.seccomp {
        let SecurityProfile { localhost_ref, .. } = profile;
        return (
            profile.profile_type(),
            &localhost_ref[strip(localhost_ref)..],
        );
    }
    match security.seccomp_profile_path.as_str() {
        "" | "unconfined" => (ProfileType::Unconfined, ""),
        "runtime/default" | "docker/default" => (ProfileType::RuntimeDefault, ""),
        path => (ProfileType::Localhost, &path[strip(path)..]),
    }
}

fn compile(profile: &Profile, [native, compatible]: [Architecture; 2]) -> Result<Program, Error> {
    let mut tables = vec![table(profile, native)?];
    let mut listed = profile.architectures.iter().flatten();
    if listed.any(|name| name == compatible.name()) {
        tables.push(table(profile, compatible)?);
    }
    bpf::compile(&tables)
}

fn table(profile: &Profile, architecture: Architecture) -> Result<Table, Error> {
    let default = action(&profile.default_action, profile.default_errno_ret)?;
    let mut calls: BTreeMap<u32, Vec<Case>> = BTreeMap::new();
    for rule in &profile.syscalls {
        let action = action(&rule.action, rule.errno_ret)?;
        let alternatives = alternatives(rule.args.as_deref().unwrap_or_default())?;
        // Such a rule adds nothing, and must not override one that allows the call.
        let is_redundant = action == default && alternatives.iter().all(Vec::is_empty);
        let mut add = |number: u32, comparisons: Vec<Comparison>| {
            let case = Case {
                comparisons,
                action,
            };
            let cases = calls.entry(number).or_default();
            if !is_redundant && !cases.contains(&case) {
                cases.push(case);
            }
        };
        // Profiles name calls of all ABIs and of later kernels; those are skipped.
        for name in &rule.names {
            if let Some(number) = architecture.number(name) {
                for comparisons in &alternatives {
                    add(number, comparisons.clone());
                }
            }
            // A filter cannot read the arguments of a multiplexed call, so the rule applies to all of them.
            if action != default
                && let Some((number, value)) = architecture.multiplexed(name)
            {
                let selector = Comparison {
                    index: 0,
                    operator: Operator::Equal,
                    mask: 0xffff,
                    value,
                };
                add(number, vec![selector]);
            }
        }
    }
    for cases in calls.values_mut() {
        // The kernel's order of precedence.
        cases.sort_by_key(|case| (case.action & libc::SECCOMP_RET_ACTION_FULL).cast_signed());
        // The calls that an unconditional rule covers need no cases with the same action.
        if let Some(last) = cases.iter().find(|case| case.comparisons.is_empty()) {
            let action = last.action;
            cases.retain(|case| case.comparisons.is_empty() || case.action != action);
        }
    }
    // C libraries fall back to an older call only on ENOSYS, so calls newer than the profile fail with that.
    let newest = match default & libc::SECCOMP_RET_ACTION_FULL {
        libc::SECCOMP_RET_ALLOW | libc::SECCOMP_RET_LOG | libc::SECCOMP_RET_TRACE => None,
        _ => calls.range(..ARM_PRIVATE).next_back(),
    };
    Ok(Table {
        architecture,
        newest: newest.map_or(NUMBER_MAX, |(number, _)| *number),
        calls,
        default,
    })
}

fn action(name: &str, errno: Option<u32>) -> Result<u32, Error> {
    let errno = errno.unwrap_or(libc::EPERM.cast_unsigned());
    if errno > libc::SECCOMP_RET_DATA {
        return Err(Error::Errno(errno));
    }
    Ok(match name {
        "SCMP_ACT_ALLOW" => libc::SECCOMP_RET_ALLOW,
        "SCMP_ACT_ERRNO" => libc::SECCOMP_RET_ERRNO | errno,
        "SCMP_ACT_KILL" | "SCMP_ACT_KILL_THREAD" => libc::SECCOMP_RET_KILL_THREAD,
        "SCMP_ACT_KILL_PROCESS" => libc::SECCOMP_RET_KILL_PROCESS,
        "SCMP_ACT_LOG" => libc::SECCOMP_RET_LOG,
        "SCMP_ACT_TRAP" => libc::SECCOMP_RET_TRAP,
        "SCMP_ACT_TRACE" => libc::SECCOMP_RET_TRACE | errno,
        _ => return Err(Error::Action(name.to_owned())),
    })
}

/// All conditions of a rule must hold, unless two of them test the same argument: then any one is enough.
fn alternatives(conditions: &[Condition]) -> Result<Vec<Vec<Comparison>>, Error> {
    let all = conditions.iter().map(comparison);
    let all = all.collect::<Result<Vec<_>, _>>()?;
    let arguments: BTreeSet<u8> = all.iter().map(|comparison| comparison.index).collect();
    Ok(match arguments.len() == all.len() {
        true => vec![all],
        false => all.into_iter().map(|comparison| vec![comparison]).collect(),
    })
}

fn comparison(condition: &Condition) -> Result<Comparison, Error> {
    let index = condition.index;
    if index > 5 {
        return Err(Error::Argument(index));
    }
    let (mut mask, mut value) = (u64::MAX, condition.value);
    let operator = match condition.op.as_str() {
        "SCMP_CMP_EQ" => Operator::Equal,
        "SCMP_CMP_NE" => Operator::NotEqual,
        "SCMP_CMP_LT" => Operator::Less,
        "SCMP_CMP_LE" => Operator::LessOrEqual,
        "SCMP_CMP_GT" => Operator::Greater,
        "SCMP_CMP_GE" => Operator::GreaterOrEqual,
        "SCMP_CMP_MASKED_EQ" => {
            (mask, value) = (condition.value, condition.value_two & condition.value);
            Operator::Equal
        }
        other => return Err(Error::Operator(other.to_owned())),
    };
    Ok(Comparison {
        index,
        operator,
        mask,
        value,
    })
}

#[cfg(test)]
mod tests;
