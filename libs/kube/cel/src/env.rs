//! The environment in which expressions are compiled.

use crate::check::{self, Declarations};
use crate::error::CompileError;
use crate::program::Program;
use crate::types::Type;
use crate::{plan, syntax};

/// Kubernetes' libraries, and the variables that expressions may use.
#[derive(Clone, Debug, Default)]
pub struct Env {
    declarations: Declarations,
    bind_macro: bool,
}

impl Env {
    /// The environment of new expressions, which must also work after a rollback to Kubernetes 1.36.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the functions that only stored expressions may use: those new in Kubernetes 1.37.
    #[must_use]
    pub fn stored(mut self) -> Self {
        self.declarations.stored = true;
        self
    }

    /// Declares a variable, or changes its type. The name may have dots.
    #[must_use]
    pub fn variable(mut self, name: &str, ty: Type) -> Self {
        self.declarations.variables.insert(name.to_owned(), ty);
        self
    }

    /// Adds what mutating admission policies use: `Object{}`, `JSONPatch{}` and `jsonpatch.escapeKey`.
    #[must_use]
    pub fn with_patch_types(mut self) -> Self {
        self.declarations.patch_types = true;
        self
    }

    /// Adds `cel.bind(name, value, body)`, which the selectors of dynamic resource allocation have.
    #[must_use]
    pub fn with_bindings(mut self) -> Self {
        self.bind_macro = true;
        self
    }

    /// Parses and type-checks an expression, and prepares it for evaluation.
    ///
    /// # Errors
    ///
    /// With cel-go's messages, if the expression is invalid or exceeds a limit on its size or depth.
    pub fn compile(&self, source: &str) -> Result<Program, CompileError> {
        let mut checked = syntax::parse(source, self.bind_macro)?;
        check::check(&self.declarations, &mut checked).finish(source)?;
        let plan =
            plan::plan(&checked).map_err(|error| CompileError::Instantiation(error.to_string()))?;
        Ok(Program { checked, plan })
    }
}

#[cfg(test)]
mod tests;
