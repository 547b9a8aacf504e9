//! Evaluation of CRD validation rules on a value, within one cost budget.

use api::crd::Correlation;
use api::status::field::{Error, Kind, Path};
use api::status::text::quote;
use api::unstructured::map;
use cel::{Activation, PER_CALL_LIMIT, Schema};
use serde_json::Value;

use super::{Node, Rule};
use crate::cel_budget::{self, Budget, Exhausted};

/// The result of evaluating rules.
pub(in crate::custom) struct Outcome {
    pub(in crate::custom) errors: Vec<Error>,
    /// Failures on values that an update leaves unchanged, which are only warnings.
    pub(in crate::custom) ratcheted: Vec<Error>,
    pub(super) budget: Budget,
}

/// A value, and what is known of its past.
#[derive(Clone, Copy)]
struct Site<'a> {
    value: &'a Value,
    path: &'a Path<'a>,
    correlation: Option<&'a Correlation<'a>>,
    /// The correlation of this value, or else of the nearest one around it, such as a list without keys.
    ratchet: Option<&'a Correlation<'a>>,
}

impl<'a> Site<'a> {
    fn child(
        self,
        value: &'a Value,
        path: &'a Path<'a>,
        correlation: Option<&'a Correlation<'a>>,
    ) -> Self {
        Self {
            value,
            path,
            correlation,
            ratchet: correlation.or(self.ratchet),
        }
    }
}

impl Node {
    /// Evaluates the rules on a custom resource. On an update, `correlation` leads to the old values.
    pub(in crate::custom) fn validate(
        &self,
        object: &Value,
        correlation: Option<&Correlation<'_>>,
    ) -> Outcome {
        self.validate_at(object, &Path::EMPTY, correlation, Budget::OBJECT)
    }

    pub(super) fn validate_at(
        &self,
        value: &Value,
        path: &Path<'_>,
        correlation: Option<&Correlation<'_>>,
        budget: Budget,
    ) -> Outcome {
        let mut outcome = Outcome {
            errors: Vec::new(),
            ratcheted: Vec::new(),
            budget,
        };
        let site = Site {
            value,
            path,
            correlation,
            ratchet: correlation,
        };
        if outcome.visit(self, site).is_err() {
            outcome.budget = Budget::EMPTY;
        }
        outcome
    }
}

impl Outcome {
    fn visit(&mut self, node: &Node, site: Site<'_>) -> Result<(), Exhausted> {
        if site.value.is_null() {
            return Ok(());
        }
        if let Some(schema) = &node.schema {
            for rule in &node.rules {
                self.rule(rule, schema, &node.type_name, site)?;
            }
        }
        let field = |name: &str| site.correlation.and_then(|it| it.field(name));
        for (name, child) in &node.properties {
            if let Some(value) = site.value.get(&**name) {
                self.visit(
                    child,
                    site.child(value, &site.path.child(name), field(name).as_ref()),
                )?;
            }
        }
        if let Some(child) = &node.additional {
            for (key, value) in map(site.value) {
                self.visit(
                    child,
                    site.child(value, &site.path.key(key), field(key).as_ref()),
                )?;
            }
        }
        if let (Some(child), Some(items)) = (&node.items, site.value.as_array()) {
            let correlations = site.correlation.map(Correlation::items).unwrap_or_default();
            for (index, item) in items.iter().enumerate() {
                let correlation = correlations.get(index).and_then(Option::as_ref);
                self.visit(
                    child,
                    site.child(item, &site.path.index(index), correlation),
                )?;
            }
        }
        Ok(())
    }

