//! The labels and taints of a node. With an invalid one, its kubelet would try to register forever.

use api::validate::name;
use apiserver::admission::node_restriction::is_forbidden_label;

use super::flags::{Flag, Flags, Role};
use super::warnings::Warnings;
use crate::state::document::item::{Item, is_among};
use crate::state::document::problem::{Problem, Result};

const LABELS: &str = "node-labels";
pub(super) const TAINTS: &str = "register-with-taints";
const DETECTED_LABELS: &str = "kubernetes.io/hostname kubernetes.io/os kubernetes.io/arch";

pub(super) fn add_labels(labels: &[Item], flags: &mut Flags) -> Result<()> {
    for label in labels {
        check_pair(&label.key, label.text()?, label.line)?;
        flags.add(
            Role::Kubelet,
            LABELS,
            &format!("{}={}", label.key, label.text()?),
            label,
        );
    }
    Ok(())
}

/// Reads a list of taints, each as in a Node or as `kubectl taint` takes it.
pub(super) fn add_taints(field: &Item, flags: &mut Flags) -> Result<()> {
    for taint in field.list()? {
        if let Ok(text) = taint.text() {
            flags.add(Role::Kubelet, TAINTS, text, taint);
            continue;
        }
        taint.check_fields("key value effect")?;
        let key = taint.require("key")?.text()?;
        let effect = taint
            .require("effect")?
            .one_of("NoSchedule PreferNoSchedule NoExecute")?;
        let text = match taint.get("value") {
            Some(value) => format!("{key}={}:{effect}", value.text()?),
            None => format!("{key}:{effect}"),
        };
        flags.add(Role::Kubelet, TAINTS, &text, taint);
    }
    Ok(())
}

/// Checks the labels and taints among a node's flags. Of two taints with the same key and effect, the later one stays.
pub(super) fn settle(flags: &mut Flags, warnings: &mut Warnings) -> Result<()> {
    for flag in flags
        .0
        .iter()
        .filter(|it| it.name == LABELS || it.name == TAINTS)
    {
        for text in flag.value().split(',') {
            let pair = text.rsplit_once(':').filter(|_| flag.name == TAINTS);
            let pair = pair.map_or(text, |(pair, _effect)| pair);
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            check_pair(key, value, flag.line)?;
            if flag.name == LABELS {
                check_label(key, flag, warnings)?;
            }
        }
    }
    for flag in std::mem::take(&mut flags.0) {
        flags.0.retain(|earlier| !is_same_taint(earlier, &flag));
        flags.0.push(flag);
    }
    Ok(())
}

fn is_same_taint(one: &Flag, other: &Flag) -> bool {
    let mut parts = one.value().split(['=', ':']);
    let mut other_parts = other.value().split(['=', ':']);
    one.name == TAINTS
        && other.name == TAINTS
        && parts.next() == other_parts.next()
        && parts.next_back() == other_parts.next_back()
}

fn check_label(key: &str, flag: &Flag, warnings: &mut Warnings) -> Result<()> {
    if is_forbidden_label(key) {
        let message = format!(
            "a node may not give itself the label {key}: set it afterwards with `kubectl label node`"
        );
        return Err(Problem::new(flag.line, message));
    }
    if is_among(key, DETECTED_LABELS) {
        warnings.remark(
            &flag.as_item(),
            format_args!("{key} has no effect: the kubelet sets this label"),
        );
    }
    Ok(())
}

fn check_pair(key: &str, value: &str, line: usize) -> Result<()> {
    if let Some(cause) = name::qualified(key).first() {
        return Err(Problem::new(line, format!("invalid key {key:?}: {cause}")));
    }
    if let Some(cause) = name::label_value(value).first() {
        return Err(Problem::new(
            line,
            format!("{key}: invalid value {value:?}: {cause}"),
        ));
    }
    Ok(())
}
