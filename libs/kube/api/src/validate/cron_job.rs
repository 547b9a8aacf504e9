//! CronJob validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::job;
use super::meta::not_negative;
use super::shown::shown;
use crate::cron;
use crate::status::field::{Error, Path};
use crate::unstructured::text;

const SPEC: Path<'static> = Path::new("spec");
/// The maximum length of a name, to which the names of Jobs add 11 characters.
const NAME: usize = 52;

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = spec(&object["spec"], None);
    let own = text(&object["metadata"]["name"]);
    if own.len() > NAME {
        let detail = super::name::max_length(NAME);
        errors.push(Error::invalid(&Path::new("metadata.name"), own, detail));
    }
    errors
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    spec(&new["spec"], Some(&old["spec"]))
}

fn spec(spec: &Value, old: Option<&Value>) -> Vec<Error> {
    let mut errors = Vec::new();
    let (schedule, path) = (text(&spec["schedule"]), SPEC.child("schedule"));
    let zone = spec["timeZone"].as_str();
    if schedule.is_empty() {
        errors.push(Error::required(&path, ""));
    } else {
        if let Err(reason) = cron::validate(schedule) {
            errors.push(Error::invalid(&path, schedule, reason.to_string()));
        }
        let had_zone = old.is_some_and(|old| text(&old["schedule"]).contains("TZ"));
        let detail = match (schedule.contains("TZ"), had_zone) {
            (true, true) if zone.is_some() => {
                Some("cannot use both timeZone field and TZ or CRON_TZ in schedule")
            }
            (true, false) => {
                Some("cannot use TZ or CRON_TZ in schedule, use timeZone field instead")
            }
            _ => None,
        };
        errors.extend(detail.map(|detail| Error::invalid(&path, schedule, detail)));
    }
    let number = |field: &str, errors: &mut Vec<Error>| {
        not_negative(&spec[field], &SPEC.child(field), errors);
    };
    number("startingDeadlineSeconds", &mut errors);
    if let Some(zone) = zone
        && old.is_none_or(|old| old["timeZone"] != *zone)
    {
        time_zone(zone, &mut errors);
    }
    let policies = ["Allow", "Forbid", "Replace"];
    let (policy, path) = (
        text(&spec["concurrencyPolicy"]),
        SPEC.child("concurrencyPolicy"),
    );
    if policy.is_empty() {
        errors.push(Error::required(&path, ""));
    } else if !policies.contains(&policy) {
        errors.push(Error::not_supported(&path, policy, policies));
    }
    let (of_job, path) = (&spec["jobTemplate"]["spec"], SPEC.child("jobTemplate.spec"));
    let before = old.map_or(&Value::Null, |old| &old["jobTemplate"]["spec"]);
    errors.extend(job::of_spec(of_job, before, &path));
    if !of_job["selector"].is_null() {
        let detail = "`selector` will be auto-generated";
        let at = path.child("selector");
        let shown = shown("LabelSelector", &of_job["selector"]);
        errors.push(Error::invalid_shown(&at, shown, detail));
    }
    if of_job["manualSelector"] == true {
        let at = path.child("manualSelector");
        errors.push(Error::not_supported(&at, true, ["nil", "false"]));
    }
    number("successfulJobsHistoryLimit", &mut errors);
    number("failedJobsHistoryLimit", &mut errors);
    errors
}

fn time_zone(zone: &str, errors: &mut Vec<Error>) {
    let path = SPEC.child("timeZone");
    let mut reject = |detail: String| errors.push(Error::invalid(&path, zone, detail));
    if zone.is_empty() {
        reject("timeZone must be nil or non-empty string".to_owned());
        return;
    }
    let is_valid = |part: &str| {
        (1..=14).contains(&part.len())
            && !matches!(part, "." | "..")
            && !part.starts_with('-')
            && part
                .bytes()
                .all(|it| it.is_ascii_alphanumeric() || b".-_+".contains(&it))
    };
    if !zone.split('/').all(is_valid) {
        reject(format!("unknown time zone {zone}"));
        return;
    }
    if zone.eq_ignore_ascii_case("local") {
        let detail =
            "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones";
        reject(detail.to_owned());
    }
    if zone.contains("..") {
        reject("invalid location name".to_owned());
    } else if let Err(reason) = cron::time_zone(zone) {
        reject(reason.to_string());
    }
}