    fn rule(
        &mut self,
        rule: &Rule,
        schema: &Schema,
        type_name: &str,
        site: Site<'_>,
    ) -> Result<(), Exhausted> {
        let broken = |detail: String| Error::invalid(site.path, type_name, detail);
        let program = match &rule.program {
            Ok(program) => program,
            Err(error) => {
                self.errors
                    .push(broken(format!("rule compile error: {error}")));
                return Ok(());
            }
        };
        let old = site
            .correlation
            .map(Correlation::old)
            .filter(|old| !old.is_null());
        let mut activation = Activation::new();
        activation.bind("self", schema.value(site.value));
        if rule.is_transition {
            match old.map(|old| schema.value(old)) {
                old if rule.has_optional_old_self => {
                    activation.bind("oldSelf", cel::Value::optional(old))
                }
                Some(old) => activation.bind("oldSelf", old),
                None => return Ok(()),
            }
        }
        let evaluation = program.eval(&activation, PER_CALL_LIMIT);
        if let Err(exhausted) = self.budget.spend(evaluation.cost) {
            self.errors.push(broken(exhausted.to_string()));
            return Err(exhausted);
        }
        match evaluation.result {
            Ok(result) if result.as_bool() == Some(true) => Ok(()),
            Ok(_) => self.failure(rule, schema, type_name, site),
            Err(error) => {
                self.errors.push(broken(describe(&error, &rule.label)));
                if error.is_cost_limit() {
                    Err(Exhausted)
                } else {
                    Ok(())
                }
            }
        }
    }

    /// Reports a rule that evaluated to false.
    fn failure(
        &mut self,
        rule: &Rule,
        schema: &Schema,
        type_name: &str,
        site: Site<'_>,
    ) -> Result<(), Exhausted> {
        let path = match rule.field_path.as_str() {
            "" => *site.path,
            field => site.path.child(field),
        };
        let value = (!matches!(type_name, "object" | "array")).then(|| site.value.clone());
        let (error, result) = match self.message(rule, schema, site) {
            Ok(_) if rule.reason == Kind::Duplicate => {
                (Error::new(rule.reason, &path, value, ""), Ok(()))
            }
            Ok(message) => (Error::new(rule.reason, &path, value, message), Ok(())),
            Err(problem) => (Error::invalid(&path, type_name, problem), Err(Exhausted)),
        };
        // Running out of budget is never ratcheted, because the rules after this one are skipped.
        if result.is_ok()
            && !rule.is_transition
            && site.ratchet.is_some_and(Correlation::is_unchanged)
        {
            self.ratcheted.push(error);
        } else {
            self.errors.push(error);
        }
        result
    }

    /// The message of a failed rule. The error says that its expression was too costly.
    fn message(&mut self, rule: &Rule, schema: &Schema, site: Site<'_>) -> Result<String, String> {
        const STOPPED: &str = "no further validation rules will be run";
        if let Some((source, Ok(program))) = &rule.message_expression {
            let mut activation = Activation::new();
            activation.bind("self", schema.value(site.value));
            // As in Kubernetes, `optionalOldSelf` does not apply to messages.
            if let Some(correlation) = site.correlation {
                activation.bind("oldSelf", schema.value(correlation.old()));
            }
            let evaluation = program.eval(&activation, PER_CALL_LIMIT);
            self.budget.spend(evaluation.cost).map_err(|Exhausted| {
                format!("messageExpression evaluation failed due to running out of cost budget, {STOPPED}")
            })?;
            if evaluation
                .result
                .as_ref()
                .is_err_and(cel::Error::is_cost_limit)
            {
                let source = quote(source);
                return Err(format!(
                    "{STOPPED} due to call cost exceeds limit for messageExpression: {source}"
                ));
            }
            if let Some(message) = evaluation
                .result
                .ok()
                .as_ref()
                .and_then(cel_budget::message)
            {
                return Ok(message);
            }
        }
        let prefix = if rule.has_message {
            ""
        } else {
            "failed rule: "
        };
        Ok(format!("{prefix}{}", rule.label))
    }
}

fn describe(error: &cel::Error, rule: &str) -> String {
    let problem = if error.is_cost_limit() {
        "no further validation rules will be run due to call cost exceeds limit"
    } else if error.is_no_such_overload() {
        "call arguments did not match a supported operator, function or macro signature"
    } else {
        return format!("{error} evaluating rule: {rule}");
    };
    format!("'{error}': {problem} for rule: {rule}")
}
