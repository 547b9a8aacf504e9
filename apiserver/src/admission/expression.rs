//! The CEL expressions of admission webhooks and policies: their variables, compilation and evaluation.

mod authorizer;
mod compile;
mod types;

use cel::{Activation, PER_CALL_LIMIT, Program};
use serde_json::Value;

pub(crate) use self::authorizer::Authorizer;
pub(crate) use self::compile::{Checker, Scope};
use crate::cel_budget::{Budget, EvalError, Exhausted};

/// A compiled expression. One that does not compile fails when it is evaluated.
pub(crate) struct Expression {
    pub(crate) source: Box<str>,
    program: Result<Program, String>,
}

/// The values of the variables. What does not exist is null.
#[derive(Clone, Copy)]
pub(crate) struct Inputs<'a> {
    pub(crate) object: &'a Value,
    pub(crate) old: &'a Value,
    pub(crate) request: &'a Value,
    pub(crate) params: &'a Value,
    pub(crate) namespace: &'a Value,
    pub(crate) variables: &'a [(Box<str>, Expression)],
    pub(crate) authorizer: Option<&'a Authorizer<'a>>,
}

/// Evaluates expressions that share a budget and the values of `variables`.
pub(crate) struct Evaluator<'a> {
    activation: Activation<'a>,
    pub(crate) budget: Budget,
}

/// Why an expression has no value.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExpressionError {
    #[error("compilation error: {0}")]
    Compile(String),
    #[error(transparent)]
    Eval(EvalError),
}

/// Why expressions that share a budget have no result. This is subject to the failure policy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum GroupError {
    #[error(transparent)]
    Exhausted(#[from] Exhausted),
    #[error("{}", api::status::aggregate(.0.iter().map(ToString::to_string)).unwrap_or_default())]
    Failed(Vec<ExpressionError>),
}

impl std::fmt::Debug for Expression {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.source.fmt(out)
    }
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(inputs: Inputs<'a>, budget: Budget) -> Self {
        let mut activation = Activation::new();
        let values = [
            ("object", inputs.object),
            ("oldObject", inputs.old),
            ("request", inputs.request),
            ("params", inputs.params),
            ("namespaceObject", inputs.namespace),
        ];
        for (name, value) in values {
            activation.bind(name, cel::Value::json(value));
        }
        let variables = inputs.variables.iter();
        activation.bind_variables(
            variables.map(|(name, it)| (&**name, it.program.as_ref().map_err(String::as_str))),
        );
        if let Some(authorizer) = inputs.authorizer {
            activation.bind_authorizer(authorizer, authorizer.request_resource());
        }
        Self { activation, budget }
    }

    /// Returns the value of an expression, or why it failed. After the outer error, no more may be evaluated.
    pub(crate) fn evaluate(
        &mut self,
        expression: &'a Expression,
    ) -> Result<Result<cel::Value<'a>, ExpressionError>, Exhausted> {
        let program = match &expression.program {
            Ok(program) => program,
            Err(error) => return Ok(Err(ExpressionError::Compile(error.clone()))),
        };
        let evaluation = program.eval(&self.activation, PER_CALL_LIMIT);
        self.budget.spend(
            evaluation
                .cost
                .saturating_add(self.activation.take_variables_cost()),
        )?;
        let describe = |error| ExpressionError::Eval(EvalError::new(&expression.source, error));
        Ok(evaluation.result.map_err(describe))
    }
}
