//! When cron jobs run: the five fields of cron, in the words of the library that upstream reads them with
//! (robfig's `cron`).

#[cfg(test)]
mod tests;

/// Names of months and days, from their first number on.
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
/// Schedules that have a name.
const NAMED: [&str; 7] = [
    "@yearly",
    "@annually",
    "@monthly",
    "@weekly",
    "@daily",
    "@midnight",
    "@hourly",
];

/// What one of the fields may say.
struct Bounds {
    least: u64,
    most: u64,
    names: &'static [&'static str],
}

const fn bounds(least: u64, most: u64, names: &'static [&'static str]) -> Bounds {
    Bounds { least, most, names }
}

const FIELDS: [Bounds; 5] = [
    bounds(0, 59, &[]),
    bounds(0, 23, &[]),
    bounds(1, 31, &[]),
    bounds(1, 12, &MONTHS),
    bounds(0, 6, &DAYS),
];

/// What is wrong with a schedule.
///
/// # Errors
/// It is none, in the library's words.
pub(super) fn schedule(text: &str) -> Result<(), String> {
    let mut text = text;
    if text.is_empty() {
        return Err("empty spec string".to_owned());
    }
    if text.starts_with("TZ=") || text.starts_with("CRON_TZ=") {
        let equals = text.find('=').unwrap_or_default() + 1;
        let Some(space) = text.find(' ') else {
            // The library fails there, and upstream tells so.
            let why = "runtime error: slice bounds out of range [:-1]";
            return Err(format!("invalid schedule format: {why}"));
        };
        let zone = &text[equals..space];
        if let Err(why) = zone_of(zone) {
            return Err(format!("provided bad location {zone}: {why}"));
        }
        text = text[space..].trim();
    }
    if text.starts_with('@') {
        return named(text);
    }
    let fields: Vec<&str> = text.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        return Err(format!(
            "expected exactly {} fields, found {}: [{}]",
            FIELDS.len(),
            fields.len(),
            fields.join(" ")
        ));
    }
    for (field, bounds) in fields.into_iter().zip(&FIELDS) {
        for part in field.split(',').filter(|part| !part.is_empty()) {
            range(part, bounds)?;
        }
    }
    Ok(())
}

fn named(text: &str) -> Result<(), String> {
    if NAMED.contains(&text) {
        return Ok(());
    }
    let Some(every) = text.strip_prefix("@every ") else {
        return Err(format!("unrecognized descriptor: {text}"));
    };
    crate::wire::parse_duration(every)
        .map(|_| ())
        .map_err(|why| format!("failed to parse duration {text}: {why}"))
}

fn range(part: &str, of: &Bounds) -> Result<(), String> {
    let mut slashes = part.split('/');
    let span = slashes.next().unwrap_or_default();
    let (step, more) = (slashes.next(), slashes.next());
    let mut hyphens = span.split('-');
    let first = hyphens.next().unwrap_or_default();
    let (last, rest) = (hyphens.next(), hyphens.next());
    let (start, mut end) = if matches!(first, "*" | "?") {
        (of.least, of.most)
    } else {
        let start = number_or_name(first, of)?;
        let end = match (last, rest) {
            (None, _) => start,
            (Some(last), None) => number_or_name(last, of)?,
            (Some(_), Some(_)) => return Err(format!("too many hyphens: {part}")),
        };
        (start, end)
    };
    if more.is_some() {
        return Err(format!("too many slashes: {part}"));
    }
    let step = match step {
        None => 1,
        Some(step) => {
            let step = number(step)?;
            if last.is_none() {
                end = of.most;
            }
            step
        }
    };
    let (least, most) = (of.least, of.most);
    if start < least {
        return Err(format!(
            "beginning of range ({start}) below minimum ({least}): {part}"
        ));
    }
    if end > most {
        return Err(format!(
            "end of range ({end}) above maximum ({most}): {part}"
        ));
    }
    if start > end {
        return Err(format!(
            "beginning of range ({start}) beyond end of range ({end}): {part}"
        ));
    }
    if step == 0 {
        return Err(format!("step of range should be a positive number: {part}"));
    }
    Ok(())
}

fn number_or_name(text: &str, of: &Bounds) -> Result<u64, String> {
    let lower = text.to_lowercase();
    match of.names.iter().position(|name| *name == lower) {
        Some(at) => Ok(of.least + at as u64),
        None => number(text),
    }
}

fn number(text: &str) -> Result<u64, String> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    let told = |why: &str| {
        let quoted = crate::status::text::quote(text);
        format!("failed to parse int from {text}: strconv.Atoi: parsing {quoted}: {why}")
    };
    if !is_number {
        return Err(told("invalid syntax"));
    }
    let found: i64 = text.parse().map_err(|_| told("value out of range"))?;
    u64::try_from(found).map_err(|_| format!("negative number ({found}) not allowed: {text}"))
}

/// Whether there is a zone of this name.
///
/// # Errors
/// There is none, in Go's words.
pub(super) fn zone_of(name: &str) -> Result<(), String> {
    let is_known = matches!(name, "" | "UTC" | "Local")
        || (!name.starts_with(['/', '\\'])
            && !name.contains("..")
            && jiff::tz::db().get(name).is_ok_and(|zone| {
                // The library finds them however they are written, Go does not.
                zone.iana_name() == Some(name)
            }));
    if is_known {
        Ok(())
    } else {
        Err(format!("unknown time zone {name}"))
    }
}
