//! Conversion of HPA metrics. v1 has a field for each value; v2 groups them in one object, which `part` names: `target`
//! in the spec and `current` in the status.

use serde_json::{Map, Value, json};

/// The metric sources, and how v1 identifies their metric: by `metricName` and `metricSelector`, by `metricName` and
/// `selector`, or not at all.
const SOURCES: [(&str, Naming); 5] = [
    ("object", Naming::Selector),
    ("pods", Naming::Selector),
    ("resource", Naming::None),
    ("containerResource", Naming::None),
    ("external", Naming::MetricSelector),
];

#[derive(Clone, Copy)]
enum Naming {
    Selector,
    MetricSelector,
    None,
}

impl Naming {
    fn selector(self) -> Option<&'static str> {
        match self {
            Self::Selector => Some("selector"),
            Self::MetricSelector => Some("metricSelector"),
            Self::None => None,
        }
    }
}

/// The v1 name of a value's field.
fn field(source: &str, part: &str, value: &str) -> String {
    if source == "object" && value == "averageValue" {
        return value.to_owned();
    }
    let mut letters = value.chars();
    let first = letters.next().map(|letter| letter.to_ascii_uppercase());
    let rest: String = first.into_iter().chain(letters).collect();
    format!("{part}{rest}")
}

const VALUES: [&str; 3] = ["averageUtilization", "averageValue", "value"];

/// Converts to `autoscaling/v1`.
pub(super) fn to_v1(metric: &Value, part: &str) -> Value {
    let mut result = Map::new();
    result.insert("type".to_owned(), metric["type"].clone());
    for (source, naming) in SOURCES {
        let Some(found) = metric.get(source).filter(|it| it.is_object()) else {
            continue;
        };
        let mut fields = Map::new();
        let mut set = |name: &str, value: Option<&Value>| {
            if let Some(value) = value.filter(|value| !value.is_null()) {
                fields.insert(name.to_owned(), value.clone());
            }
        };
        set("name", found.get("name"));
        set("container", found.get("container"));
        set("target", found.get("describedObject"));
        if let Some(selector) = naming.selector() {
            set("metricName", found["metric"].get("name"));
            set(selector, found["metric"].get("selector"));
        }
        for value in VALUES {
            set(&field(source, part, value), found[part].get(value));
        }
        for value in needed(source, part) {
            // These are not optional in v1.
            fields.entry(value).or_insert_with(|| "0".into());
        }
        result.insert(source.to_owned(), fields.into());
    }
    result.into()
}

/// Converts to `autoscaling/v2`.
pub(super) fn to_v2(metric: &Value, part: &str) -> Value {
    let mut result = Map::new();
    result.insert("type".to_owned(), metric["type"].clone());
    for (source, naming) in SOURCES {
        let Some(found) = metric.get(source).filter(|it| it.is_object()) else {
            continue;
        };
        let mut values = Map::new();
        for value in VALUES {
            let found = found.get(field(source, part, value));
            if let Some(found) = found.filter(|found| !found.is_null()) {
                values.insert(value.to_owned(), found.clone());
            }
        }
        if part == "target" {
            values.insert("type".to_owned(), kind(source, &values).into());
        }
        let mut fields = Map::new();
        for name in ["name", "container"] {
            if let Some(value) = found.get(name) {
                fields.insert(name.to_owned(), value.clone());
            }
        }
        if let Some(selector) = naming.selector() {
            let mut what = json!({"name": found["metricName"]});
            if let Some(selector) = found.get(selector).filter(|it| !it.is_null()) {
                what["selector"] = selector.clone();
            }
            fields.insert("metric".to_owned(), what);
        }
        if source == "object" {
            fields.insert("describedObject".to_owned(), found["target"].clone());
        }
        fields.insert(part.to_owned(), values.into());
        result.insert(source.to_owned(), fields.into());
    }
    result.into()
}

/// The values of a source that are not optional in v1.
fn needed(source: &str, part: &str) -> Vec<String> {
    let values: &[&str] = match (source, part) {
        ("object", _) | ("external", "current") => &["value"],
        ("pods", _) | ("resource" | "containerResource", "current") => &["averageValue"],
        _ => &[],
    };
    values.iter().map(|it| field(source, part, it)).collect()
}

/// The v2 target type that these values imply.
fn kind(source: &str, values: &Map<String, Value>) -> &'static str {
    match source {
        "pods" => "AverageValue",
        "object" if values.contains_key("averageValue") => "AverageValue",
        "object" => "Value",
        "external" if values.contains_key("value") => "Value",
        "external" => "AverageValue",
        _ if values.contains_key("averageUtilization") => "Utilization",
        _ => "AverageValue",
    }
}
