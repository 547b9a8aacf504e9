//! What the validation of built-in kinds needs from the server: the clock, and a compiler for device selectors.

use std::sync::LazyLock;

use api::status::field::{Error, Path};
use api::validate::Host;
use cel::{CompileError, Env, Type};

use crate::request_context::RequestContext;

/// The limit on the estimated cost of a selector for one device.
const SELECTOR_COST_MAX: u64 = 1_000_000;

static SELECTOR_ENV: LazyLock<Env> = LazyLock::new(|| {
    let device = cel::Device::cel_type(Type::Any);
    Env::new().with_bindings().variable("device", device)
});

impl Host for RequestContext {
    fn now(&self) -> Option<i64> {
        Some(self.now.as_second())
    }

    fn check_device_selector(&self, expression: &str, path: &Path<'_>) -> Option<Error> {
        let fault = match SELECTOR_ENV.compile(expression) {
            Err(CompileError::Issues(issues)) => format!("compilation failed: {issues}"),
            Err(CompileError::Instantiation(why)) => {
                return Some(Error::internal(
                    path,
                    format!("program instantiation failed: {why}"),
                ));
            }
            Ok(program) if matches!(program.output_type(), Type::Bool | Type::Any) => {
                let is_costly = program.estimate_cost(&max_size).max > SELECTOR_COST_MAX;
                return is_costly
                    .then(|| Error::forbidden(path, "too complex, exceeds cost limit"));
            }
            Ok(program) => format!(
                "must evaluate to bool or the unknown type, not {}",
                program.output_type()
            ),
        };
        Some(Error::invalid(path, expression, fault))
    }
}

/// Returns the largest size that the validation of a ResourceSlice allows for a part of a device.
fn max_size(path: &[&str]) -> Option<u64> {
    match path {
        ["device", "driver"] | ["device", "attributes" | "capacity", "@keys"] => Some(63),
        ["device", "attributes" | "capacity"]
        | ["device", "attributes" | "capacity", _]
        | ["device", "attributes" | "capacity", _, "@keys"] => Some(32),
        ["device", "attributes", _, _] => Some(64),
        _ => None,
    }
}
