//! The evaluator.
//!
//! It keeps two accounts. The cost is Kubernetes' measure, and equals cel-go's at every step. That measure charges a
//! constant for some operations that are not cheap, such as joining two lists, so the work counts the bytes
//! allocated and the values compared. Exceeding either limit cancels the evaluation.

mod path;

use crate::activation::Activation;
use crate::error::{Error, Result, fail};
use crate::library::{Callee, Cost, literals, regexes};
use crate::plan::{Call, Constants, Fold, Literal, Node};
use crate::program::Program;
use crate::value::{Text, Value};

/// Kubernetes' limit on the cost of one evaluation.
pub const PER_CALL_LIMIT: u64 = 1_000_000;

const MAX_WORK: u64 = 128 << 20;
const WORK_PER_ITERATION: u64 = 8;
const MAX_VALUE_WEIGHT: u64 = 16 << 20;
const MAX_VALUE_DEPTH: u32 = 300;
const MAX_OPERANDS: usize = 4;

/// The outcome of an evaluation.
#[derive(Debug)]
pub struct Evaluation<'a> {
    /// The value or the error.
    pub result: Result<Value<'a>>,
    /// The actual cost, without that of `variables`.
    pub cost: u64,
}

impl Program {
    /// Evaluates the expression, and cancels it when its cost exceeds the limit.
    pub fn eval<'a>(&'a self, activation: &Activation<'a>, cost_limit: u64) -> Evaluation<'a> {
        self.eval_within(activation, cost_limit, MAX_WORK).0
    }

    /// As [`Program::eval`], but the limit and the returned cost also cover the work that CEL's cost model leaves out.
    pub(crate) fn eval_with_effort<'a>(
        &'a self,
        activation: &Activation<'a>,
        limit: u64,
    ) -> Evaluation<'a> {
        let work_limit = limit.saturating_mul(WORK_PER_ITERATION).min(MAX_WORK);
        let (mut evaluation, work) =
            self.eval_within(activation, limit.min(PER_CALL_LIMIT), work_limit);
        evaluation.cost = evaluation.cost.max(work.div_ceil(WORK_PER_ITERATION));
        evaluation
    }

    fn eval_within<'a>(
        &'a self,
        activation: &Activation<'a>,
        cost_limit: u64,
        work_limit: u64,
    ) -> (Evaluation<'a>, u64) {
        let slots = std::iter::repeat_with(|| Slot::Ready(Ok(Value::Null)))
            .take(self.plan.slots)
            .collect();
        let mut evaluator = Evaluator {
            activation,
            slots,
            cost: 0,
            cost_limit,
            work: 0,
            work_limit,
        };
        let result = evaluator.eval(&self.plan.root);
        let cost = evaluator.cost;
        (Evaluation { result, cost }, evaluator.work)
    }
}

struct Evaluator<'a, 'r> {
    activation: &'r Activation<'a>,
    slots: Vec<Slot<'a>>,
    cost: u64,
    cost_limit: u64,
    work: u64,
    work_limit: u64,
}

/// The values of a loop's first and second variable.
type Iteration<'a> = (Result<Value<'a>>, Result<Value<'a>>);

