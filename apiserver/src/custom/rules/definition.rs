//! The checks of validation rules when a CRD is written: they compile, their estimated cost is within limits, and the
//! defaults satisfy them.

use std::cmp::Reverse;
use std::collections::HashSet;

use api::crd::{self, RuleChecker, Validator};
use api::status::field::{Error, Path};
use api::unstructured::{items, map, text};
use cel::{Program, Schema};
use serde_json::Value;

use super::{Node, RULES, Rule};
use crate::cel_budget::Budget;

/// The limit on the estimated cost of an expression, over all the values that it applies to.
const EXPRESSION_LIMIT: u64 = 10_000_000;
/// The limit on the sum of those in one schema.
const SCHEMA_LIMIT: u64 = 100_000_000;
/// The request size that bounds the number of values where the schema does not.
const REQUEST_BYTES: u64 = 3 * 1024 * 1024;

/// Checks the rules of one CRD.
pub(in crate::custom) struct Checker<'a> {
    /// The stored CRD; null on create.
    old: &'a Value,
    /// Its expressions.
    stored: HashSet<&'a str>,
    /// For the defaults of the current version.
    budget: Budget,
}

impl<'a> Checker<'a> {
    pub(in crate::custom) fn new(old: &'a Value) -> Self {
        let mut stored = HashSet::new();
        for version in items(&old["spec"]["versions"]) {
            collect_expressions(&version["schema"]["openAPIV3Schema"], &mut stored);
        }
        Self {
            old,
            stored,
            budget: Budget::OBJECT,
        }
    }
}

impl RuleChecker for Checker<'_> {
    fn check_default(
        &mut self,
        schema: &Value,
        validator: &Validator,
        path: &Path<'_>,
    ) -> Vec<Error> {
        let node = Node::compile(schema, false, None, &|_| true);
        let Some(node) = node.filter(|_| self.budget != Budget::EMPTY) else {
            return Vec::new();
        };
        // A default must be valid both where an update keeps it and on create.
        let default = &schema["default"];
        let kept = validator.correlate(default, default);
        let mut outcome = node.validate_at(default, path, Some(&kept), self.budget);
        if outcome.errors.is_empty() && outcome.ratcheted.is_empty() {
            outcome = node.validate_at(default, path, None, self.budget);
        }
        self.budget = outcome.budget;
        [outcome.ratcheted, outcome.errors].concat()
    }

    fn check_rules(&mut self, version: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        self.budget = Budget::OBJECT;
        let open_api = &version["schema"]["openAPIV3Schema"];
        let Some(node) = Node::compile(open_api, true, None, &|it| self.stored.contains(it)) else {
            return;
        };
        let old = crd::version(self.old, text(&version["name"]));
        let mut walk = Walk {
            schema_errors: errors,
            is_unchanged: old.is_some_and(|old| old["schema"] == version["schema"]),
            errors: Vec::new(),
            costs: Vec::new(),
        };
        let root = SchemaPosition {
            open_api,
            path,
            cardinality: Some(1),
            uncorrelatable: None,
        };
        walk.visit(&node, root);
        walk.total(path);
        let found = walk.errors;
        errors.extend(found);
    }
}

struct Walk<'a> {
    schema_errors: &'a [Error],
    /// A schema that is stored already is exempt from the limit per expression.
    is_unchanged: bool,
    errors: Vec<Error>,
    /// The path and estimated cost of each expression.
    costs: Vec<(String, u64)>,
}

/// A position in the schema.
#[derive(Clone, Copy)]
struct SchemaPosition<'a> {
    open_api: &'a Value,
    path: &'a Path<'a>,
    /// How many values of one object can be here, if the schema bounds that.
    cardinality: Option<u64>,
    /// The outermost list without keys around this place.
    uncorrelatable: Option<&'a Path<'a>>,
}

impl<'a> SchemaPosition<'a> {
    /// The place of the items or values, of which the keyword `limit` bounds the number.
    fn elements(self, keyword: &str, limit: &str, path: &'a Path<'a>) -> Self {
        let limit = self.open_api[limit]
            .as_i64()
            .map(|it| u64::try_from(it).unwrap_or(0));
        Self {
            open_api: &self.open_api[keyword],
            path,
            cardinality: self
                .cardinality
                .zip(limit)
                .map(|(outer, limit)| outer.saturating_mul(limit)),
            ..self
        }
    }
}

