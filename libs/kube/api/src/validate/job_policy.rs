//! Validation of a Job's `podFailurePolicy` and `successPolicy`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde_json::Value;

use super::meta::{invalid_each, not_negative};
use super::name;
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{int, items, text};

const RULES: usize = 20;
const ACTIONS: [&str; 4] = ["Count", "FailIndex", "FailJob", "Ignore"];
const OPERATORS: [&str; 2] = ["In", "NotIn"];
const STATUSES: [&str; 3] = ["False", "True", "Unknown"];

/// A list as Go prints it.
fn listed(of: &[&str]) -> String {
    let quoted: Vec<String> = of.iter().map(|it| quote(it)).collect();
    format!("valid values: [{}]", quoted.join(" "))
}

/// Validates that a value is one of `known`.
fn one_of(value: &str, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    if value.is_empty() {
        errors.push(Error::required(path, listed(known)));
    } else if !known.contains(&value) {
        errors.push(Error::not_supported(path, value, known.iter().copied()));
    }
}

pub(super) fn failure(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (rules, path) = (
        items(&spec["podFailurePolicy"]["rules"]),
        path.child("rules"),
    );
    if rules.len() > RULES {
        errors.push(Error::too_many(&path, Some(rules.len()), RULES));
    }
    for (at, rule) in rules.iter().enumerate() {
        let path = path.index(at);
        let action = text(&rule["action"]);
        let at = path.child("action");
        if action == "FailIndex" {
            if spec["backoffLimitPerIndex"].is_null() {
                let detail = "requires the backoffLimitPerIndex to be set";
                errors.push(Error::invalid(&at, action, detail));
            }
        } else {
            one_of(action, &ACTIONS, &at, errors);
        }
        let (codes, conditions) = (&rule["onExitCodes"], items(&rule["onPodConditions"]));
        if !codes.is_null() {
            exit_codes(codes, spec, &path.child("onExitCodes"), errors);
        }
        let at = path.child("onPodConditions");
        if conditions.len() > RULES {
            errors.push(Error::too_many(&at, Some(conditions.len()), RULES));
        }
        for (index, one) in conditions.iter().enumerate() {
            let at = at.index(index);
            let kind = text(&one["type"]);
            errors.extend(invalid_each(name::qualified(kind), &at.child("type"), kind));
            one_of(text(&one["status"]), &STATUSES, &at.child("status"), errors);
        }
        let detail = match (codes.is_null(), conditions.is_empty()) {
            (false, false) => "specifying both OnExitCodes and OnPodConditions is not supported",
            (true, true) => "specifying one of OnExitCodes and OnPodConditions is required",
            _ => continue,
        };
        let kind = crate::status::field::Kind::Invalid;
        errors.push(Error::new(kind, &path, None, detail));
    }
}

fn exit_codes(codes: &Value, spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let operator = text(&codes["operator"]);
    one_of(operator, &OPERATORS, &path.child("operator"), errors);
    if let Some(container) = codes["containerName"].as_str() {
        let pod = &spec["template"]["spec"];
        let mut all = [&pod["containers"], &pod["initContainers"]]
            .into_iter()
            .flat_map(items);
        if !all.any(|it| it["name"] == container) {
            let detail = "must be one of the container or initContainer names in the pod template";
            errors.push(Error::invalid(
                &path.child("containerName"),
                container,
                detail,
            ));
        }
    }
    let (values, path) = (items(&codes["values"]), path.child("values"));
    if values.is_empty() {
        let detail = "at least one value is required";
        errors.push(Error::invalid(&path, codes["values"].clone(), detail));
    } else if values.len() > 255 {
        errors.push(Error::too_many(&path, Some(values.len()), 255));
    }
    let mut seen = BTreeSet::new();
    for (at, value) in values.iter().map(int).enumerate() {
        let path = path.index(at);
        if operator == "In" && value == 0 {
            let detail = "must not be 0 for the In operator";
            errors.push(Error::invalid(&path, value, detail));
        }
        if !seen.insert(value) {
            errors.push(Error::duplicate(&path, value));
        }
    }
    if !values.iter().map(int).is_sorted() {
        errors.push(Error::invalid(&path, values.to_vec(), "must be ordered"));
    }
}

