//! What the safe defaults of 0.1.4 change for a cluster that still runs an earlier release, each with its remedy.
//!
//! A server looks at the cluster's objects, and every machine at its own settings. Nothing is changed.

mod machine;
mod objects;

use std::io::{self, Write};

use anyhow::Context as _;
use telemetry::text::escaped;

use super::Machine;
use super::settings::Settings;
use crate::operations::admin::Admin;
use crate::state::data_dir;
use crate::state::release::Release;
use objects::Objects;

/// An object or setting that a new default affects.
#[derive(Debug)]
pub(super) struct Affected {
    subject: String,
    change: String,
    remedy: String,
}

impl Affected {
    fn new(
        subject: impl Into<String>,
        change: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            subject: subject.into(),
            change: change.into(),
            remedy: remedy.into(),
        }
    }
}

/// Finds what an upgrade between two releases affects. `pid` is the running process.
pub(super) async fn find(
    admin: &Admin,
    this: &impl Machine,
    pid: u32,
    from: Release,
    to: Release,
) -> anyhow::Result<Vec<Affected>> {
    if from > Release::BEFORE_SAFE_DEFAULTS || to <= Release::BEFORE_SAFE_DEFAULTS {
        return Ok(Vec::new());
    }
    let data_dir = &admin.data_dir;
    let settings = Settings::of_process(pid)
        .with_context(|| format!("failed to read the settings of process {pid}"))?;
    let mut found = Vec::from_iter(machine::pod_network(data_dir, this, &settings)?);
    found.extend(machine::outdated_pods(data_dir));
    let mut has_policies = None;
    if data_dir::is_server(data_dir) {
        let client = admin.api().await?;
        let objects = Objects::list(&client)
            .await
            .context("failed to list the cluster's objects")?;
        found.extend(machine::uploads(data_dir, &settings)?);
        found.extend(objects.affected(data_dir, &settings));
        has_policies = Some(objects.has_policies());
        let of_gateway = gateway::upgrade::affected(client)
            .await
            .context("failed to list the gateway's objects")?;
        found.extend(
            of_gateway
                .into_iter()
                .map(|it| Affected::new(it.object, it.change, it.remedy)),
        );
    }
    found.extend(machine::bridge_filter(&settings, has_policies));
    Ok(found)
}

/// Lists the changes, and under each group of them their remedy.
pub(super) fn write(found: &[Affected], out: &mut dyn Write) -> io::Result<()> {
    let mut remedies = Vec::new();
    for Affected { remedy, .. } in found {
        if remedies.contains(&remedy) {
            continue;
        }
        remedies.push(remedy);
        for Affected {
            subject, change, ..
        } in found.iter().filter(|it| it.remedy == *remedy)
        {
            writeln!(out, "{}: {}", escaped(subject), escaped(change))?;
        }
        writeln!(out, "    {}\n", escaped(remedy))?;
    }
    Ok(())
}
