//! `pintle token`: creates, lists and revokes the tokens with which machines join a cluster.

mod list;

use std::io::Write;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Subcommand;
use futures::future::join_all;
use jiff::Timestamp;
use kube::{Client, Config};
use reconcile::call;

use crate::host::table::{self, Format};
use crate::operations::admin::{self, Admin};
use crate::operations::join_token::format::{self, Pin, Role, Token};
use crate::operations::join_token::{objects, sealed};
use crate::running::node_bootstrap::shared_settings::Published;
use crate::running::node_bootstrap::{network, servers};
use crate::state::data_dir::HERE;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation::Rotation;
use crate::state::settings::floating::FloatingRecord;

/// How long the check of an advertised address may take. A slow server is not an unreachable one.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// The subcommand of `pintle token`.
#[derive(clap::Args)]
pub(crate) struct Tokens {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create a token for `pintle join`, and print it
    Create(Create),
    /// List the tokens that have not expired
    List {
        #[command(flatten)]
        admin: Admin,
        /// Output format
        #[arg(long, short, value_enum, default_value_t = Format::Table)]
        output: Format,
    },
    /// Revoke a token; machines that joined with it stay in the cluster
    Revoke {
        #[command(flatten)]
        admin: Admin,
        /// The token's ID, as `pintle token list` shows it, or the whole token
        id: String,
    },
}

#[derive(clap::Args)]
struct Create {
    #[command(flatten)]
    admin: Admin,
    /// What a machine joins as with this token
    #[arg(long, value_enum, default_value_t = Role::Node)]
    role: Role,
    /// Time until the token expires; 0 for never
    #[arg(long, default_value = "24h", value_parser = gocompat::duration::parse_non_negative)]
    ttl: Duration,
    /// Let only one machine join with the token
    #[arg(long)]
    one_time: bool,
    /// Note to show in `pintle token list`
    #[arg(long)]
    description: Option<String>,
    /// URL at which joining machines reach the API server; can be repeated [default: the addresses of all servers]
    #[arg(long, value_name = "URL", value_parser = format::server_url)]
    server: Vec<String>,
}

impl Tokens {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        admin::block_on(self.execute(out))
    }

    async fn execute(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        match &self.action {
            Action::Create(create) => create.run(out).await?,
            Action::List { admin, output } => {
                let entries = list::read(&connect(admin).await?).await?;
                match output {
                    Format::Table => list::write_table(&entries, out)?,
                    Format::Json => table::write_json(out, &entries)?,
                }
            }
            Action::Revoke { admin, id } => {
                let id = format::id_in(id).context(format!(
                    "a token ID has six lower-case letters or digits: see `pintle token list{HERE}`"
                ))?;
                let existed = objects::delete(&connect(admin).await?, id).await?;
                ensure!(
                    existed,
                    "there is no token {id}: see `pintle token list{HERE}`"
                );
                writeln!(out, "Revoked the token {id}.")?;
            }
        }
        Ok(())
    }
}

impl Create {
    async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let client = connect(&self.admin).await?;
        ensure!(
            self.role == Role::Node || !Rotation::is_unfinished(&self.admin.data_dir)?,
            "no server can join while the cluster's keys are being rotated: finish that with `pintle keys rotate{HERE}`"
        );
        let files = ClusterFiles::read(&self.admin.data_dir)?;
        let pin = Pin::of(files.get("ca.crt").unwrap_or_default())?;
        let mut urls = self.server.clone();
        if urls.is_empty() {
            let local = self.admin.config().await?;
            urls = reachable_urls(&client, &local).await?;
            urls.extend(
                FloatingRecord::read(&self.admin.data_dir).urls(&local.cluster_url.to_string()),
            );
        }
        network::publish(&client, &self.admin.data_dir).await?;
        let expires = match self.ttl.is_zero() {
            true => None,
            false => Some(expiry(self.ttl).context("--ttl is too long")?),
        };
        let token = Token::generate(self.role, expires, pin, urls);
        let sealed = token.key.map(|_| sealed::seal(&token, &files));
        let sealed = sealed.transpose()?;
        let description = self.description.as_deref().unwrap_or_default();
        objects::create(
            &client,
            &token,
            description,
            self.one_time,
            sealed.as_deref(),
        )
        .await?;
        writeln!(out, "{}", token.encode())?;
        let until = expires.map_or("it is revoked".to_owned(), |time| time.to_string());
        let (id, role) = (&token.id, self.role.name());
        hint(&format!(
            "The token {id} is valid until {until}. To add a {role}, run there: pintle join --token <token>"
        ));
        if self.role == Role::Server {
            hint("It gives full control of the cluster: revoke it when your servers have joined.");
        }
        Ok(())
    }
}

/// A client of the local API server, which has responded.
async fn connect(admin: &Admin) -> anyhow::Result<Client> {
    let client = admin.api().await?;
    if let Err(error) = call::get(&client, "/version").await {
        let dir = admin.data_dir.display();
        bail!("failed to reach the API server of {dir}; is it running? {error}");
    }
    Ok(client)
}

/// The servers' advertised and external URLs, or the local one if none of them works.
async fn reachable_urls(client: &Client, local: &Config) -> anyhow::Result<Vec<String>> {
    let urls = servers::advertised(client).await?;
    let published = Published::fetch(client)
        .await
        .context("failed to get the external URLs")?;
    // A server behind NAT may be unable to reach its own external address.
    if published.has_external_urls(&urls) {
        return Ok(published.with_external_urls(&urls));
    }
    let checks = urls.iter().map(|url| async move {
        let mut config = local.clone();
        config.cluster_url = url.parse()?;
        let client = reconcile::client::connect(config)?;
        let response = tokio::time::timeout(CHECK_TIMEOUT, call::get(&client, "/version")).await;
        anyhow::Ok(response.ok().transpose()?)
    });
    if join_all(checks).await.iter().any(Result::is_ok) {
        return Ok(urls);
    }
    let url = format::server_url(&local.cluster_url.to_string())?;
    hint(&format!(
        "The API server is reachable only at {url}. If other machines are to join, start it with --bind-address."
    ));
    Ok(vec![url])
}

/// The end of a lifetime that starts now, rounded up to a second.
fn expiry(ttl: Duration) -> Option<Timestamp> {
    let end = Timestamp::now().checked_add(ttl).ok()?;
    Timestamp::from_second(end.as_second() + 1).ok()
}

fn hint(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}
