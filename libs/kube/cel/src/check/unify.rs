//! Type inference: unification with `dyn` as a wildcard, and variables that widen to the more general of two types.
//!
//! A short expression can have an exponentially large type. Each operation and the whole check therefore have a
//! budget, after which every operation returns at once.

use crate::library::Overload;
use crate::types::Type;

const STEPS_PER_OPERATION: usize = 2_000;
const MAX_COPIES: usize = 1_000_000;

#[derive(Default)]
pub(super) struct Unifier {
    bindings: Vec<Option<Type>>,
    /// The bindings that the current operation replaced, to undo it.
    trail: Vec<(usize, Option<Type>)>,
    steps: usize,
    copies: usize,
    exhausted: bool,
}

/// What remains to be done to unify two types.
enum Goal {
    Agree(Type, Type),
    /// Rebinds a variable, once its binding has agreed with another type.
    Widen(usize, Type),
}

impl Unifier {
    pub(super) fn is_exhausted(&self) -> bool {
        self.exhausted
    }

    pub(super) fn fresh(&mut self) -> Type {
        self.bindings.push(None);
        Type::Variable(self.bindings.len() - 1)
    }

    /// Unifies two types, or changes nothing.
    pub(super) fn assign(&mut self, left: &Type, right: &Type) -> bool {
        self.attempt(|unifier| unifier.unify(left, right))
    }

    /// The result type of an overload, if it accepts these operands.
    pub(super) fn apply<'t>(
        &mut self,
        overload: &Overload,
        operands: impl ExactSizeIterator<Item = &'t Type>,
    ) -> Option<Type> {
        let base = self.bindings.len();
        self.bindings.resize(base + overload.type_parameters, None);
        let instance = |ty: &Type| shifted(ty, base).unwrap_or_else(|| ty.clone());
        let accepted = operands.len() == overload.parameters.len()
            && self.attempt(|unifier| {
                operands
                    .zip(&overload.parameters)
                    .all(|(operand, parameter)| unifier.unify(operand, &instance(parameter)))
            });
        accepted.then(|| self.resolved(&instance(&overload.result)))
    }

    /// The element type of a literal that gains an element.
    pub(super) fn join(&mut self, so_far: Option<Type>, next: Type) -> Type {
        match so_far {
            None => next,
            Some(so_far) if self.assign(&so_far, &next) => more_general(&so_far, &next).clone(),
            Some(_) => Type::Dyn,
        }
    }

    /// The type with its bound variables replaced.
    pub(super) fn resolved(&mut self, ty: &Type) -> Type {
        self.steps = 0;
        self.substitute(ty, false).unwrap_or_else(|| ty.clone())
    }

    /// The same, with `dyn` for the unbound ones.
    pub(super) fn finished(&mut self, ty: &Type) -> Type {
        self.steps = 0;
        self.substitute(ty, true).unwrap_or_else(|| ty.clone())
    }

    /// The type, unless it is too large.
    pub(super) fn bounded(&mut self, ty: Type) -> Type {
        self.steps = 0;
        self.occurs(usize::MAX, &ty);
        if self.exhausted { Type::Error } else { ty }
    }

    fn attempt(&mut self, operation: impl FnOnce(&mut Self) -> bool) -> bool {
        self.steps = 0;
        self.trail.clear();
        let succeeded = operation(self);
        if !succeeded {
            while let Some((variable, earlier)) = self.trail.pop() {
                self.bindings[variable] = earlier;
            }
        }
        succeeded
    }

    /// Solves `left ≈ right` by reducing it to smaller goals, depth first.
    fn unify(&mut self, left: &Type, right: &Type) -> bool {
        let mut goals = vec![Goal::Agree(left.clone(), right.clone())];
        while let Some(goal) = goals.pop() {
            match goal {
                _ if !self.step() => break,
                Goal::Widen(variable, ty) => {
                    // A variable keeps its binding if the wider one would be cyclic.
                    self.bind(variable, &ty);
                }
                Goal::Agree(left, right) => match self.reduce(&left, &right) {
                    Some(smaller) => goals.extend(smaller.into_iter().rev()),
                    None => return false,
                },
            }
        }
        true
    }

    /// The goals on which the agreement of two types depends; `None` if they cannot agree.
    fn reduce(&mut self, left: &Type, right: &Type) -> Option<Vec<Goal>> {
        if !matches!(left, Type::Variable(_)) && !matches!(right, Type::Variable(_)) {
            return reduce_constructors(left, right);
        }
        // Of two variables, the right one adapts if it can.
        for (side, other) in [(right, left), (left, right)] {
            let Type::Variable(variable) = *side else {
                continue;
            };
            let current = self.bindings[variable].clone();
            if side == other || current.as_ref().is_some_and(|current| other.same(current)) {
                return Some(Vec::new());
            }
            if let Some(current) = current {
                let wider = more_general(other, &current).clone();
                return Some(vec![
                    Goal::Agree(other.clone(), current),
                    Goal::Widen(variable, wider),
                ]);
            }
            if self.bind(variable, other) {
                return Some(Vec::new());
            }
        }
        None
    }

    fn bind(&mut self, variable: usize, ty: &Type) -> bool {
        let acyclic = !self.occurs(variable, ty);
        if acyclic {
            let earlier = self.bindings[variable].replace(ty.clone());
            self.trail.push((variable, earlier));
        }
        acyclic
    }

    fn occurs(&mut self, variable: usize, ty: &Type) -> bool {
        match ty {
            _ if !self.step() => true,
            Type::Variable(other) => {
                *other == variable
                    || self.bindings[*other]
                        .clone()
                        .is_some_and(|bound| self.occurs(variable, &bound))
            }
            _ => ty
                .parameters()
                .any(|parameter| self.occurs(variable, parameter)),
        }
    }

    /// `None` if nothing changes.
    fn substitute(&mut self, ty: &Type, unbound_to_dyn: bool) -> Option<Type> {
        let substituted = match ty {
            _ if !self.step() => return Some(Type::Error),
            Type::Variable(variable) => match self.bindings[*variable].clone() {
                Some(bound) => Some(self.substitute(&bound, unbound_to_dyn).unwrap_or(bound)),
                None => unbound_to_dyn.then_some(Type::Dyn),
            },
            _ => ty.replace_parameters(|parameter| self.substitute(parameter, unbound_to_dyn)),
        };
        self.copies += usize::from(substituted.is_some());
        substituted
    }

    fn step(&mut self) -> bool {
        self.steps += 1;
        self.exhausted |= self.steps > STEPS_PER_OPERATION || self.copies > MAX_COPIES;
        !self.exhausted
    }
}

