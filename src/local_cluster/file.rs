//! The cluster file: kind's `v1alpha4` format, with some further fields.
//!
//! ```text
//! text ─▶ items with lines ─┬─▶ nodes, sizes, mounts, ports, mirrors ──────────────────┬─▶ Plan
//!                           └─▶ labels, ranges, patches ─▶ flags ─▶ the roles' parsers ─┘
//! ```
//! Every setting takes effect, gets a warning with its line, or is refused with its line.

mod check;
mod components;
mod containerd;
mod flags;
mod kubeadm;
mod networking;
mod nodes;
mod patch;
mod registration;
mod resources;
#[cfg(test)]
mod tests;
mod warnings;

use std::fs::File;
use std::io;
use std::path::Path;

use anyhow::{Context, anyhow};

use self::flags::{Flag, Flags, Role};
use self::warnings::Warnings;
use super::note;
use super::plan::{self, Plan};
use super::registry::RegistryFlags;
use crate::state::document::item::{Content, Item};
use crate::state::document::problem::{Problem, Result};
use crate::state::document::yaml;

const FIELDS: &str = "kind apiVersion name nodes networking featureGates runtimeConfig kubeadmConfigPatches \
     kubeadmConfigPatchesJSON6902 containerdConfigPatches containerdConfigPatchesJSON6902 cpus memory extraMounts \
     extraPortMappings images registry flags";

/// Reads a cluster file, or standard input for `-`, and prints its warnings.
pub(crate) fn read(path: &Path) -> anyhow::Result<Plan> {
    let is_stdin = path == Path::new("-");
    let name = if is_stdin { Path::new("stdin") } else { path }.display();
    let bytes = if is_stdin {
        osutil::fs::read_settings(io::stdin())
    } else {
        File::open(path).and_then(osutil::fs::read_settings)
    };
    let bytes = bytes.with_context(|| format!("failed to read {name}"))?;
    let mut warnings = Warnings::default();
    let plan = parse(&bytes, &mut warnings).map_err(|problem| anyhow!("{name}:{problem}"))?;
    for warning in warnings.0 {
        note(&format!("Warning: {name}:{warning}"));
    }
    Ok(plan)
}

fn parse(bytes: &[u8], warnings: &mut Warnings) -> Result<Plan> {
    let root = document(bytes)?;
    root.read("apiVersion", |it| it.one_of("kind.x-k8s.io/v1alpha4"))?;
    root.read("kind", |it| it.one_of("Cluster"))?;
    root.check_fields(FIELDS)?;
    let mut flags = given_flags(&root)?;
    let mut plan = Plan {
        name: root.read("name", Item::parse)?,
        size: resources::size(&root)?,
        mounts: resources::mounts(&root, &[], warnings)?,
        mirrors: containerd::read(&root, &mut flags, warnings)?,
        registry: root.read("registry", registry)?.unwrap_or_default(),
        images: root
            .list_at("images")?
            .iter()
            .map(Item::parse)
            .collect::<Result<_>>()?,
        ..Plan::default()
    };
    resources::add_ports(&root, None, &mut plan.published, warnings)?;
    if let Some(section) = root.get("networking") {
        networking::read(section, &mut plan, &mut flags, warnings)?;
    }
    nodes::read(&root, &flags, &mut plan, warnings)?;
    Ok(plan)
}

fn registry(field: &Item) -> Result<RegistryFlags> {
    field.parse_with(|text| {
        RegistryFlags::from_field(text)
            .ok_or("expected true, a port, or an address such as localhost:5000")
    })
}

/// The file's only document, without the fields that begin with `x-`, which are a place for anchors.
fn document(bytes: &[u8]) -> Result<Item> {
    match &yaml::read(bytes)?[..] {
        [] => Err(Problem::new(1, "the file is empty")),
        [root] => {
            let fields = root
                .entries()?
                .iter()
                .filter(|it| !it.key.starts_with("x-"));
            Ok(Item::new(
                "",
                root.line,
                Content::Map(fields.cloned().collect()),
            ))
        }
        [_, second, ..] => {
            Err(second.mistake("a second document begins here, but a file describes one cluster"))
        }
    }
}

/// Reads `featureGates`, `runtimeConfig` and `flags`.
fn given_flags(root: &Item) -> Result<Flags> {
    let mut flags = Flags::default();
    for (field, flag) in [
        ("featureGates", "feature-gates"),
        ("runtimeConfig", "runtime-config"),
    ] {
        for entry in root.entries_at(field)? {
            let value = format!("{}={}", entry.key, entry.boolean()?);
            flags.add(Role::ApiServer, flag, &value, entry);
        }
    }
    for item in root.list_at("flags")? {
        if !item.text()?.starts_with("--") {
            return Err(item.mistake("expected a flag with its value, such as --disable=ingress"));
        }
        let flag = Flag::parse(Role::Pintle, item.text()?, item.line);
        plan::check_flag(&flag.to_string()).map_err(|error| item.mistake(error))?;
        flags.0.push(flag);
    }
    Ok(flags)
}
