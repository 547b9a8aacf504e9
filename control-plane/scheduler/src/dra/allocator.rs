//! The allocator: finds devices on one node for all pending claims of a pod.
//!
//! It is a depth-first search over a flat list of requests and a flat list of candidates. Its only state is the stack of
//! picks, from which every rule in [`rules`] is derived, so backtracking is a `pop`. The first solution in the order of
//! requests, alternatives and candidates wins, as in Kubernetes. Every step is charged to the cycle's budget.
//!
//! Source of the rules: Kubernetes, `k8s.io/dynamic-resource-allocation/structured`.

mod result;
mod rules;
mod selectors;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;

use super::Devices;
use super::budget::{Budget, Exhausted};
use super::claim::{Claim, Request};
use super::pools::{Defect, Pool};
use super::slice::{Device, Slice};
use crate::view::Node;
use crate::view::resources::Amounts;

/// The API's limit on the devices of a claim.
pub(super) const MAX_CLAIM_DEVICES: usize = 32;
/// The limit on new devices of a pod, which bounds the recursion.
const MAX_POD_DEVICES: usize = 256;

/// Why a pod's claims rule out a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    #[error("cannot allocate all claims")]
    NoDevices,
    #[error("resourceclaim not available on the node")]
    Elsewhere,
    #[error("invalid resource pools were encountered")]
    InvalidPool,
    #[error("resource pools with unsupported alpha fields were encountered")]
    UnsupportedPool,
    #[error("timed out trying to allocate devices (the search or its selectors are too costly)")]
    TooCostly,
    #[error("cannot allocate more than {} devices for one pod", MAX_POD_DEVICES)]
    TooMany,
    /// A mistake that the user should see, so no other node is chosen either.
    #[error("{0}")]
    Fatal(String),
}

impl Defect {
    /// A pool that is being updated is no cause to report.
    fn failure(&self) -> Option<Failure> {
        match self {
            Self::Incomplete => None,
            Self::Invalid => Some(Failure::InvalidPool),
            Self::Unsupported => Some(Failure::UnsupportedPool),
        }
    }
}

impl From<Exhausted> for Failure {
    fn from(_: Exhausted) -> Self {
        Self::TooCostly
    }
}

/// What the searches of one cycle share. Cached objects are identified by address, which is stable for that long.
#[derive(Debug, Default)]
pub(super) struct Allocator {
    pub(super) budget: Budget,
    selectors: selectors::Selectors,
    /// What existing allocations leave of each pool's counters.
    counters: HashMap<usize, Amounts>,
}

#[derive(Clone, Copy)]
struct Candidate<'a> {
    pool: &'a Pool,
    slice: &'a Slice,
    device: &'a Device,
}

/// One way to satisfy a request.
struct Goal<'a> {
    claim: &'a Claim,
    request: &'a Request,
    /// The spec of its DeviceClass.
    class: &'a Value,
    /// The devices that the mode `All` stands for.
    all: Vec<Candidate<'a>>,
}

struct Pick<'a> {
    goal: &'a Goal<'a>,
    candidate: Candidate<'a>,
    capacity: Amounts,
    /// Only the first user of a shared device consumes its counters.
    consumes_counters: bool,
}

struct Search<'a, 'm> {
    shared: &'m mut Allocator,
    devices: &'a Devices,
    node: &'a Node,
    candidates: Vec<Candidate<'a>>,
    /// A slice of each unusable pool.
    defects: Vec<Defect>,
    picks: Vec<Pick<'a>>,
}

impl Allocator {
    pub(super) fn new(budget: Budget) -> Self {
        Self {
            budget,
            ..Self::default()
        }
    }

    /// Returns `status.allocation` for each claim.
    pub(super) fn allocate(
        &mut self,
        devices: &Devices,
        node: &Node,
        claims: &[Arc<Claim>],
    ) -> Result<Vec<Value>, Failure> {
        if claims.is_empty() {
            return Ok(Vec::new());
        }
        let (slices, work) = devices.pools.on(node);
        self.budget.spend(work)?;
        let (mut goals, mut candidates, mut defects) = (Vec::new(), Vec::new(), Vec::new());
        for (pool, slice) in slices {
            match pool.summary().defect {
                Some(defect) => defects.push(defect),
                None => candidates.extend(slice.devices.iter().map(|device| Candidate {
                    pool,
                    slice,
                    device,
                })),
            }
        }
        let mut search = Search {
            shared: self,
            devices,
            node,
            candidates,
            defects,
            picks: Vec::new(),
        };
        for claim in claims {
            goals.extend(search.goals(claim)?);
        }
        if !search.solve(&goals)? {
            let cause = search.defects.iter().find_map(Defect::failure);
            return Err(cause.unwrap_or(Failure::NoDevices));
        }
        let mut allocations = Vec::new();
        for claim in claims {
            let picks: Vec<_> = search.picks.iter().filter(|it| it.is_for(claim)).collect();
            let allocation = result::allocation(claim, &picks, node);
            search.shared.budget.spend(result::weight(&allocation))?;
            allocations.push(allocation);
        }
        Ok(allocations)
    }
}

