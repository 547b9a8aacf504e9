//! `pintle snapshot list`.

use std::io::Write;

use anyhow::ensure;
use indicatif::HumanBytes;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

use crate::host::progress::warn;
use crate::host::table::{self, Format};
use crate::operations::admin::Admin;
use crate::operations::backup::directory::{self, Local};
use crate::operations::backup::history::{self, Times};
use crate::operations::backup::name::{Kind, Name};
use crate::operations::backup::target::Target;

/// The flags of `pintle snapshot list`.
#[derive(clap::Args)]
pub(super) struct List {
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Do not list the server's S3 bucket
    #[arg(long, conflicts_with = "s3_bucket")]
    local: bool,
    #[command(flatten)]
    admin: Admin,
    #[command(flatten)]
    target: Target,
}

#[derive(Serialize)]
struct Row {
    name: String,
    created: Timestamp,
    kind: Kind,
    cluster: String,
    size: u64,
    /// `local` or `s3`.
    storage: &'static str,
    /// The path or URL.
    location: String,
}

impl List {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let target = self.target.or_recorded(data_dir)?;
        let dir = target.dir(data_dir);
        let s3 = if self.local { None } else { target.s3()? };
        if s3.is_none() && !dir.exists() {
            let is_default = self.target == Target::default();
            ensure!(is_default, "{} does not exist", dir.display());
            self.admin.check()?;
        }
        let (mut rows, mut snapshots) = (Vec::new(), Vec::<Local>::new());
        for path in directory::paths(&dir)? {
            match directory::open(path) {
                Ok(snapshot) => snapshots.push(snapshot),
                Err(error) => warn(&format!("{error:#}")),
            }
        }
        for Local { path, manifest } in &snapshots {
            rows.push(Row {
                name: directory::file_name(path),
                created: manifest.created,
                kind: manifest.kind,
                cluster: manifest.cluster.clone(),
                size: path.metadata().map_or(0, |it| it.len()),
                storage: "local",
                location: path.display().to_string(),
            });
        }
        if let Some(s3) = &s3 {
            for (name, size) in s3.list().await? {
                let text = name.to_string();
                let Name {
                    created,
                    kind,
                    cluster,
                    ..
                } = name;
                let location = s3.url(&text);
                rows.push(Row {
                    name: text,
                    created,
                    kind,
                    cluster,
                    size,
                    storage: "s3",
                    location,
                });
            }
        }
        rows.sort_by_key(|row| row.created);
        let spans = history::spans(data_dir, &snapshots).unwrap_or_else(|error| {
            warn(&format!("{error:#}"));
            Vec::new()
        });
        let times = history::merge(&spans);
        match self.output {
            Format::Table => print_table(&rows, &times, out)?,
            Format::Json => {
                table::write_json(out, &json!({"snapshots": rows, "restorable": times}))?
            }
        }
        Ok(())
    }
}

fn print_table(rows: &[Row], times: &[Times], out: &mut dyn Write) -> std::io::Result<()> {
    if rows.is_empty() {
        return writeln!(
            out,
            "There are no snapshots. `pintle snapshot save` takes one."
        );
    }
    let cells = |row: &Row| {
        [
            format!("{:.0}", row.created),
            row.kind.as_str().to_owned(),
            HumanBytes(row.size).to_string(),
            row.storage.to_owned(),
            row.name.clone(),
        ]
    };
    table::write(
        out,
        ["CREATED", "KIND", "SIZE", "STORAGE", "NAME"],
        rows.iter().map(cells),
    )?;
    if !times.is_empty() {
        let times = history::describe(times);
        writeln!(
            out,
            "\n`pintle snapshot restore --to` takes any time {times}."
        )?;
    }
    Ok(())
}
