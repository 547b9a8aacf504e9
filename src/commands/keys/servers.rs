//! Takes the servers into a phase, one at a time and only while all others respond, so that the quorum holds.

use std::io::Write;
use std::path::Path;

use anyhow::Context;
use proto::etcdserverpb::Member;
use tokio::net::TcpStream;

use super::{Progress, Rotate};
use crate::clients::store::store_tls;
use crate::operations::key_rotation::parcel::Parcel;
use crate::operations::key_rotation::plan::{Plan, Plans};
use crate::operations::members::label;
use crate::running::node_bootstrap::connection::{host_and_port, pem};
use crate::state::data_dir::HERE;
use crate::state::data_dir::rotation::{Phase, Rotation};

enum Step {
    /// This server has entered the phase.
    Entered(String),
    /// All have; these are their nodes.
    Complete(Vec<String>),
}

impl Rotate {
    /// Returns the names of the servers' own nodes.
    pub(super) async fn advance_servers(
        &self,
        rotation: &Rotation,
        out: &mut dyn Write,
    ) -> anyhow::Result<Vec<String>> {
        loop {
            match self
                .wait(async || self.advance_server(rotation).await)
                .await?
            {
                Step::Entered(name) => writeln!(out, "  server {name}")?,
                Step::Complete(nodes) => return Ok(nodes),
            }
        }
    }

    async fn advance_server(&self, rotation: &Rotation) -> anyhow::Result<Progress<Step>> {
        let mut plans = Plans::new(self.admin.store()?);
        let (state, mut next) = (plans.read().await?, Plan::of(rotation));
        let Some(plan) = state
            .plan
            .as_ref()
            .filter(|it| it.id == next.id && it.phase <= next.phase)
        else {
            return Ok(Progress::Failed(
                "another command has taken over the rotation".to_owned(),
            ));
        };
        if plan.phase < next.phase {
            plans.replace(&state, &next).await?;
            return Ok(Progress::Waiting(
                "the servers have not responded".to_owned(),
            ));
        }
        let (members, mut reports) = (plans.members().await?, Vec::new());
        for member in &members {
            let Some(report) = state
                .reports
                .get(&member.id)
                .filter(|it| it.revision == state.revision)
            else {
                return Ok(Progress::Waiting(format!(
                    "the server {0} does not take part: start it, with this release and without --safe-mode, or run \
                     `pintle server remove {0}{HERE}`",
                    label(member)
                )));
            };
            if plan.turn == Some(member.id) && report.phase >= Some(next.phase) {
                plans.replace(&state, &next).await?;
                return Ok(Progress::Done(Step::Entered(label(member))));
            }
            reports.push((member, report));
        }
        let Some((member, report)) = reports.iter().find(|it| it.1.phase < Some(next.phase)) else {
            let nodes = reports.iter().filter_map(|it| it.1.node.clone());
            return Ok(Progress::Done(Step::Complete(nodes.collect())));
        };
        let name = label(member);
        if let Some(error) = &report.error {
            return Ok(Progress::Failed(format!(
                "the server {name} has failed: {error}"
            )));
        }
        next.turn = Some(member.id);
        if let Some(offer) = report
            .offer
            .as_ref()
            .filter(|it| plan.parcel.as_ref().is_none_or(|old| !old.is_for(it)))
        {
            if next.phase > Phase::Trust {
                return Ok(Progress::Failed(format!(
                    "the server {name} has joined without the new keys: run `pintle server remove {name}{HERE}`, and add \
                     it again after the rotation"
                )));
            }
            let certificate = served_by(&self.admin.data_dir, member).await;
            let parcel = certificate.and_then(|it| Parcel::seal(rotation, offer, &it));
            next.parcel = Some(
                parcel.with_context(|| format!("failed to send the keys to the server {name}"))?,
            );
        }
        if plan.turn != next.turn || next.parcel.is_some() {
            plans.replace(&state, &next).await?;
        }
        Ok(Progress::Waiting(format!(
            "the server {name} has not restarted"
        )))
    }
}

/// The certificate of the store at a member's address.
async fn served_by(data_dir: &Path, member: &Member) -> anyhow::Result<String> {
    let address = member
        .client_ur_ls
        .first()
        .and_then(|url| host_and_port(url));
    let (host, port) = address.context("it has no address")?;
    let socket = TcpStream::connect((&*host, port)).await?;
    let stream = store_tls(data_dir)?.connect(&host, socket).await?;
    let leaf = stream
        .get_ref()
        .1
        .peer_certificates()
        .and_then(<[_]>::first);
    Ok(pem(leaf.context("it has no certificate")?))
}
