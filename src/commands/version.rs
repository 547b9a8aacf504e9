//! `pintle version`: this binary's version, and those of the APIs that it serves.

use std::io::Write;

use crate::host::table::{self, Format};

/// The flags of `pintle version`.
#[derive(clap::Args)]
pub(crate) struct Version {
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

impl Version {
    /// Prints the versions; `own` is what `--version` prints.
    pub(crate) fn run(&self, own: &str, out: &mut dyn Write) -> anyhow::Result<()> {
        let (kubernetes, etcd) = (api::version::GIT_VERSION, store::version::SERVER);
        let platform = format!("linux/{}", gocompat::runtime::arch());
        match self.output {
            Format::Table => writeln!(
                out,
                "pintle {own} ({platform})\nKubernetes API {kubernetes}\netcd API {etcd}"
            )?,
            Format::Json => {
                let versions = serde_json::json!(
                    {"pintle": own, "platform": platform, "kubernetes": kubernetes, "etcd": etcd}
                );
                table::write_json(out, &versions)?;
            }
        }
        Ok(())
    }
}
