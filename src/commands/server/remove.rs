//! `pintle server remove`: takes a server out of the store and deletes its Node.

use std::io::Write;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use reconcile::call;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::operations::admin::Admin;
use crate::operations::members::{self, register};
use crate::state::data_dir::HERE;

/// The store refuses a removal until the members that stay have been connected for five seconds.
const TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

pub(super) async fn run(admin: &Admin, server: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    let route = admin.store()?;
    let list = members::read(route.clone()).await.map_err(|status| {
        anyhow::anyhow!(
            "failed to reach the store ({}): run this on a running server",
            status.message()
        )
    })?;
    let mut all = list.members.iter();
    let Some(member) =
        all.find(|it| members::label(it) == server || format!("{:x}", it.id) == server)
    else {
        let names: Vec<String> = list.members.iter().map(members::label).collect();
        bail!(
            "there is no server {server:?}; the servers are {}",
            names.join(", ")
        );
    };
    let label = members::label(member);
    ensure!(
        member.id != register::responder(&list)?,
        "{label} is this server: run the command on one that stays"
    );
    let deadline = Instant::now() + TIMEOUT;
    while let Err(status) = members::remove(route.clone(), member.id).await {
        // An attempt that timed out may have taken effect.
        if status.code() == tonic::Code::NotFound {
            break;
        }
        ensure!(
            Instant::now() < deadline,
            "failed to remove {label} ({}): a majority of the servers must be running, before and after; if it \
             is lost for good, see `pintle server recover{HERE}`",
            status.message()
        );
        sleep(RETRY_INTERVAL).await;
    }
    writeln!(out, "removed server {label}")?;
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(
        std::io::stderr(),
        "Its disk has the cluster's keys and Secrets. Unless you erase it, shut it out with `pintle keys rotate{HERE}`, and \
         replace the Secrets and the key that encrypts them."
    );
    if member.name.is_empty() {
        return Ok(());
    }
    let path = format!("/api/v1/nodes/{label}");
    match call::delete(&admin.api().await?, &path, &json!({})).await {
        Err(error) if error.is_not_found() => Ok(()),
        deleted => {
            deleted.with_context(|| {
                format!("failed to delete its Node; run `kubectl delete node {label}`")
            })?;
            Ok(writeln!(out, "deleted node {label}")?)
        }
    }
}
