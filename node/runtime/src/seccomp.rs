//! seccomp: compiles profiles in the format of container runtimes into BPF filters.
//!
//! A compiled filter has only two actions, while a profile can have any number. So a profile becomes several filters;
//! the kernel evaluates all of them and applies the strictest result. There is one filter for each action other than
//! "allow", which allows all other system calls, and a last one for the calls that the profile does not list.

mod default;

use std::collections::BTreeMap;
use std::fs;

use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};
use seccompiler::sock_filter;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::plan::capabilities;

/// A profile, in the form of the OCI runtime specification.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Profile {
    default_action: String,
    default_errno_ret: Option<u32>,
    syscalls: Vec<Rule>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Rule {
    names: Vec<String>,
    action: String,
    errno_ret: Option<u32>,
    args: Option<Vec<Condition>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Condition {
    index: u8,
    value: u64,
    value_two: u64,
    op: String,
}

/// The filters that a container asks for, each instruction packed into a number.
///
/// # Errors
///
/// If its profile cannot be read or obeyed. A container never runs without a filter it asked for.
pub(crate) fn filters(security: &LinuxContainerSecurityContext) -> Result<Vec<Vec<u64>>, String> {
    if security.privileged {
        return Ok(Vec::new());
    }
    match wanted(security) {
        (ProfileType::Unconfined, _) => Ok(Vec::new()),
        (ProfileType::RuntimeDefault, _) => {
            let granted = capabilities::of(security)?.granted;
            compile(&default::profile(granted))
        }
        (ProfileType::Localhost, path) => {
            let explain = |error: String| format!("failed to load seccomp profile {path}: {error}");
            let text = fs::read(path).map_err(|error| explain(error.to_string()))?;
            let profile = serde_json::from_slice(&text);
            let profile = profile.map_err(|error| explain(error.to_string()))?;
            compile(&profile).map_err(explain)
        }
    }
}

/// The profile by the field of today, or that of before 1.19.
fn wanted(security: &LinuxContainerSecurityContext) -> (ProfileType, &str) {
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

fn compile(profile: &Profile) -> Result<Vec<Vec<u64>>, String> {
    let fallback = action(&profile.default_action, profile.default_errno_ret)?;
    let mut outcomes: BTreeMap<String, (Value, Vec<Value>)> = BTreeMap::new();
    let mut known = Vec::new();
    for rule in &profile.syscalls {
        let outcome = action(&rule.action, rule.errno_ret)?;
        let conditions = rule.args.iter().flatten().map(condition);
        let conditions = conditions.collect::<Result<Vec<_>, _>>()?;
        for name in &rule.names {
            let mut rule = json!({ "syscall": name });
            if !conditions.is_empty() {
                rule["args"] = conditions.clone().into();
            }
            known.push(rule.clone());
            if outcome != "allow" {
                let key = outcome.to_string();
                let (_, rules) = outcomes.entry(key).or_insert((outcome.clone(), Vec::new()));
                rules.push(rule);
            }
        }
    }
    let mut filters = Vec::new();
    for (outcome, rules) in outcomes.into_values() {
        filters.extend(one(rules, &outcome, &json!("allow"))?);
    }
    if fallback != "allow" {
        filters.extend(one(known, &json!("allow"), &fallback)?);
    }
    Ok(filters)
}

/// One filter; none if the kernel of this machine knows none of its calls.
fn one(mut rules: Vec<Value>, matched: &Value, other: &Value) -> Result<Option<Vec<u64>>, String> {
    let architecture = std::env::consts::ARCH.try_into();
    let architecture =
        architecture.map_err(|error: seccompiler::BackendError| error.to_string())?;
    while !rules.is_empty() {
        let filter = json!({ "all": {
            "match_action": matched, "mismatch_action": other, "filter": rules,
        }});
        let compiled = seccompiler::compile_from_json(filter.to_string().as_bytes(), architecture);
        let error = match compiled {
            Ok(mut compiled) => {
                let program = compiled.remove("all").unwrap_or_default();
                return Ok(Some(program.iter().map(pack).collect()));
            }
            Err(error) => error.to_string(),
        };
        // Profiles name calls of all architectures and of later kernels; those are left out.
        let unknown = error
            .split_once("Invalid syscall name: ")
            .and_then(|(_, rest)| rest.split(' ').next())
            .ok_or_else(|| error.clone())?
            .to_owned();
        rules.retain(|rule| rule["syscall"] != *unknown);
    }
    Ok(None)
}

fn action(name: &str, errno: Option<u32>) -> Result<Value, String> {
    let errno = errno.unwrap_or(libc::EPERM.cast_unsigned());
    Ok(match name {
        "SCMP_ACT_ALLOW" => json!("allow"),
        "SCMP_ACT_ERRNO" => json!({ "errno": errno }),
        "SCMP_ACT_KILL" | "SCMP_ACT_KILL_THREAD" => json!("kill_thread"),
        "SCMP_ACT_KILL_PROCESS" => json!("kill_process"),
        "SCMP_ACT_LOG" => json!("log"),
        "SCMP_ACT_TRAP" => json!("trap"),
        "SCMP_ACT_TRACE" => json!({ "trace": errno }),
        _ => return Err(format!("seccomp action {name:?} is not supported")),
    })
}

fn condition(condition: &Condition) -> Result<Value, String> {
    let mut value = condition.value;
    let operator = match condition.op.as_str() {
        "SCMP_CMP_EQ" => json!("eq"),
        "SCMP_CMP_NE" => json!("ne"),
        "SCMP_CMP_LT" => json!("lt"),
        "SCMP_CMP_LE" => json!("le"),
        "SCMP_CMP_GT" => json!("gt"),
        "SCMP_CMP_GE" => json!("ge"),
        "SCMP_CMP_MASKED_EQ" => {
            value = condition.value_two;
            json!({ "masked_eq": condition.value })
        }
        other => return Err(format!("seccomp operator {other:?} is not supported")),
    };
    Ok(json!({ "index": condition.index, "type": "qword", "op": operator, "val": value }))
}

fn pack(instruction: &sock_filter) -> u64 {
    let [a, b] = instruction.code.to_le_bytes();
    let [c, d, e, f] = instruction.k.to_le_bytes();
    u64::from_le_bytes([a, b, instruction.jt, instruction.jf, c, d, e, f])
}

#[cfg(test)]
mod tests;
