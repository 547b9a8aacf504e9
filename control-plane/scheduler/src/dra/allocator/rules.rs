//! The rules for adding a device to the picks: exclusive use, selectors, capacity, taints, counters and constraints.
//! A further pick never makes a rejected device admissible, which the search relies on for pruning.

use std::collections::hash_map::Entry;

use api::toleration::{Taint, Toleration};
use api::unstructured::{items, text};

use super::{Allocator, Candidate, Failure, Goal, Pick, Search, address};
use crate::dra::slice::Device;
use crate::view::resources::Amounts;

impl<'a> Search<'a, '_> {
    pub(super) fn admit(
        &mut self,
        goal: &'a Goal<'a>,
        candidate: Candidate<'a>,
    ) -> Result<Option<Pick<'a>>, Failure> {
        self.shared.budget.spend(1 + self.picks.len() / 8)?;
        let (device, usage) = (candidate.device, &self.devices.usage);
        // Claims are solved in order, so a pick of this claim would be the last.
        let earlier = self.picks.iter().rfind(|it| it.is_of(device));
        let exclusive = earlier.filter(|_| !device.is_shared());
        let is_taken = match goal.request.is_admin {
            true => exclusive.is_some_and(|it| it.is_for(goal.claim)),
            false => exclusive.is_some() || usage.is_taken(device),
        };
        if is_taken {
            return Ok(None);
        }
        let is_counted = device.is_shared() && (earlier.is_some() || usage.is_used(device));
        let consumes_counters = !is_counted && !device.counters.is_empty();
        let Some(capacity) = self.offer(goal, candidate)? else {
            return Ok(None);
        };
        let is_admitted = self.is_tolerated(goal, candidate)?
            && (!consumes_counters || self.has_counters(candidate)?)
            && self.meets_constraints(goal, device)?
            && (!device.is_shared() || self.has_capacity(device, &capacity)?);
        Ok(is_admitted.then_some(Pick {
            goal,
            candidate,
            capacity,
            consumes_counters,
        }))
    }

    /// The capacity that the request would take, if the device matches and has that much when unused.
    pub(super) fn offer(
        &mut self,
        goal: &Goal<'_>,
        candidate: Candidate<'_>,
    ) -> Result<Option<Amounts>, Failure> {
        let Allocator {
            budget, selectors, ..
        } = &mut *self.shared;
        let (device, request) = (candidate.device, goal.request);
        budget.spend(1)?;
        let of_class = items(&goal.class["selectors"]);
        let matches = selectors.all(of_class, ("class", &request.class), candidate, budget)?
            && selectors.all(
                &request.selectors,
                ("claim", &goal.claim.key),
                candidate,
                budget,
            )?
            && candidate
                .slice
                .nodes_of(device)
                .is_some_and(|it| it.contains(self.node));
        if !matches || (!device.is_shared() && request.capacity.is_empty()) {
            return Ok(matches.then(Amounts::new));
        }
        let total = &device.properties.capacity;
        budget.spend(8 * total.len())?;
        Ok(device
            .consumption(&request.capacity)
            .filter(|needed| fits(needed, &[], total)))
    }

    fn has_capacity(&mut self, device: &Device, needed: &Amounts) -> Result<bool, Failure> {
        let mut used = self.devices.usage.shares(device);
        let picks = self.picks.iter().filter(|it| it.is_of(device));
        used.extend(picks.map(|it| &it.capacity));
        self.shared.budget.spend((needed.len() + 1) * used.len())?;
        Ok(fits(needed, &used, &device.properties.capacity))
    }

    fn is_tolerated(&mut self, goal: &Goal<'_>, candidate: Candidate<'_>) -> Result<bool, Failure> {
        let (device, rules) = (candidate.device, &self.devices.taint_rules);
        let tolerations = &goal.request.tolerations;
        self.shared
            .budget
            .spend((device.taints.len() + rules.len()) * (tolerations.len() + 1))?;
        let (driver, pool) = &candidate.slice.pool;
        let identity = [("driver", driver), ("pool", pool), ("device", &device.name)];
        let rules = rules.values().map(|rule| &rule["spec"]).filter(|rule| {
            let selector = &rule["deviceSelector"];
            selector.is_object()
                && identity
                    .iter()
                    .all(|&(field, name)| selector[field].is_null() || selector[field] == *name)
        });
        let mut taints = rules.map(|rule| &rule["taint"]).chain(&device.taints);
        Ok(taints.all(|taint| {
            let [key, value, effect] = ["key", "value", "effect"].map(|field| text(&taint[field]));
            !matches!(effect, "NoSchedule" | "NoExecute")
                || tolerations
                    .iter()
                    .any(|it| Toleration::from_json(it).tolerates(&Taint { key, value, effect }))
        }))
    }

    fn has_counters(&mut self, candidate: Candidate<'_>) -> Result<bool, Failure> {
        let Allocator {
            budget, counters, ..
        } = &mut *self.shared;
        let (pool, needed) = (candidate.pool, &candidate.device.counters);
        let left = match counters.entry(address(pool)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                budget.spend(pool.summary().counters.len())?;
                let mut left = pool.summary().counters.clone();
                for device in pool.devices() {
                    budget.spend(1 + device.counters.len())?;
                    if self.devices.usage.is_used(device) {
                        for (name, amount) in &device.counters {
                            left.entry(name.clone()).or_default().sub(amount);
                        }
                    }
                }
                entry.insert(left)
            }
        };
        let picks = self
            .picks
            .iter()
            .filter(|it| it.consumes_counters && std::ptr::eq(it.candidate.pool, pool));
        let used: Vec<_> = picks.map(|it| &it.candidate.device.counters).collect();
        budget.spend(needed.len() * (used.len() + 1))?;
        Ok(fits(needed, &used, left))
    }

    fn meets_constraints(&mut self, goal: &Goal<'_>, device: &Device) -> Result<bool, Failure> {
        for constraint in &goal.claim.constraints {
            self.shared
                .budget
                .spend((self.picks.len() + 1) * (1 + items(&constraint["requests"]).len() / 4))?;
            if !goal.request.is_subject_to(constraint) {
                continue;
            }
            let equal = constraint["matchAttribute"].as_str();
            let Some(name) = equal.or(constraint["distinctAttribute"].as_str()) else {
                return Err(goal.error("unsupported constraint type"));
            };
            let value = device.attribute(name);
            let mut peers = self
                .picks
                .iter()
                .filter(|it| it.is_for(goal.claim) && it.goal.request.is_subject_to(constraint));
            if value.is_some()
                && peers.all(|it| (it.candidate.device.attribute(name) == value) == equal.is_some())
            {
                continue;
            }
            return match goal.request.count {
                Some(_) => Ok(false),
                None => Err(goal.error(&format!(
                    "cannot add device {} because a claim constraint would not be satisfied",
                    device.id
                ))),
            };
        }
        Ok(true)
    }
}

/// Whether each needed amount is within the total, on top of what is used.
fn fits(needed: &Amounts, used: &[&Amounts], total: &Amounts) -> bool {
    needed.iter().all(|(name, amount)| {
        let mut sum = amount.clone();
        for other in used.iter().filter_map(|it| it.get(name)) {
            sum.add(other);
        }
        total.get(name).is_some_and(|total| sum <= *total)
    })
}
