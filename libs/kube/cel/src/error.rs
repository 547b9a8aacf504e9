//! Errors of compilation and evaluation.

use std::fmt::Display;
use std::sync::Arc;

/// Why an expression does not compile.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompileError {
    /// Syntax and type errors, each with its position and source line.
    #[error("{0}")]
    Issues(String),
    /// A constant part of the expression fails, such as `int('x')` or an invalid regular expression.
    #[error("{0}")]
    Instantiation(String),
}

/// Why an evaluation failed.
#[derive(Clone, Debug, Eq, thiserror::Error)]
#[error(transparent)]
pub struct Error(Cause);

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Cause {
    #[error("operation cancelled: actual cost limit exceeded")]
    CostLimit,
    #[error("no such overload")]
    NoSuchOverload,
    #[error("no such overload: {0}")]
    NoOverloadFor(Arc<str>),
    #[error("no such key: {0}")]
    NoSuchKey(Arc<str>),
    #[error("{0}")]
    Other(Arc<str>),
}

impl Error {
    pub(crate) const COST_LIMIT: Self = Self(Cause::CostLimit);
    pub(crate) const NO_SUCH_OVERLOAD: Self = Self(Cause::NoSuchOverload);

    /// An error with this message.
    pub fn new(message: impl Into<String>) -> Self {
        Self(Cause::Other(message.into().into()))
    }

    /// Whether the evaluation was cancelled for its cost. Unlike other errors, `||` and `&&` do not absorb this one.
    #[must_use]
    pub fn is_cost_limit(&self) -> bool {
        matches!(self.0, Cause::CostLimit)
    }

    /// Whether a function or an operator does not take the types of its operands.
    #[must_use]
    pub fn is_no_such_overload(&self) -> bool {
        matches!(self.0, Cause::NoSuchOverload | Cause::NoOverloadFor(_))
    }

    /// Whether a map lacks the selected key.
    #[must_use]
    pub fn is_no_such_key(&self) -> bool {
        matches!(self.0, Cause::NoSuchKey(_))
    }

    pub(crate) fn no_overload_for(call: impl Display) -> Self {
        Self(Cause::NoOverloadFor(call.to_string().into()))
    }

    pub(crate) fn no_such_key(key: impl Display) -> Self {
        Self(Cause::NoSuchKey(key.to_string().into()))
    }
}

/// Compares the messages, so that callers can build the expected error with [`Error::new`].
impl PartialEq for Error {
    fn eq(&self, other: &Self) -> bool {
        self.is_cost_limit() == other.is_cost_limit() && self.to_string() == other.to_string()
    }
}

/// A formatted evaluation error.
macro_rules! error {
    ($($argument:tt)*) => {
        $crate::error::Error::new(format!($($argument)*))
    };
}

/// `Err` of a formatted evaluation error.
macro_rules! fail {
    ($($argument:tt)*) => {
        Err($crate::error::error!($($argument)*))
    };
}

pub(crate) use {error, fail};
