//! `pintle kubeconfig`: prints the administrator's kubeconfig, or merges it into the invoking user's.

use std::io::Write;

use anyhow::ensure;
use clap::builder::NonEmptyStringValueParser;

use crate::operations::admin::Admin;
use crate::state::admin_kubeconfig::{self, Access};
use crate::state::settings::floating::FloatingRecord;
use crate::state::user_kubeconfig::UserKubeconfig;

/// The flags of `pintle kubeconfig`.
#[derive(clap::Args)]
pub(crate) struct Kubeconfig {
    /// Add the context to $KUBECONFIG or ~/.kube/config and make it the current one; under sudo, to the invoking user's
    #[arg(long)]
    merge: bool,
    /// Name of the context [default: pintle-ID, with the cluster's ID]
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    context: Option<String>,
    /// URL of the API server, for use on another machine; its host must be the node's IP or a --tls-san of the server
    /// [default: the cluster's --api-address, or else this server on loopback]
    #[arg(long, value_name = "URL", value_parser = parse_server)]
    server: Option<String>,
    #[command(flatten)]
    admin: Admin,
}

impl Kubeconfig {
    /// Runs the command and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        self.admin.check()?;
        let mut access = Access::read(&self.admin.data_dir)?;
        access.name = self.context.clone().unwrap_or(access.name);
        let floating = FloatingRecord::read(&self.admin.data_dir).urls(&access.server);
        if let Some(url) = self.server.as_ref().or(floating.first()) {
            access.server.clone_from(url);
        }
        let text = access.standalone();
        if !self.merge {
            return Ok(out.write_all(text.as_bytes())?);
        }
        let target = UserKubeconfig::locate()?;
        let own = admin_kubeconfig::path(&self.admin.data_dir).canonicalize()?;
        ensure!(
            target.path().canonicalize().ok() != Some(own),
            "KUBECONFIG names the cluster's own file: unset it to merge into ~/.kube/config"
        );
        target.merge(&access.name, &text, None)?;
        let (name, path) = (&access.name, target.path().display());
        Ok(writeln!(
            out,
            "The current context in {path} is now {name}."
        )?)
    }
}

fn parse_server(text: &str) -> Result<String, &'static str> {
    match url::Url::parse(text) {
        Ok(url) if url.scheme() == "https" => Ok(url.as_str().trim_end_matches('/').to_owned()),
        _ => Err("expected an HTTPS URL, such as https://10.0.0.1:6443"),
    }
}
