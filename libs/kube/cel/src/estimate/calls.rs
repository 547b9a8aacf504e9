//! The static cost of calls, and the sizes of their results.

use super::{Bounds, Entries, Estimate, Estimator, is_scalar};
use crate::library::{Cost, PER_BYTE, PER_PATTERN_BYTE, scaled, selector_cost};
use crate::syntax::Kind;
use crate::types::{self, Type};
use crate::value::Value;

const ONE: Bounds = Bounds::exactly(1);
/// The bytes of an IP address.
const ADDRESS: Bounds = Bounds { min: 4, max: 16 };
/// What the longest name of a format, and the longest of their regular expressions, are taken to be.
const FORMAT_NAME: u64 = 64;
const FORMAT_PATTERN: f64 = 128.0;

/// An operand and its size, taken right after it was estimated.
struct Operand<'e> {
    estimate: Estimate<'e>,
    size: Option<Bounds>,
}

impl<'e> Estimator<'e, '_> {
    pub(super) fn call(&mut self, node: &mut Estimate<'e>) {
        let Kind::Call { has_receiver, .. } = node.expr.kind else {
            return;
        };
        // The receiver is estimated last.
        let (receiver, arguments) = node.expr.children.split_at(has_receiver.into());
        let mut operands = Vec::with_capacity(node.expr.children.len());
        for child in arguments.iter().chain(receiver) {
            let mut estimate = self.estimate(child);
            operands.push(Operand {
                size: self.size(&mut estimate),
                estimate,
            });
        }
        operands.rotate_right(receiver.len());
        self.combine(node, &operands);
    }

    fn combine(&mut self, node: &mut Estimate<'e>, operands: &[Operand<'e>]) {
        let Kind::Call {
            name, overloads, ..
        } = &node.expr.kind
        else {
            return;
        };
        let all = operands.iter().fold(Bounds::exactly(0), |sum, operand| {
            sum + operand.estimate.cost
        });
        match (name.as_str(), operands) {
            ("_&&_" | "_||_", [first, _]) => {
                node.cost = Bounds {
                    min: first.estimate.cost.min,
                    max: all.max,
                }
            }
            ("_?_:_", [condition, then, otherwise]) => {
                node.cost =
                    condition.estimate.cost + then.estimate.cost.union(otherwise.estimate.cost);
                node.size = Some(then.size().union(otherwise.size()));
                node.origin.entries = Entries::union(then.entries(), otherwise.entries());
            }
            ("dyn", [operand]) => {
                (node.cost, node.size, node.origin.entries) =
                    (all + 1, operand.size, operand.entries())
            }
            _ => {
                let models: Vec<Cost> = overloads.iter().map(|overload| overload.cost).collect();
                let (costs, sizes): (Vec<_>, Vec<_>) = models
                    .iter()
                    .map(|model| self.overload(name, *model, operands))
                    .unzip();
                node.cost = all + costs.into_iter().reduce(Bounds::union).unwrap_or(ONE);
                // A scalar counts as 1, unless the first overload bounds its size.
                let is_unit = matches!(sizes.first(), Some(None)) && is_scalar(&node.expr.ty);
                let sizes = sizes.into_iter().flatten().chain(is_unit.then_some(ONE));
                let element = self.element(&models, operands, node);
                node.size = element.or(sizes.reduce(Bounds::union));
                if models.contains(&Cost::ConcatLists) || models.contains(&Cost::ConcatText) {
                    node.origin.entries =
                        Entries::union(operands[0].entries(), operands[1].entries());
                }
            }
        }
    }

    /// If the call indexes a list or a map, gives it the path of the element and returns the element's size.
    fn element(
        &mut self,
        models: &[Cost],
        operands: &[Operand<'e>],
        node: &mut Estimate<'e>,
    ) -> Option<Bounds> {
        let container = operands.first()?;
        let in_literal = container.entries().map(|entries| entries.values);
        let mut size = None;
        for model in models {
            let step = match model {
                Cost::IndexList => "@items",
                Cost::IndexMap => "@values",
                _ => continue,
            };
            node.origin.path = self.paths.extend(container.estimate.origin.path, step);
            size = in_literal.or_else(|| self.size(node));
        }
        size
    }

    /// The cost of the call itself, and the size of its result if the function bounds it.
    fn overload(
        &self,
        name: &str,
        model: Cost,
        operands: &[Operand<'e>],
    ) -> (Bounds, Option<Bounds>) {
        let size = |index: usize| operands[index].size();
        let scan = |index: usize| size(index).scaled(PER_BYTE);
        let search = || (size(0) + 1).scaled(PER_BYTE) * size(1).scaled(PER_PATTERN_BYTE);
        let constant = |index: usize| {
            operands[index]
                .constant()
                .map(|value| value.max(0).unsigned_abs())
        };
        let new_list =
            |size: Bounds, factor: f64| (size.scaled(factor) + Cost::NEW_LIST, Some(size));
        let cost = match model {
            Cost::Unit | Cost::Passthrough | Cost::IndexList | Cost::IndexMap => ONE,
            Cost::Equal => {
                library_equality(operands).unwrap_or_else(|| comparison(size(0), size(1)))
            }
            Cost::Comparison => comparison(size(0), size(1)),
            Cost::InList => size(1).scaled(1.0),
            Cost::Affix => scan(1),
            Cost::Contains => scan(0) * scan(1),
            Cost::Matches => search(),
            Cost::Scan => scan(0),
            Cost::ScanTwice => size(0).scaled(2.0 * PER_BYTE),
            Cost::Traversal => match operands[0].estimate.expr.ty.parameters().next() {
                Some(Type::String | Type::Bytes) => {
                    size(0) * (self.element_size(&operands[0]).scaled(PER_BYTE) + 1)
                }
                None if name != "includes" => scan(0),
                _ => size(0),
            },
            Cost::Sets(passes) => (size(0) * size(1)).scaled(passes.into()) + 1,
            Cost::Subnet { of_cidr, parses } => {
                let extra = [(of_cidr, ADDRESS.scaled(PER_BYTE) + 1), (parses, scan(1))];
                extra
                    .into_iter()
                    .filter(|(applies, _)| *applies)
                    .fold((ADDRESS + ADDRESS).scaled(PER_BYTE), |sum, (_, cost)| {
                        sum + cost
                    })
            }
            Cost::Validate => scan(1).scaled(FORMAT_PATTERN * PER_PATTERN_BYTE),
            Cost::Selector => size(1).map(selector_cost),
            Cost::Authorization => Bounds::exactly(Cost::CHECK),
            Cost::ConcatText => {
                return (
                    (size(0) + size(1)).scaled(PER_BYTE),
                    Some(size(0) + size(1)),
                );
            }
            Cost::ConcatLists => return (ONE, Some(size(0) + size(1))),
            Cost::Find => return (search(), Some(Bounds::up_to(size(0).max))),
            Cost::Transform => return (scan(0), Some(size(0))),
            // cel-go lets these sizes wrap around.
            Cost::Encode => {
                return (
                    scan(0),
                    Some(Bounds {
                        max: size(0).max.wrapping_mul(4),
                        ..size(0)
                    }),
                );
            }
            Cost::Decode => {
                return (
                    scan(0),
                    Some(Bounds {
                        min: size(0).min / 4,
                        ..size(0)
                    }),
                );
            }
            Cost::Quote => {
                return (
                    scan(0),
                    Some(
                        Bounds {
                            min: size(0).min,
                            max: size(0).max.wrapping_mul(2),
                        }
                        .map(|bound| bound.wrapping_add(2)),
                    ),
                );
            }
            Cost::Replace => {
                return (
                    size(0).scaled(2.0 * PER_BYTE),
                    Some(replaced_size(size(0), size(1), size(2))),
                );
            }
            Cost::Split => {
                let parts = operands
                    .get(2)
                    .and_then(Operand::constant)
                    .map_or(size(0).max, |limit| limit as u64);
                return (size(0).scaled(2.0 * PER_BYTE), Some(Bounds::up_to(parts)));
            }
            Cost::Join => {
                let joined = self.joined_size(operands);
                return (joined.scaled(PER_BYTE), Some(joined));
            }
            Cost::Slice => {
                return new_list(
                    Bounds::exactly(
                        constant(2)
                            .unwrap_or(size(0).max)
                            .wrapping_sub(constant(1).unwrap_or(0)),
                    ),
                    1.0,
                );
            }
            Cost::Range => return new_list(Bounds::exactly(constant(0).unwrap_or(u64::MAX)), 1.0),
            Cost::Reverse => return new_list(size(0), 1.0),
            Cost::Flatten if operands.len() == 1 => return new_list(size(0), 1.0),
            Cost::Flatten => return new_list(size(0), constant(1).unwrap_or(u64::MAX) as f64),
            Cost::Distinct | Cost::Sort { .. } => {
                let keys = size(operands.len() - 1);
                return new_list(
                    keys * keys,
                    if model == (Cost::Sort { text_keys: true }) {
                        2.0 + PER_BYTE
                    } else {
                        2.0
                    },
                );
            }
        };
        (cost, None)
    }

    fn element_size(&self, list: &Operand<'e>) -> Bounds {
        match self.paths.steps(list.estimate.origin.path) {
            [] => None,
            path => self.look_up(&[path, &["@items"]].concat()),
        }
        .unwrap_or(Bounds::UNKNOWN)
    }

    fn joined_size(&self, operands: &[Operand<'e>]) -> Bounds {
        let (list, nothing) = (&operands[0], Bounds::exactly(0));
        let elements = if list.estimate.expr.ty.is_dyn() {
            nothing
        } else {
            list.size() * self.element_size(list)
        };
        elements
            + operands.get(1).map_or(nothing, Operand::size)
                * list.size().map(|length| length.saturating_sub(1))
    }
}

impl Operand<'_> {
    fn size(&self) -> Bounds {
        self.size.unwrap_or(Bounds::UNKNOWN)
    }

    fn entries(&self) -> Option<Entries> {
        self.estimate.origin.entries
    }

    fn constant(&self) -> Option<i64> {
        self.estimate.expr.literal().map(Value::expect_int)?.ok()
    }
}

fn comparison(left: Bounds, right: Bounds) -> Bounds {
    let max = left.max.min(right.max);
    Bounds {
        min: max.min(1),
        max,
    }
    .scaled(PER_BYTE)
}

fn library_equality(operands: &[Operand<'_>]) -> Option<Bounds> {
    let up_to = |size| Bounds {
        min: 1,
        max: scaled(size, PER_BYTE),
    };
    match (&operands[0].estimate.expr.ty, &operands[1].estimate.expr.ty) {
        (Type::Library(left), Type::Library(right)) if left == right => Some(match *left {
            types::FORMAT => up_to(FORMAT_NAME),
            types::URL => up_to(operands[1].size.unwrap_or(ONE).max),
            _ => ONE,
        }),
        _ => None,
    }
}

/// The largest result replaces the shortest pattern by the longest replacement, and the smallest does the opposite.
fn replaced_size(text: Bounds, old: Bounds, new: Bounds) -> Bounds {
    let bound = |text: u64, old: u64, new: u64, keeps_size: bool| match old {
        0 => text
            .saturating_add(1)
            .saturating_mul(new)
            .saturating_add(text),
        _ if keeps_size => text,
        _ => ((text as f64 / old as f64).ceil() as u64).saturating_mul(new),
    };
    Bounds {
        min: bound(text.min, old.max, new.min, old.max <= new.min),
        max: bound(text.max, old.min, new.max, new.max <= old.min),
    }
}