impl<'a> Search<'a, '_> {
    /// The alternatives of each request of a claim.
    fn goals(&mut self, claim: &'a Claim) -> Result<Vec<Vec<Goal<'a>>>, Failure> {
        let (mut all, mut least) = (Vec::new(), 0_usize);
        for alternatives in &claim.requests {
            let goals = alternatives.iter().map(|request| self.goal(claim, request));
            let goals = goals.collect::<Result<Vec<_>, _>>()?;
            least = least.saturating_add(goals.iter().map(Goal::count).min().unwrap_or(0));
            all.push(goals);
        }
        if least > MAX_CLAIM_DEVICES {
            return Err(Failure::Fatal(format!(
                "claim {}: number of requested devices {least} exceeds the claim limit of {MAX_CLAIM_DEVICES}",
                claim.key
            )));
        }
        Ok(all)
    }

    fn goal(&mut self, claim: &'a Claim, request: &'a Request) -> Result<Goal<'a>, Failure> {
        self.shared.budget.spend(2)?;
        let class = self
            .devices
            .classes
            .get(&request.class)
            .ok_or(Failure::NoDevices)?;
        let mut goal = Goal {
            claim,
            request,
            class: &class["spec"],
            all: Vec::new(),
        };
        if request.count.is_some() {
            return Ok(goal);
        }
        // What "all" means on this node is unknown, but another node may do.
        if let Some(defect) = self.defects.first() {
            return Err(defect.failure().unwrap_or(Failure::NoDevices));
        }
        for candidate in self.candidates.clone() {
            if self.offer(&goal, candidate)?.is_some() {
                goal.all.push(candidate);
            }
        }
        Ok(goal)
    }

    /// Satisfies all these requests, or leaves the picks as they were.
    fn solve(&mut self, requests: &'a [Vec<Goal<'a>>]) -> Result<bool, Failure> {
        let Some((alternatives, rest)) = requests.split_first() else {
            return Ok(true);
        };
        let depth = self.picks.len();
        for goal in alternatives {
            self.shared.budget.spend(1 + depth / 8)?;
            let held = self.picks.iter().filter(|it| it.is_for(goal.claim)).count();
            if goal.count() == 0 || goal.count() > MAX_CLAIM_DEVICES - held {
                continue;
            }
            if depth + goal.count() > MAX_POD_DEVICES {
                return Err(Failure::TooMany);
            }
            let is_solved = match goal.request.count {
                Some(count) => self.choose(goal, count, 0, rest)?,
                None => self.take_all(goal)? && self.solve(rest)?,
            };
            if is_solved {
                return Ok(true);
            }
            self.picks.truncate(depth);
        }
        Ok(false)
    }

    /// Picks `missing` candidates at or after `from`, such that the other requests can be satisfied too.
    fn choose(
        &mut self,
        goal: &'a Goal<'a>,
        missing: usize,
        from: usize,
        rest: &'a [Vec<Goal<'a>>],
    ) -> Result<bool, Failure> {
        if missing == 0 {
            return self.solve(rest);
        }
        for at in from..self.candidates.len() {
            let Some(pick) = self.admit(goal, self.candidates[at])? else {
                continue;
            };
            self.picks.push(pick);
            if self.choose(goal, missing - 1, at + 1, rest)? {
                return Ok(true);
            }
            self.picks.pop();
            if missing > 1 && self.has_too_few(goal, missing, at + 1) {
                break;
            }
        }
        Ok(false)
    }

    /// Keeps a request for one device too many from trying all subsets. Errors are left for the search to reach.
    fn has_too_few(&mut self, goal: &'a Goal<'a>, mut missing: usize, from: usize) -> bool {
        for at in from..self.candidates.len() {
            match self.admit(goal, self.candidates[at]) {
                Ok(None) => {}
                Ok(Some(_)) if missing > 1 => missing -= 1,
                _ => return false,
            }
        }
        true
    }

    fn take_all(&mut self, goal: &'a Goal<'a>) -> Result<bool, Failure> {
        for candidate in &goal.all {
            match self.admit(goal, *candidate)? {
                Some(pick) => self.picks.push(pick),
                None => return Ok(false),
            }
        }
        Ok(true)
    }
}

impl Goal<'_> {
    fn count(&self) -> usize {
        self.request.count.unwrap_or(self.all.len())
    }

    fn error(&self, cause: &str) -> Failure {
        Failure::Fatal(format!(
            "claim {}, request {}: {cause}",
            self.claim.key,
            self.request.short_name()
        ))
    }
}

impl Pick<'_> {
    fn is_for(&self, claim: &Claim) -> bool {
        std::ptr::eq(self.goal.claim, claim)
    }

    fn is_of(&self, device: &Device) -> bool {
        std::ptr::eq(self.candidate.device, device)
    }
}

fn address<T>(object: &T) -> usize {
    std::ptr::from_ref(object).addr()
}