impl Walk<'_> {
    fn visit(&mut self, node: &Node, position: SchemaPosition<'_>) {
        if let Some(child) = &node.additional {
            let path = position.path.child("additionalProperties");
            self.visit(
                child,
                position.elements("additionalProperties", "maxProperties", &path),
            );
        }
        let properties = position.path.child("properties");
        for (name, child) in &node.properties {
            let (open_api, path) = (
                &position.open_api["properties"][&**name],
                &properties.key(name),
            );
            self.visit(
                child,
                SchemaPosition {
                    open_api,
                    path,
                    ..position
                },
            );
        }
        if let Some(child) = &node.items {
            let path = position.path.child("items");
            let mut items = position.elements("items", "maxItems", &path);
            if position.open_api["x-kubernetes-list-type"] != "map" {
                items.uncorrelatable.get_or_insert(position.path);
            }
            self.visit(child, items);
        }
        let declared = items(&position.open_api[RULES]);
        // Type errors against a malformed schema would only confuse.
        let prefix = format!("{}.", position.path);
        if declared.is_empty()
            || self
                .schema_errors
                .iter()
                .any(|it| it.path.starts_with(&prefix))
        {
            return;
        }
        let path = position.path.child(RULES);
        let Some(schema) = &node.schema else {
            let detail = "internal error: failed to construct type information for x-kubernetes-validations rules: \
                          unable to convert structural schema to CEL declarations";
            return self.errors.push(Error::internal(&path, detail));
        };
        for (index, (rule, declared)) in node.rules.iter().zip(declared).enumerate() {
            self.rule(
                rule,
                declared,
                schema,
                SchemaPosition {
                    path: &path.index(index),
                    ..position
                },
            );
        }
    }

    fn rule(
        &mut self,
        rule: &Rule,
        declared: &Value,
        schema: &Schema,
        position: SchemaPosition<'_>,
    ) {
        // A value takes at least its minimal size and a comma.
        let fitting = REQUEST_BYTES / (schema.min_serialized_size() + 1);
        let message = rule
            .message_expression
            .as_ref()
            .map(|(_, program)| ("messageExpression", program, 1));
        let own = (
            "rule",
            &rule.program,
            position.cardinality.unwrap_or(fitting),
        );
        for (field, program, times) in [Some(own), message].into_iter().flatten() {
            let path = position.path.child(field);
            match program {
                Ok(program) => self.cost(
                    field,
                    estimate(program, schema).saturating_mul(times),
                    &path,
                ),
                Err(detail) => self.errors.push(Error::invalid_shown(
                    &path,
                    crd::show_rule(declared),
                    detail,
                )),
            }
        }
        if !rule.is_transition {
            if let Some(value) = declared["optionalOldSelf"].as_bool() {
                let detail = "may not be set if oldSelf is not used in rule";
                self.errors.push(Error::invalid(
                    &position.path.child("optionalOldSelf"),
                    value,
                    detail,
                ));
            }
        } else if let Some(list) = position.uncorrelatable {
            let detail = format!(
                "oldSelf cannot be used on the uncorrelatable portion of the schema within {list}"
            );
            self.errors.push(Error::invalid(
                &position.path.child("rule"),
                text(&declared["rule"]),
                detail,
            ));
        }
    }

    fn cost(&mut self, field: &str, cost: u64, path: &Path<'_>) {
        if cost > EXPRESSION_LIMIT && !self.is_unchanged {
            let detail = format!("estimated {field} cost {}", excess(cost, EXPRESSION_LIMIT));
            self.errors.push(Error::forbidden(path, detail));
        }
        self.costs.push((path.to_string(), cost));
    }

    /// Checks the cost of the whole schema, and names the four expressions that add most to it.
    fn total(&mut self, path: &Path<'_>) {
        let total = self
            .costs
            .iter()
            .map(|(_, cost)| *cost)
            .fold(0, u64::saturating_add);
        if total <= SCHEMA_LIMIT {
            return;
        }
        self.costs.retain(|(_, cost)| *cost >= SCHEMA_LIMIT / 100);
        self.costs.sort_by_key(|(_, cost)| Reverse(*cost));
        for (path, _) in self.costs.iter().take(4) {
            let detail = "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema";
            self.errors.push(Error::forbidden(&Path::new(path), detail));
        }
        let excess = excess(total, SCHEMA_LIMIT);
        let detail = format!(
            "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema {excess}"
        );
        self.errors.push(Error::forbidden(path, detail));
    }
}

fn estimate(program: &Program, schema: &Schema) -> u64 {
    program
        .estimate_cost(&|path| schema.max_size(path.get(1..)?))
        .max
}

fn excess(cost: u64, limit: u64) -> String {
    let factor = match cost as f64 / limit as f64 {
        factor if factor > 100.0 => "more than 100".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}"),
        factor => format!("{factor:.1}"),
    };
    format!(
        "exceeds budget by factor of {factor}x (try simplifying the rule, or adding maxItems, maxProperties, and \
         maxLength where arrays, maps, and strings are declared)"
    )
}

fn collect_expressions<'a>(schema: &'a Value, found: &mut HashSet<&'a str>) {
    for rule in items(&schema[RULES]) {
        found.extend(["rule", "messageExpression"].map(|field| text(&rule[field])));
    }
    let properties = map(&schema["properties"]).map(|(_, property)| property);
    let children = properties.chain([&schema["items"], &schema["additionalProperties"]]);
    for child in children.filter(|child| child.is_object()) {
        collect_expressions(child, found);
    }
}