/// A variable of a macro.
enum Slot<'a> {
    Ready(Result<Value<'a>>),
    Pending(&'a Node),
}

impl<'a> Evaluator<'a, '_> {
    fn eval(&mut self, node: &'a Node) -> Result<Value<'a>> {
        match node {
            Node::Constant(value) => Ok(constant(value)),
            Node::Path(path) => self.read(path),
            Node::Has(path) => self.has(path),
            Node::Take(slot) => self.take(*slot),
            Node::Logical { deciding, operands } => self.logical(*deciding, operands),
            Node::NotStrictlyFalse(operands) => self.not_strictly_false(&operands[0]),
            Node::OptionalOr { unwrap, operands } => self.optional_or(*unwrap, operands),
            Node::Call(call) => self.call(call),
            Node::InConstants(operands) => self.in_constants(&operands.0, &operands.1),
            Node::Literal(literal) => self.literal(literal),
            Node::Fold(fold) => self.fold(fold),
            Node::Bind { slot, operands } => {
                self.slots[*slot] = Slot::Pending(&operands[0]);
                self.eval(&operands[1])
            }
        }
    }

    /// Evaluates a node whose error the caller may absorb. The outer error is a cancellation.
    fn attempt(&mut self, node: &'a Node) -> Result<Result<Value<'a>>> {
        uncancelled(self.eval(node))
    }

    fn slot(&mut self, slot: usize) -> Result<Value<'a>> {
        match self.slots[slot] {
            Slot::Ready(ref value) => value.clone(),
            Slot::Pending(node) => {
                let value = self.eval(node);
                self.slots[slot] = Slot::Ready(value.clone());
                value
            }
        }
    }

    fn take(&mut self, slot: usize) -> Result<Value<'a>> {
        self.charge(1)?;
        match std::mem::replace(&mut self.slots[slot], Slot::Ready(Ok(Value::Null))) {
            Slot::Ready(value) => value,
            Slot::Pending(node) => self.eval(node),
        }
    }

    /// The deciding value wins over errors on either side.
    fn logical(&mut self, deciding: bool, operands: &'a [Node]) -> Result<Value<'a>> {
        let mut error = None;
        for operand in operands {
            match self.attempt(operand)? {
                Ok(Value::Bool(value)) if value == deciding => return Ok(deciding.into()),
                Ok(Value::Bool(_)) => {}
                other => error = error.or(Some(other.err().unwrap_or(Error::NO_SUCH_OVERLOAD))),
            }
        }
        error.map_or(Ok((!deciding).into()), Err)
    }

    fn not_strictly_false(&mut self, operand: &'a Node) -> Result<Value<'a>> {
        let is_false = matches!(self.attempt(operand)?, Ok(Value::Bool(false)));
        self.charge(1)?;
        Ok((!is_false).into())
    }

    fn optional_or(&mut self, unwrap: bool, operands: &'a [Node]) -> Result<Value<'a>> {
        match self.eval(&operands[0])? {
            Value::Optional(None) => self.eval(&operands[1]),
            Value::Optional(Some(value)) if unwrap => Ok((*value).clone()),
            present @ Value::Optional(_) => Ok(present),
            _ => Err(Error::NO_SUCH_OVERLOAD),
        }
    }

    fn in_constants(&mut self, element: &'a Node, constants: &'a Constants) -> Result<Value<'a>> {
        let element = self.eval(element)?;
        self.spend(constants.others.len() as u64)?;
        Ok(Value::Bool(match element.as_str() {
            Some(text) => constants.strings.contains(text),
            None => constants
                .others
                .iter()
                .any(|other| constant(other).equals(&element) == Ok(true)),
        }))
    }

    fn call(&mut self, call: &'a Call) -> Result<Value<'a>> {
        // A failed operand stays `null`, for which the cost is the same.
        let mut values = [const { Value::Null }; MAX_OPERANDS];
        let mut error = None;
        for (operand, value) in call.operands.iter().zip(&mut values) {
            if let Some(error) = error.take_if(|_| !call.evaluates_all) {
                return Err(error);
            }
            match self.attempt(operand)? {
                Ok(operand) => *value = operand,
                Err(failure) => error = error.or(Some(failure)),
            }
        }
        self.apply(call, &mut values[..call.operands.len()], error)
    }

    /// Charges before the call if the operands determine the cost, so that a call that is too costly never starts.
    fn apply(
        &mut self,
        call: &'a Call,
        operands: &mut [Value<'a>],
        error: Option<Error>,
    ) -> Result<Value<'a>> {
        self.charge(call.cost.of_operands(operands))?;
        self.spend(match (call.cost, &call.callee) {
            (Cost::Matches | Cost::Find, Callee::Overload(..)) => regexes::compile_work(operands),
            (cost, _) => cost.work(operands),
        })?;
        let result = match error {
            Some(error) => Err(error),
            None => call.callee.call(operands, self.activation.authorizer),
        };
        self.charge(call.cost.of_result(result.as_ref().unwrap_or(&Value::Null)))?;
        let value = result?;
        if !matches!(value, Value::Bool(_) | Value::Int(_)) {
            if !matches!(call.callee, Callee::Accumulate) && call.cost != Cost::Passthrough {
                self.spend(value.allocated_bytes())?;
            }
            check_extent(&value)?;
        }
        Ok(value)
    }

    fn literal(&mut self, literal: &'a Literal) -> Result<Value<'a>> {
        let mut builder = literals::Builder::new(&literal.shape);
        let mut added = Ok(());
        for (entry, optional) in &literal.entries {
            added = self
                .attempt(entry)?
                .and_then(|value| builder.add(value, *optional));
            if added.is_err() {
                break;
            }
        }
        self.spend((literal.entries.len() * size_of::<Value<'_>>()) as u64)?;
        self.charge(literal.shape.cost())?;
        let value = added.and_then(|()| builder.finish())?;
        check_extent(&value)?;
        Ok(value)
    }

    fn fold(&mut self, fold: &'a Fold) -> Result<Value<'a>> {
        let range = self.eval(&fold.range)?;
        self.slots[fold.accumulator] = Slot::Pending(&fold.initial);
        match &range {
            Value::List(list) if fold.two_variables => self.iterate(
                fold,
                &mut (0..).map(|index| Ok(Value::Int(index))).zip(list.iter()),
            ),
            Value::List(list) => self.iterate(
                fold,
                &mut list.iter().map(|element| (element, Ok(Value::Null))),
            ),
            Value::Map(map) => {
                self.iterate(fold, &mut map.iter().map(|(key, value)| (Ok(key), value)))
            }
            other => not_iterable(other, fold.two_variables),
        }?;
        self.eval(&fold.result)
    }

    fn iterate(
        &mut self,
        fold: &'a Fold,
        items: &mut dyn Iterator<Item = Iteration<'a>>,
    ) -> Result<()> {
        for (first, second) in items {
            self.spend(WORK_PER_ITERATION)?;
            self.slots[fold.accumulator + 1] = Slot::Ready(first);
            if fold.two_variables {
                self.slots[fold.accumulator + 2] = Slot::Ready(second);
            }
            if let Ok(Value::Bool(false)) = self.attempt(&fold.condition)? {
                break;
            }
            self.slots[fold.accumulator] = Slot::Ready(self.attempt(&fold.step)?);
        }
        Ok(())
    }

    fn charge(&mut self, cost: u64) -> Result<()> {
        self.cost = self.cost.saturating_add(cost);
        if self.cost > self.cost_limit {
            Err(Error::COST_LIMIT)
        } else {
            Ok(())
        }
    }

    fn spend(&mut self, work: u64) -> Result<()> {
        self.work = self.work.saturating_add(work);
        if self.work > self.work_limit {
            Err(Error::COST_LIMIT)
        } else {
            Ok(())
        }
    }
}

/// Borrows a constant string, so that threads do not contend for its reference count.
fn constant<'a>(value: &'a Value<'static>) -> Value<'a> {
    match value {
        Value::String(text) => Value::String(Text::Borrowed(text)),
        other => other.clone(),
    }
}

fn uncancelled<T>(result: Result<T>) -> Result<Result<T>> {
    match result {
        Err(error) if error.is_cost_limit() => Err(error),
        other => Ok(other),
    }
}

fn check_extent(value: &Value<'_>) -> Result<()> {
    let extent = value.extent();
    if extent.weight > MAX_VALUE_WEIGHT || extent.depth > MAX_VALUE_DEPTH {
        Err(Error::COST_LIMIT)
    } else {
        Ok(())
    }
}

fn not_iterable(range: &Value<'_>, two_variables: bool) -> Result<()> {
    if two_variables {
        fail!("unsupported comprehension range type: {}", range.go_type())
    } else {
        fail!("got '{}', expected iterable type", range.go_type())
    }
}

#[cfg(test)]
mod tests;
