//! The runtime limits and errors that the server's CEL expressions share.

/// The longest result of a `messageExpression` that is used.
const MAX_MESSAGE: usize = 5 * 1024;

/// The cost that a group of CEL expressions may still incur.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Budget(u64);

/// A [`Budget`] has run out.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "validation failed due to running out of cost budget, no further validation rules will be run"
)]
pub(crate) struct Exhausted;

/// An expression has failed while it ran.
#[derive(Debug, thiserror::Error)]
#[error("expression '{expression}' resulted in error: {cause}")]
pub(crate) struct EvalError {
    expression: String,
    cause: String,
}

impl EvalError {
    pub(crate) fn new(expression: &str, cause: impl std::fmt::Display) -> Self {
        Self {
            expression: expression.to_owned(),
            cause: cause.to_string(),
        }
    }
}

impl Budget {
    /// For the rules of one custom resource, or the validations of one policy binding.
    pub(crate) const OBJECT: Self = Self(10_000_000);
    /// For the match conditions of one webhook or policy.
    pub(crate) const MATCH_CONDITIONS: Self = Self(2_500_000);
    pub(crate) const EMPTY: Self = Self(0);

    pub(crate) fn spend(&mut self, cost: u64) -> Result<(), Exhausted> {
        self.0 = self.0.checked_sub(cost).ok_or(Exhausted)?;
        Ok(())
    }
}

/// The result of a `messageExpression`, if it is a short, single line.
pub(crate) fn message(result: &cel::Value<'_>) -> Option<String> {
    let message = result.as_str()?.trim();
    ((1..=MAX_MESSAGE).contains(&message.len()) && !message.contains('\n'))
        .then(|| message.to_owned())
}
