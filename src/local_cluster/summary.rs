//! A cluster's ports, mounts and sizes in words.

use std::io::{self, Write};
use std::net::Ipv4Addr;

use super::addresses::Subnet;
use super::plan::Plan;
use super::state::{Name, Size, Spec};

/// Prints a sentence for each.
pub(super) fn write(spec: &Spec, out: &mut dyn Write) -> io::Result<()> {
    for published in &spec.published {
        writeln!(out, "{}", published.describe())?;
    }
    if let Some(kept) = &spec.kept_paths {
        if !spec.has_private_files {
            writeln!(out, "Its nodes and pods can change this machine's files.")?;
        }
        for path in kept {
            writeln!(out, "Every node reads {}.", path.display())?;
        }
    }
    for mount in &spec.mounts {
        writeln!(out, "Every node mounts {mount}.")?;
    }
    for node in &spec.nodes {
        for mount in &node.mounts {
            writeln!(out, "{} mounts {mount}.", node.name)?;
        }
        if node.size != Size::default() {
            writeln!(out, "{} has {}.", node.name, node.size)?;
        }
    }
    Ok(())
}

/// Prints a cluster that has no addresses yet, with the flags of each node.
pub(super) fn write_plan(name: &Name, plan: &Plan, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut spec = Spec::new(Subnet(Ipv4Addr::UNSPECIFIED), 0);
    spec.arguments.clone_from(&plan.arguments);
    spec.published.clone_from(&plan.published);
    plan.describe(&mut spec)?;
    writeln!(
        out,
        "The cluster {name} ({}) would have these nodes:",
        spec.ip_family.name()
    )?;
    for node in &spec.nodes {
        let words = [vec![node.name.clone()], spec.arguments_of(node)].concat();
        writeln!(out, "{}", words.join("\n    "))?;
    }
    for (registry, urls) in &spec.mirrors {
        writeln!(out, "Pulls from {registry} first try {}.", urls.join(", "))?;
    }
    Ok(write(&spec, out)?)
}
