//! A compiled expression.

use crate::estimate::{self, CostEstimate};
use crate::plan::Plan;
use crate::syntax::Expr;
use crate::types::Type;

/// An expression that is checked and ready for any number of concurrent evaluations.
#[derive(Debug)]
pub struct Program {
    pub(crate) checked: Expr,
    pub(crate) plan: Plan,
}

impl Program {
    /// The type of the result.
    #[must_use]
    pub fn output_type(&self) -> &Type {
        &self.checked.ty
    }

    /// Whether the expression refers to a declared variable.
    #[must_use]
    pub fn uses(&self, variable: &str) -> bool {
        self.plan.variables.contains(variable)
    }

    /// Bounds of the cost of an evaluation. `size` returns the largest size of the value at a path, if it is known.
    /// A path is never empty: a variable, then field names, `@items`, `@indices`, `@keys` and `@values`.
    pub fn estimate_cost(&self, size: &dyn Fn(&[&str]) -> Option<u64>) -> CostEstimate {
        estimate::estimate(&self.checked, size)
    }
}