/// [`Unifier::reduce`] for two types of which neither is a variable.
fn reduce_constructors(left: &Type, right: &Type) -> Option<Vec<Goal>> {
    let either = |test: fn(&Type) -> bool| test(left) || test(right);
    let both = |test: fn(&Type) -> bool| test(left) && test(right);
    let is_trivial = either(|ty| ty.is_dyn() || matches!(ty, Type::Error))
        || both(|ty| matches!(ty, Type::Meta(_)));
    let has_null = either(|ty| matches!(ty, Type::Null));
    if is_trivial || has_null {
        return (is_trivial || both(is_nullable)).then(Vec::new);
    }
    let pairs = left.parameters().zip(right.parameters());
    let goals = pairs.map(|(left, right)| Goal::Agree(left.clone(), right.clone()));
    left.same_constructor(right).then(|| goals.collect())
}

/// A signature's type with its variables renumbered; `None` if it has none.
fn shifted(ty: &Type, base: usize) -> Option<Type> {
    match ty {
        Type::Variable(index) => Some(Type::Variable(base + index)),
        _ => ty.replace_parameters(|parameter| shifted(parameter, base)),
    }
}

fn is_nullable(ty: &Type) -> bool {
    use Type::{Duration, Library, Null, Object, Optional, Timestamp, Wrapper};
    matches!(
        ty,
        Null | Duration | Timestamp | Object(_) | Optional(_) | Wrapper(_) | Library(_)
    )
}

fn more_general<'t>(first: &'t Type, second: &'t Type) -> &'t Type {
    if covers(first, second) { first } else { second }
}

fn covers(general: &Type, specific: &Type) -> bool {
    match (general, specific) {
        (Type::Dyn | Type::Any | Type::Variable(_), _) | (Type::Meta(_), Type::Meta(_)) => true,
        _ => {
            general.same_constructor(specific)
                && general
                    .parameters()
                    .zip(specific.parameters())
                    .all(|(general, specific)| covers(general, specific))
        }
    }
}
