//! The keeper of a machine's floating addresses: puts a plan into effect, and reports the outcome.
//!
//! The filter covers an address before the speaker may take it, and until the kernel has dropped it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::filter::{self, Filter};
use crate::host::{self, Link, Owner, Survey};
use crate::neighbor::Mac;
use crate::plan::{Fitness, Plan};
use crate::speaker::Speaker;

/// All of its calls block. Dropping it hands the addresses over.
pub struct Keeper {
    owner: Owner,
    /// The last plan is kept here for the next process.
    plan_file: Option<PathBuf>,
    /// It is unknown what an earlier process has left.
    filter: Option<Filter>,
    speaker: Option<Speaker>,
}

/// What a machine knows about its floating addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The subnets on which it can hold one.
    pub links: Vec<Link>,
    /// The addresses that it holds.
    pub held: BTreeSet<IpAddr>,
    /// The addresses that are known to lead to this cluster. Only the machine itself needs them.
    #[serde(skip)]
    pub confirmed: BTreeSet<IpAddr>,
    /// How often it has taken each address of its plan.
    #[serde(skip)]
    pub takeovers: BTreeMap<IpAddr, u64>,
    /// The addresses that a machine has apart from their election.
    pub conflicts: BTreeMap<IpAddr, Mac>,
}

/// Why the addresses cannot be kept.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Netlink has failed.
    #[error("failed to access the machine's addresses: {0}")]
    Addresses(io::Error),
    /// nftables has refused the rules.
    #[error("failed to limit the ports of floating addresses: {0}")]
    Filter(#[from] nftables::Error),
    /// The system has no room for a thread.
    #[error("failed to start the thread for heartbeats: {0}")]
    Thread(io::Error),
}

impl Keeper {
    /// A keeper that holds nothing yet, and remembers its plan in `plan_file`.
    #[must_use]
    pub fn new(owner: Owner, plan_file: Option<PathBuf>) -> Self {
        Self {
            owner,
            plan_file,
            filter: None,
            speaker: None,
        }
    }

    /// The plan of the previous process, if the kernel still has the rules of that one.
    #[must_use]
    pub fn previous_plan(&self) -> Option<Plan> {
        let bytes = fs::read(self.plan_file.as_ref()?).ok()?;
        let mut plan: Plan = serde_json::from_slice(&bytes).ok()?;
        for claim in plan.values_mut() {
            claim.fitness = claim.fitness.min(Fitness::Impaired);
        }
        filter::exists(self.owner).ok()?.then_some(plan)
    }

    /// Whether it has neither addresses nor rules to look after.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.filter.as_ref().is_none_or(Filter::is_empty)
    }

    /// Puts a plan into effect. Repeating it restores a filter that was deleted, as by a reload of the firewall.
    ///
    /// # Errors
    /// If the kernel refuses. The previous plan then stays in effect, unless its filter is gone.
    pub fn apply(&mut self, mut plan: Plan) -> Result<Report, Error> {
        let survey = Survey::take(Some(self.owner)).map_err(Error::Addresses)?;
        let mut conflicts = self
            .speaker
            .as_ref()
            .map(Speaker::conflicts)
            .unwrap_or_default();
        // The filter would cut the machine off from an address of its own.
        for address in &survey.fixed {
            if plan.remove(address).is_some()
                && let Some(interface) = survey.interface_for(*address)
            {
                conflicts.insert(*address, interface.mac);
            }
        }
        let held: BTreeSet<IpAddr> = survey.floating.into_keys().collect();
        let mut closed = held.clone();
        closed.extend(self.filter.iter().flat_map(|it| it.open.keys()));
        closed.retain(|it| !plan.contains_key(it) && !survey.fixed.contains(it));
        if let Err(error) = self.enforce(Filter { open: plan, closed }) {
            if let Some(speaker) = &self.speaker
                && !filter::exists(self.owner).unwrap_or(false)
            {
                self.filter = None;
                speaker.follow(Plan::new());
            }
            return Err(error);
        }
        Ok(Report {
            links: survey.links.into_keys().collect(),
            held,
            confirmed: self
                .speaker
                .as_ref()
                .map(Speaker::confirmed)
                .unwrap_or_default(),
            takeovers: self
                .speaker
                .as_ref()
                .map(Speaker::takeovers)
                .unwrap_or_default(),
            conflicts,
        })
    }

    fn enforce(&mut self, filter: Filter) -> Result<(), Error> {
        if self.filter.as_ref() == Some(&filter)
            && (filter.is_empty() || filter::exists(self.owner)?)
        {
            return Ok(());
        }
        filter.apply(self.owner)?;
        let plan = filter.open.clone();
        if filter.is_empty() {
            self.speaker = None;
        } else if let Some(speaker) = &self.speaker {
            speaker.follow(plan);
        } else {
            self.speaker = Some(Speaker::start(self.owner, plan).map_err(Error::Thread)?);
        }
        if let Err(error) = self.save(&filter.open) {
            tracing::warn!(%error, "failed to record the floating addresses for a restart");
        }
        self.filter = Some(filter);
        Ok(())
    }

    fn save(&self, plan: &Plan) -> io::Result<()> {
        match &self.plan_file {
            Some(path) => osutil::fs::write_private(path, &serde_json::to_vec(plan)?),
            None => Ok(()),
        }
    }
}

impl Report {
    /// Whether the machine is on the link of an address.
    #[must_use]
    pub fn reaches(&self, address: IpAddr) -> bool {
        self.links.iter().any(|it| it.admits(address))
    }
}

/// Removes the addresses and the filter that a process has left.
///
/// # Errors
/// If the kernel refuses.
pub fn clear(owner: Owner) -> Result<(), Error> {
    let survey = Survey::take(Some(owner)).map_err(Error::Addresses)?;
    for (address, index) in survey.floating {
        host::unassign(index, address).map_err(Error::Addresses)?;
    }
    Ok(Filter::default().apply(owner)?)
}