pub(super) fn success(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (rules, path) = (items(&spec["successPolicy"]["rules"]), path.child("rules"));
    if rules.is_empty() {
        let detail = "at least one rules must be specified when the successPolicy is specified";
        errors.push(Error::required(&path, detail));
    }
    if rules.len() > RULES {
        errors.push(Error::too_many(&path, Some(rules.len()), RULES));
    }
    let completions = int(&spec["completions"]);
    for (at, rule) in rules.iter().enumerate() {
        let path = path.index(at);
        let (count, indexes) = (&rule["succeededCount"], rule["succeededIndexes"].as_str());
        if count.is_null() && indexes.is_none() {
            let detail = "at least one of succeededCount or succeededIndexes must be specified";
            errors.push(Error::required(&path, detail));
        }
        let mut total = 0;
        if let Some(indexes) = indexes {
            let at = path.child("succeededIndexes");
            if indexes.len() > 64 * 1024 {
                errors.push(Error::too_long(&at, 64 * 1024));
            }
            match count_indexes(indexes, completions) {
                Ok(found) => total = found,
                Err(reason) => {
                    let detail = format!("error parsing succeededIndexes: {reason}");
                    errors.push(Error::invalid(&at, indexes, detail));
                }
            }
        }
        if count.is_null() {
            continue;
        }
        let at = path.child("succeededCount");
        not_negative(count, &at, errors);
        let mut at_most = |at_most: i64, what: &str| {
            if int(count) > at_most {
                let detail = format!("must be less than or equal to {at_most} ({what})");
                errors.push(Error::invalid(&at, count.clone(), detail));
            }
        };
        at_most(completions, "the number of specified completions");
        if indexes.is_some() {
            at_most(
                total,
                "the number of indexes in the specified succeededIndexes field",
            );
        }
    }
}

/// What is wrong with a list of completion indexes.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum IndexError {
    #[error("the fragment {} violates the requirement that an index interval can have at most two parts separated by '-'", quote(.0))]
    Fragment(String),
    #[error("cannot convert string to integer for index: {}", quote(.0))]
    NoNumber(String),
    #[error("too large index: {}", quote(.0))]
    TooLarge(String),
    #[error("non-increasing order, previous: {0}, current: {1}")]
    Order(i64, i64),
}

/// How many indexes a text names: `1,3-5`.
pub(super) fn count_indexes(text: &str, completions: i64) -> Result<i64, IndexError> {
    let (mut last, mut total) = (None, 0);
    for part in text.split(',').filter(|_| !text.is_empty()) {
        let (from, to) = interval(part, completions)?;
        if let Some(last) = last
            && last >= from
        {
            return Err(IndexError::Order(last, from));
        }
        total += to - from + 1;
        last = Some(to);
    }
    Ok(total)
}

pub(super) fn interval(part: &str, completions: i64) -> Result<(i64, i64), IndexError> {
    let limits: Vec<&str> = part.split('-').collect();
    if limits.len() > 2 {
        return Err(IndexError::Fragment(part.to_owned()));
    }
    let read = |text: &str| match text.parse::<i64>() {
        Ok(index) if index < completions => Ok(index),
        Ok(_) => Err(IndexError::TooLarge(text.to_owned())),
        Err(_) => Err(IndexError::NoNumber(text.to_owned())),
    };
    let from = read(limits[0])?;
    let Some(to) = limits.get(1) else {
        return Ok((from, from));
    };
    let to = read(to)?;
    if from >= to {
        return Err(IndexError::Order(from, to));
    }
    Ok((from, to))
}
