//! `pintle status`: prints [the state of a cluster](crate::running::report).

use std::collections::BTreeMap;
use std::io::{self, Write};

use anyhow::{bail, ensure};
use jiff::Timestamp;
use telemetry::text::escaped;

use crate::host::table::{self, Format};
use crate::operations::admin::{self, Admin};
use crate::operations::members;
use crate::running::report::Report;

/// The flags of `pintle status`.
#[derive(clap::Args)]
pub(crate) struct Status {
    #[command(flatten)]
    admin: Admin,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

impl Status {
    /// Prints the report, and fails if it lists a problem.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        crate::state::data_dir::check_found(data_dir)?;
        ensure!(
            data_dir.join("pki/ca.crt").exists(),
            "{} is not the data directory of a server or node: pass --data-dir",
            data_dir.display()
        );
        let report = admin::block_on(Report::collect(&self.admin))?;
        match self.output {
            Format::Table => write(&report, out)?,
            Format::Json => table::write_json(out, &report)?,
        }
        match report.problems.len() {
            0 => Ok(()),
            1 => bail!("found 1 problem"),
            count => bail!("found {count} problems"),
        }
    }
}

fn write(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    let kind = if report.is_server {
        "server"
    } else {
        "worker node"
    };
    let process = report.pid.map_or_else(
        || "stopped".to_owned(),
        |pid| format!("running (process {pid})"),
    );
    let mut lines = vec![("This machine", format!("{kind}, {process}"))];
    lines.extend(
        report
            .controller_manager
            .clone()
            .map(|name| ("Controllers on", name)),
    );
    lines.extend(report.scheduler.clone().map(|name| ("Scheduler on", name)));
    if let Some(first) = report.certificates.first() {
        let due = if first.is_due {
            ", due for renewal"
        } else {
            ""
        };
        lines.push((
            "Certificates",
            format!(
                "valid until {} ({}){due}",
                seconds(first.expires),
                first.name
            ),
        ));
    }
    if report.is_server {
        let backup = report.last_backup.as_ref();
        let backup = backup.map(|it| format!("{} ({})", it.time, it.path.display()));
        lines.push(("Last backup", backup.unwrap_or_else(|| "none".to_owned())));
    }
    if !report.releases.is_empty() {
        lines.push(("Pintle", releases(report)));
    }
    for (label, value) in lines {
        writeln!(out, "{:16}{}", format!("{label}:"), escaped(&value))?;
    }
    if !report.servers.is_empty() {
        writeln!(out)?;
        members::write_table(out, &report.servers)?;
    }
    if !report.nodes.is_empty() {
        writeln!(out)?;
        let rows = report.nodes.iter().map(|node| {
            let status = if node.is_ready { "Ready" } else { "NotReady" };
            [&node.name, status, &node.address, &node.version].map(str::to_owned)
        });
        table::write(out, ["NODE", "STATUS", "ADDRESS", "VERSION"], rows)?;
    }
    write_addresses(report, out)?;
    if !report.volumes.is_empty() {
        writeln!(out)?;
        let rows = report.volumes.iter().map(|it| {
            let time = it.last_backup.as_deref().unwrap_or("none");
            let reason = it.reason.as_ref().map(|it| format!(" ({it})"));
            let node = if it.node.is_empty() { "-" } else { &it.node };
            [
                it.claim.clone(),
                node.to_owned(),
                time.to_owned() + &reason.unwrap_or_default(),
            ]
        });
        table::write(out, ["VOLUME OF", "ON", "LAST BACKUP"], rows)?;
    }
    if !report.problems.is_empty() {
        writeln!(out, "\nProblems:")?;
    }
    for problem in &report.problems {
        writeln!(out, "- {}", escaped(problem))?;
    }
    Ok(())
}

fn write_addresses(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    if report.floating_addresses.is_empty() {
        return Ok(());
    }
    writeln!(out)?;
    let rows = report.floating_addresses.iter().map(|it| {
        let holders = if it.holders.is_empty() {
            "none".to_owned()
        } else {
            it.holders.join(", ")
        };
        [it.address.to_string(), it.used_by.clone(), holders]
    });
    table::write(out, ["FLOATING ADDRESS", "USED BY", "HOLDER"], rows)
}

/// The one release of all machines, or else each with its machines.
fn releases(report: &Report) -> String {
    let mut machines = BTreeMap::<_, Vec<&str>>::new();
    for machine in &report.releases {
        machines
            .entry(machine.release)
            .or_default()
            .push(&machine.name);
    }
    let Some(next) = &report.next_upgrade else {
        return String::from_iter(machines.keys().map(ToString::to_string));
    };
    let groups = machines
        .iter()
        .rev()
        .map(|(release, names)| format!("{release} on {}", names.join(", ")));
    format!("{}; upgrade {next} next", Vec::from_iter(groups).join("; "))
}

fn seconds(time: Timestamp) -> String {
    format!("{time:.0}")
}
