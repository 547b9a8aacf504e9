//! Rule placement: where in a host's base chain the jump to our chain belongs.
//!
//! It goes behind every explicit rule, so that what the administrator forbids stays forbidden, and ahead of the
//! default deny: the chain's policy, or a catch-all drop or reject, with the logging that leads up to it.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::policy::Owner;

/// The kernel's limit on nested jumps.
const DEPTH_MAX: usize = 16;

/// What a rule does, as far as placement is concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Drops or rejects whatever its address, port or interface.
    Deny,
    /// Accepts or returns unconditionally.
    Pass,
    /// Returns on a condition: a deny that follows it filters out the exceptions, and is no default.
    Return,
    /// Jumps unconditionally.
    Jump(String),
    /// Only logs or counts.
    Log,
    /// Anything else.
    Explicit,
}

/// The rules of a table, by chain.
#[derive(Debug, Default)]
pub(super) struct Chains(pub(super) BTreeMap<String, Vec<Action>>);

/// How to bring one base chain up to date.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The positions of our jumps, which are deleted first.
    pub(super) delete: Vec<usize>,
    /// How many of the other rules precede the new jump.
    pub(super) insert: usize,
}

impl Action {
    /// The owner of the chain that it jumps to, if that is one of Pintle's.
    fn owner(&self) -> Option<Owner> {
        match self {
            Self::Jump(target) => Owner::of_chain(target),
            _ => None,
        }
    }
}

impl Chains {
    pub(super) fn rules(&self, chain: &str) -> &[Action] {
        self.0.get(chain).map_or(&[], Vec::as_slice)
    }

    /// The positions of jumps to an owner's chains.
    pub(super) fn jumps(&self, owner: Owner, chain: &str) -> Vec<usize> {
        let rules = self.rules(chain).iter().enumerate();
        let ours = rules.filter(|(_, action)| action.owner() == Some(owner));
        ours.map(|(position, _)| position).collect()
    }

    /// Whether a base chain denies by default; `drops` is its policy.
    pub(super) fn denies(&self, chain: &str, drops: bool) -> bool {
        self.position(Owner::Node, chain, drops).is_some()
    }

    /// The change that a base chain needs, if any. `current` says that our own chain has the right rules.
    ///
    /// A jump stays when the chain stops denying: a reload passes through such a state.
    pub(super) fn plan(
        &self,
        owner: Owner,
        chain: &str,
        drops: bool,
        current: bool,
    ) -> Option<Change> {
        let delete = self.jumps(owner, chain);
        let insert = self
            .position(owner, chain, drops)
            .or(delete.first().copied())?;
        // The owners' jumps may stand in either order, or each would keep displacing the other.
        let following = self.rules(chain).iter().skip(insert);
        let mut owners = following.map_while(Action::owner);
        let is_placed = delete.len() == 1 && owners.any(|it| it == owner);
        (!current || !is_placed).then_some(Change { delete, insert })
    }

    fn position(&self, owner: Owner, chain: &str, drops: bool) -> Option<usize> {
        let rules = self
            .rules(chain)
            .iter()
            .filter(|action| action.owner() != Some(owner));
        let rules: Vec<&Action> = rules.collect();
        let is_final = |action: &&Action| **action == Action::Pass || self.is_deny(action, 0);
        let end = match rules.iter().position(is_final) {
            Some(end) if *rules[end] == Action::Pass => return None,
            Some(end) => end,
            None => drops.then_some(rules.len())?,
        };
        let explicit = |action: &&Action| action.owner().is_none() && !self.only_logs(action, 0);
        Some(
            rules[..end]
                .iter()
                .rposition(explicit)
                .map_or(0, |last| last + 1),
        )
    }

    fn is_deny(&self, action: &Action, depth: usize) -> bool {
        match action {
            Action::Deny => true,
            Action::Jump(target) if depth < DEPTH_MAX => {
                let rules = self.rules(target).iter();
                let mut reached =
                    rules.take_while(|action| !matches!(action, Action::Pass | Action::Return));
                reached.any(|action| self.is_deny(action, depth + 1))
            }
            _ => false,
        }
    }

    fn only_logs(&self, action: &Action, depth: usize) -> bool {
        match action {
            Action::Log => true,
            // Docker's chain for the administrator's rules stays ahead of ours even while it is empty.
            Action::Jump(target) if depth < DEPTH_MAX && target != "DOCKER-USER" => {
                let mut rules = self.rules(target).iter();
                rules.all(|action| self.only_logs(action, depth + 1))
            }
            _ => false,
        }
    }
}
