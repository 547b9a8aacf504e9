//! `pintle join`: adds this machine to an existing cluster, as a node or as a further server, and runs it.
//!
//! ```text
//!                    ┌─ node token ───▶ CSRs ─▶ [approver] ─▶ certificates ─▶ node, with failover and rotation
//! token ─▶ CA pin ─▶ ┤
//!                    └─ server token ─▶ the cluster's files ─▶ store member ─▶ as `pintle up`
//! ```
//! A join that fails leaves the data directory as it was, and one that is interrupted can be repeated. Later starts need
//! no token, and do not use one unless the node's certificate has expired or been revoked, or the server's store is lost.

mod enroll;
mod member;
mod node;
mod server;
mod server_flags;

use std::io;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};

use crate::host::machine;
use crate::operations::admin::block_on;
use crate::operations::join_token::format::{Pin, Role, Token, server_url};
use crate::running::node_bootstrap::{servers, trust, wrong_clock};
use crate::running::up_flags::UpFlags;
use crate::state::data_dir;
use crate::state::data_dir::lifecycle::{self, Lifecycle, State};
use crate::state::data_dir::lock::Lock;
use crate::state::settings::role_args;
use server_flags::GivenServerFlags;

/// The flags of `pintle join`.
#[derive(clap::Args)]
pub(crate) struct Join {
    /// Token from `pintle token create`; required only for the first join
    #[arg(long, env = "PINTLE_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// File that holds the token, which keeps it out of the process list; takes precedence over --token
    #[arg(long)]
    token_file: Option<PathBuf>,
    /// Admin kubeconfig, such as the admin.kubeconfig that `pintle up` writes, to join as a node without a token
    #[arg(long, conflicts_with_all = ["token", "token_file"])]
    kubeconfig: Option<PathBuf>,
    /// API server URL, such as `https://10.0.0.1:6443`; overrides those in the token or kubeconfig
    #[arg(long, value_parser = server_url)]
    server: Option<String>,
    // Before `up`, whose parser removes the flags from the matches.
    #[command(flatten)]
    server_flags: GivenServerFlags,
    #[command(flatten)]
    pub(crate) up: UpFlags,
}

