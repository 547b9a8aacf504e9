//! CEL selectors within one cycle: each is compiled once, and evaluated at most once for a device, on first use.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fmt::Display;

use api::unstructured::text;
use cel::DeviceSelector;
use serde_json::Value;

use super::{Candidate, Failure, address};
use crate::dra::budget::Budget;

/// The work of compiling a byte of an expression.
const BYTE_WORK: usize = 8;
/// The work of converting an attribute or a capacity to a CEL value.
const PROPERTY_WORK: usize = 3;
/// Kubernetes appends this to the error about a missing key.
const HINT: &str = ". consider using CEL optional chaining (.? followed by orValue()) or guarding the check with has() for optional fields";

/// By the address of the selector.
#[derive(Debug, Default)]
pub(super) struct Selectors(HashMap<usize, Compiled>);

#[derive(Debug)]
struct Compiled {
    selector: DeviceSelector,
    /// Most classes select by driver alone, so one evaluation decides a whole pool.
    reads_only_driver: bool,
    /// By the address of the device or pool.
    results: HashMap<usize, bool>,
}

impl Selectors {
    /// Whether all selectors of a class or claim match.
    pub(super) fn all(
        &mut self,
        selectors: &[Value],
        (kind, name): (&str, &impl Display),
        candidate: Candidate<'_>,
        budget: &mut Budget,
    ) -> Result<bool, Failure> {
        for (at, selector) in selectors.iter().enumerate() {
            budget.spend(1)?;
            let fatal =
                |cause: String| Failure::Fatal(format!("{kind} {name}: selector #{at}{cause}"));
            let compiled = match self.0.entry(address(selector)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let source = text(&selector["cel"]["expression"]);
                    budget.spend(source.len() * BYTE_WORK)?;
                    let selector = DeviceSelector::compile(source);
                    entry.insert(Compiled {
                        selector: selector
                            .map_err(|error| fatal(format!(": CEL compile error: {error}")))?,
                        reads_only_driver: !source.replace("device.driver", " ").contains("device"),
                        results: HashMap::new(),
                    })
                }
            };
            if !compiled.matches(candidate, budget, fatal)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Compiled {
    fn matches(
        &mut self,
        candidate: Candidate<'_>,
        budget: &mut Budget,
        fatal: impl Fn(String) -> Failure,
    ) -> Result<bool, Failure> {
        let Candidate { pool, device, .. } = candidate;
        let key = if self.reads_only_driver {
            address(pool)
        } else {
            address(device)
        };
        if let Some(known) = self.results.get(&key) {
            return Ok(*known);
        }
        let properties = &device.properties;
        budget
            .spend((4 + properties.attributes.len() + properties.capacity.len()) * PROPERTY_WORK)?;
        let (result, effort) = self.selector.matches(properties, budget.left() as u64);
        budget.spend(usize::try_from(effort).unwrap_or(usize::MAX))?;
        let matches = result.map_err(|error| {
            let hint = if error.is_no_such_key() { HINT } else { "" };
            fatal(format!(
                " on device {}: CEL runtime error: {error}{hint}",
                device.id
            ))
        })?;
        self.results.insert(key, matches);
        Ok(matches)
    }
}
