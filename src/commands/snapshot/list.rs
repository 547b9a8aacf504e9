//! `pintle snapshot list`.

use std::io::Write;

use anyhow::ensure;
use indicatif::HumanBytes;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

use super::volumes;
use crate::host::progress::warn;
use crate::host::table::{self, Format};
use crate::operations::admin::Admin;
use crate::operations::backup::directory::{self, Local};
use crate::operations::backup::encryption::Header;
use crate::operations::backup::file::Standing;
use crate::operations::backup::history::{self, Times};
use crate::operations::backup::name::{Kind, Name};
use crate::operations::backup::target::Target;
use crate::operations::volume_backup::policy::PasswordFlag;
use crate::state::data_dir::HERE;
use snapshots::s3::S3;

/// Enough of a snapshot for its manifest.
const HEAD_BYTES: u64 = 64 << 10;

/// The flags of `pintle snapshot list`.
#[derive(clap::Args)]
pub(super) struct List {
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Do not list the server's S3 bucket
    #[arg(long, conflicts_with = "s3_bucket")]
    local: bool,
    /// Add each snapshot's epoch and revision to the table, and whether a majority of the servers confirmed it
    #[arg(long)]
    wide: bool,
    /// List the backups of volumes and images instead
    #[arg(long, conflicts_with_all = ["local", "wide"])]
    volumes: bool,
    #[command(flatten)]
    password: PasswordFlag,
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
    /// These three are unknown for the snapshots of earlier releases.
    epoch: Option<u64>,
    revision: Option<i64>,
    confirmed: Option<bool>,
}

impl List {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        let target = self.target.or_recorded(data_dir)?;
        if self.volumes {
            let policy = self.password.required(data_dir)?;
            return volumes::list(&policy, &target, data_dir, self.output, out).await;
        }
        let dir = target.dir(data_dir);
        let s3 = if self.local { None } else { target.s3()? };
        if s3.is_none() && !dir.exists() {
            let is_default = self.target == Target::default();
            ensure!(is_default, "{} does not exist", dir.display());
            self.admin.check()?;
        }
        let (mut rows, mut snapshots) = (Vec::new(), Vec::<Local>::new());
        let mut paths = Vec::new();
        for dir in target.dirs(data_dir) {
            paths.extend(directory::paths(&dir)?);
        }
        for path in paths {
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
                epoch: manifest.standing.epoch,
                revision: manifest.standing.revision,
                confirmed: manifest.standing.confirmed,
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
                let is_shown = self.wide || matches!(self.output, Format::Json);
                let standing = if is_shown {
                    let header = header(s3, &text).await;
                    header.map(|it| it.manifest.standing).unwrap_or_default()
                } else {
                    Standing::default()
                };
                rows.push(Row {
                    name: text,
                    created,
                    kind,
                    cluster,
                    size,
                    storage: "s3",
                    location,
                    epoch: standing.epoch,
                    revision: standing.revision,
                    confirmed: standing.confirmed,
                });
            }
        }
        rows.sort_by_key(|row| row.created);
        for row in rows.iter().filter(|it| it.confirmed == Some(false)) {
            warn(&format!(
                "no majority confirmed {}, so it may lack earlier writes",
                row.location
            ));
        }
        let spans = history::spans(data_dir, &snapshots).unwrap_or_else(|error| {
            warn(&format!("{error:#}"));
            Vec::new()
        });
        let times = history::merge(&spans);
        match self.output {
            Format::Table => print_table(&rows, &times, self.wide, out)?,
            Format::Json => {
                table::write_json(out, &json!({"snapshots": rows, "restorable": times}))?
            }
        }
        Ok(())
    }
}

/// What the beginning of an object says. A damaged one, or one that the credentials may only list, says nothing.
pub(super) async fn header(s3: &S3, name: &str) -> Option<Header> {
    let head = s3.read(name, Some(0..HEAD_BYTES)).await.ok()??;
    directory::header(std::io::Cursor::new(head)).ok()
}

fn print_table(
    rows: &[Row],
    times: &[Times],
    is_wide: bool,
    out: &mut dyn Write,
) -> std::io::Result<()> {
    if rows.is_empty() {
        return writeln!(
            out,
            "There are no snapshots. `pintle snapshot save{HERE}` takes one."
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
    let wide_cells = |row: &Row| {
        let [created, kind, size, storage, name] = cells(row);
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let epoch = or_dash(row.epoch.map(|it| it.to_string()));
        let revision = or_dash(row.revision.map(|it| it.to_string()));
        let confirmed = or_dash(
            row.confirmed
                .map(|it| if it { "yes" } else { "no" }.to_owned()),
        );
        [
            created, kind, size, storage, epoch, revision, confirmed, name,
        ]
    };
    if is_wide {
        let header = [
            "CREATED",
            "KIND",
            "SIZE",
            "STORAGE",
            "EPOCH",
            "REVISION",
            "CONFIRMED",
            "NAME",
        ];
        table::write(out, header, rows.iter().map(wide_cells))?;
    } else {
        table::write(
            out,
            ["CREATED", "KIND", "SIZE", "STORAGE", "NAME"],
            rows.iter().map(cells),
        )?;
    }
    if !times.is_empty() {
        let times = history::describe(times);
        writeln!(
            out,
            "\n`pintle snapshot restore{HERE} --to` takes any time {times}."
        )?;
    }
    Ok(())
}