impl Join {
    /// Runs until SIGTERM or SIGINT. Pods keep running afterwards.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.up.data_dir;
        data_dir::replacement::recover(data_dir)?;
        let lifecycle = Lifecycle::read(data_dir)?;
        let token = self.token(lifecycle.has_cluster())?;
        let has_new_ca = match &token {
            Some(token) => self.check_cluster(token, lifecycle.state())?,
            None => false,
        };
        let of_server = token.as_ref().filter(|it| it.role() == Role::Server);
        match (lifecycle.state(), of_server) {
            (State::Server, Some(token)) if lifecycle.has_lost_store() => {
                // A service still names its first token when the store's disk is merely not mounted.
                if let Err(error) = self.join_as_server(token) {
                    tracing::warn!("failed to join again: {error:#}");
                    lifecycle.check_intact()?;
                }
            }
            (State::Server | State::Removed | State::Restoring, _)
            | (State::JoiningServer, None) => {}
            (State::Node, Some(_)) => lifecycle.check_server_join(None)?,
            (_, Some(token)) => self.join_as_server(token)?,
            (_, None) => {
                return self.run_node(token.as_ref(), lifecycle.has_cluster(), has_new_ca, out);
            }
        }
        self.up.start()
    }

    fn join_as_server(&self, token: &Token) -> anyhow::Result<()> {
        self.up.log.init();
        if !self.up.server.no_node {
            machine::check()?;
            self.up.node.valid_name(&self.up.data_dir)?;
        }
        self.up.check_flags()?;
        block_on(server::join(&self.up, token))
    }

    fn run_node(
        &self,
        token: Option<&Token>,
        has_joined: bool,
        has_new_ca: bool,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let data_dir = &self.up.data_dir;
        // Deleting the kubeconfig after the first join is good practice, and a service still names it.
        let kubeconfig = self.kubeconfig.as_deref();
        let kubeconfig = kubeconfig.filter(|path| !has_joined || path.exists());
        if !has_joined && token.is_none() && kubeconfig.is_none() {
            bail!(
                "this machine has not joined a cluster yet: pass --token with the output of `pintle token create`"
            );
        }
        ensure!(
            !self.up.server.no_node,
            "--no-node requires a server token: create one with `pintle token create --role server`"
        );
        allocator::start_background_thread();
        self.up.log.init();
        self.server_flags.warn();
        role_args::log(&self.up.node.roles.check()?);
        crate::running::preflight::run(&self.up, false)?;
        let lock = data_dir::exists(data_dir).then(|| Lock::take(data_dir));
        let lock = lock.transpose()?;
        let server = self.server.as_deref();
        // The kubeconfig of the first join is outdated after a rotation.
        let is_current = || {
            !trust::has_rotated(data_dir)
                || block_on(async { Ok(enroll::is_rejected(data_dir).await) }).unwrap_or_default()
        };
        let flags = &self.up.node;
        let attempt = || match kubeconfig.filter(|_| is_current()) {
            Some(path) => block_on(enroll::with_kubeconfig(data_dir, path, server, flags)),
            None => block_on(enroll::if_needed(data_dir, token, has_new_ca, flags)),
        };
        let enrollment = wrong_clock::retry_while_in_doubt(data_dir, attempt)?;
        data_dir::create(data_dir)?;
        let _lock = lock.map_or_else(|| Lock::take(data_dir), Ok)?;
        if let Some(enrollment) = enrollment {
            if !has_joined {
                lifecycle::record(data_dir, State::JoiningNode)?;
            }
            enrollment.save(data_dir)?;
            if !has_joined {
                crate::running::preflight::warn_of_clashes(&self.up);
            }
        }
        Lifecycle::read(data_dir)?.confirm()?;
        let known = servers::Known::settle(data_dir, token, server)?;
        node::run(&self.up, known, out)
    }

    /// The token, with the URL of `--server`. Its file may have been deleted after the join.
    fn token(&self, has_joined: bool) -> anyhow::Result<Option<Token>> {
        let text = match &self.token_file {
            Some(path) => match osutil::fs::read_to_string(path) {
                Err(error) if has_joined && error.kind() == io::ErrorKind::NotFound => None,
                text => Some(text.with_context(|| format!("failed to read {}", path.display()))?),
            },
            None => self.token.clone(),
        };
        let text = text.filter(|text| !has_joined || !text.trim().is_empty());
        let mut token = text.as_deref().map(Token::parse).transpose()?;
        if let (Some(token), Some(server)) = (&mut token, &self.server) {
            token.urls = vec![server.clone()];
        }
        Ok(token)
    }

    /// Refuses a data directory that holds the CA of another cluster. Returns whether the token pins a later CA of a
    /// node's own cluster.
    fn check_cluster(&self, token: &Token, state: State) -> anyhow::Result<bool> {
        let path = self.up.data_dir.join("pki/ca.crt");
        let failed = || format!("failed to read {}", path.display());
        let ca = match osutil::fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            ca => ca.with_context(failed)?,
        };
        let former = data_dir::rotation::former_cas(&self.up.data_dir);
        // A machine that has been reset has forgotten the former CAs, but its service still has its first token.
        if Pin::of(&ca).with_context(failed)? == token.pin
            || token.pin.is_first_of(&ca)
            || token.pin.is_in(&ca)
            || token.pin.is_in(&former)
        {
            return Ok(false);
        }
        let foreign = format!(
            "{} belongs to another cluster than the token: choose another --data-dir, or take this one out of \
             its cluster with {}",
            self.up.data_dir.display(),
            data_dir::command("server reset", &self.up.data_dir)
        );
        ensure!(state == State::Node && token.role() == Role::Node, foreign);
        let is_own = block_on(enroll::is_of_cluster(token, &ca)).with_context(|| {
            let shown = self.up.data_dir.display();
            format!(
                "{shown} belongs to another cluster than the token, or has missed a key rotation"
            )
        })?;
        ensure!(is_own, foreign);
        Ok(true)
    }
}
