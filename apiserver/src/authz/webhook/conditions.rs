//! The match conditions of an authorization webhook: CEL expressions over `request`, a SubjectAccessReview's spec.

use api::status::field::{Error, Path};
use cel::{Activation, Env, PER_CALL_LIMIT, Program, Type};
use serde_json::Value;

use crate::cel_budget::EvalError;

const MAX_CONDITIONS: usize = 64;

/// Compiled conditions, with their sources.
#[derive(Default)]
pub(in crate::authz) struct MatchConditions(Vec<(String, Program)>);

/// The failures of conditions, of which none is false.
#[derive(Debug, thiserror::Error)]
#[error("{}", describe(.0))]
pub(super) struct ConditionError(Vec<EvalError>);

impl MatchConditions {
    /// Compiles the list at `path`. The result is incomplete if anything was added to `errors`.
    pub(in crate::authz) fn compile(
        sources: &[&str],
        path: &Path<'_>,
        errors: &mut Vec<Error>,
    ) -> Self {
        let mut compiled = Self::default();
        if sources.len() > MAX_CONDITIONS {
            errors.push(Error::too_many(path, Some(sources.len()), MAX_CONDITIONS));
            return compiled;
        }
        let env = Env::new().stored().variable("request", request_type());
        for (index, &source) in sources.iter().enumerate() {
            let item = path.index(index);
            let path = item.child("expression");
            errors.push(match env.compile(source) {
                _ if source.trim().is_empty() => Error::required(&path, ""),
                _ if sources[..index].contains(&source) => Error::duplicate(&path, source),
                Err(error) => Error::invalid(&path, source, format!("compilation failed: {error}")),
                Ok(program) if *program.output_type() != Type::Bool => Error::invalid(
                    &path,
                    source,
                    format!("must evaluate to bool but got {}", program.output_type()),
                ),
                Ok(program) => {
                    compiled.0.push((source.to_owned(), program));
                    continue;
                }
            });
        }
        compiled
    }

    /// Returns whether all conditions hold. One that is false outweighs the errors of the others.
    pub(super) fn matches(&self, spec: &Value) -> Result<bool, ConditionError> {
        let mut activation = Activation::new();
        activation.bind("request", cel::Value::json(spec));
        let mut errors = Vec::new();
        for (source, program) in &self.0 {
            match program.eval(&activation, PER_CALL_LIMIT).result {
                Ok(value) if value.as_bool() == Some(false) => return Ok(false),
                Ok(_) => {}
                Err(error) => errors.push(EvalError::new(source, error)),
            }
        }
        errors
            .is_empty()
            .then_some(true)
            .ok_or(ConditionError(errors))
    }
}

fn describe(errors: &[EvalError]) -> String {
    let texts = errors
        .iter()
        .map(|it| format!("cel evaluation error: {it}"));
    api::status::aggregate(texts).unwrap_or_default()
}

fn request_type() -> Type {
    let strings = || Type::list(Type::String);
    let object = |name: &str, texts: &[&'static str], others: Vec<(&'static str, Type)>| {
        let texts = texts.iter().map(|field| (*field, Type::String));
        Type::object(&format!("kubernetes.{name}"), texts.chain(others))
    };
    let requirement = object(
        "SelectorRequirement",
        &["key", "operator"],
        vec![("values", strings())],
    );
    let selector = |name: &str| {
        object(
            name,
            &["rawSelector"],
            vec![("requirements", Type::list(requirement.clone()))],
        )
    };
    let resource = object(
        "ResourceAttributes",
        &[
            "namespace",
            "verb",
            "group",
            "version",
            "resource",
            "subresource",
            "name",
        ],
        vec![
            ("fieldSelector", selector("FieldSelectorAttributes")),
            ("labelSelector", selector("LabelSelectorAttributes")),
        ],
    );
    let others = vec![
        ("resourceAttributes", resource),
        (
            "nonResourceAttributes",
            object("NonResourceAttributes", &["path", "verb"], Vec::new()),
        ),
        ("groups", strings()),
        ("extra", Type::map(Type::String, strings())),
    ];
    object("SubjectAccessReviewSpec", &["user", "uid"], others)
}
