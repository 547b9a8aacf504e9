//! Our side of the comparison with Kubernetes: the environment of `tests/interop/go/cel`, and its notation.

use std::sync::LazyLock;

use cel::{
    AccessCheck, Activation, CompileError, Decision, Env, PER_CALL_LIMIT, Schema, Type, Value,
};
use serde_json::Value as Json;

/// A schema, and the objects `self` and `oldSelf`.
static INPUT: LazyLock<Json> =
    LazyLock::new(|| serde_json::from_str(include_str!("input.json")).expect("valid JSON"));
static SCHEMA: LazyLock<Schema> = LazyLock::new(|| Schema::new(&INPUT["schema"], true));
static ENV: LazyLock<Env> = LazyLock::new(|| {
    let root = SCHEMA.cel_type("selfType").expect("an object has a type");
    Env::new()
        .variable("self", root.clone())
        .variable("oldSelf", root)
        .variable("object", Type::Dyn)
        .variable("authorizer", Type::authorizer())
        .variable("authorizer.requestResource", Type::resource_check())
});

/// The environment of new expressions, or that of stored ones with every optional library.
pub(crate) fn env(extended: bool) -> Env {
    if extended {
        ENV.clone().stored().with_patch_types().with_bindings()
    } else {
        ENV.clone()
    }
}

/// The compile errors of an expression, or its type, costs and result.
pub(crate) fn outcome(env: &Env, expression: &str, bindings: &[(&str, Value<'_>)]) -> String {
    let program = match env.compile(expression) {
        Ok(program) => program,
        Err(CompileError::Issues(issues)) => return issues,
        Err(CompileError::Instantiation(error)) => return format!("instantiation failed: {error}"),
    };
    let estimate = program.estimate_cost(&|path| SCHEMA.max_size(&path[1..]));
    let request = AccessCheck {
        group: "apps".into(),
        resource: "deployments".into(),
        subresource: "scale".into(),
        namespace: "default".into(),
        name: "web".into(),
        ..AccessCheck::default()
    };
    let mut activation = Activation::new();
    activation.bind("self", SCHEMA.value(&INPUT["self"]));
    activation.bind("oldSelf", SCHEMA.value(&INPUT["oldSelf"]));
    activation.bind("object", Value::json(&INPUT["self"]));
    activation.bind_authorizer(&echo, request);
    for (name, value) in bindings {
        activation.bind(name, value.clone());
    }
    let evaluation = program.eval(&activation, PER_CALL_LIMIT);
    let result = evaluation
        .result
        .map_or_else(|error| format!("error: {error}"), |value| value.to_string());
    format!(
        "{}, estimate {}..{}, cost {}: {result}",
        program.output_type(),
        estimate.min,
        estimate.max,
        evaluation.cost
    )
}

/// Allows `get`, fails `fail`, and gives the attributes as its reason.
fn echo(check: &AccessCheck) -> Decision {
    let account = check.service_account.as_ref();
    let user = account.map_or("user".to_owned(), |(namespace, name)| {
        format!("system:serviceaccount:{namespace}:{name}")
    });
    let path = check.path.clone().unwrap_or_default();
    let attributes = [
        &user,
        &path,
        &check.group,
        &check.resource,
        &check.subresource,
        &check.namespace,
        &check.name,
    ];
    Decision {
        allowed: check.verb == "get",
        reason: attributes.map(String::as_str).join("|"),
        error: (check.verb == "fail").then(|| "unavailable".to_owned()),
    }
}
