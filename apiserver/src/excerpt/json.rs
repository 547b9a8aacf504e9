//! Encodes an excerpt as JSON, with the omitted text in its places.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{Item, Omitted};

/// Returns the JSON of the whole value, or `None` if `omitted` does not fit the tree.
pub(crate) fn join(shown: &Value, omitted: &Omitted<'_>) -> Option<Vec<u8>> {
    // Most pods fit, and the allocator takes a slower path for anything larger.
    let mut out = Vec::with_capacity(14 << 10);
    write(Some(shown), omitted, &mut out)?;
    Some(out)
}

fn write(shown: Option<&Value>, omitted: &Omitted<'_>, out: &mut Vec<u8>) -> Option<()> {
    match omitted {
        Omitted::Nothing => serde_json::to_writer(out, shown?).ok(),
        Omitted::All(text) => {
            let is_untouched = shown.is_none_or(|it| it.as_object().is_some_and(Map::is_empty));
            is_untouched.then(|| out.extend_from_slice(text.as_bytes()))
        }
        Omitted::Members(members) => write_object(shown?.as_object()?, members, out),
        Omitted::Items(items) => write_list(shown?.as_array()?, items, out),
    }
}

fn write_object(
    shown: &Map<String, Value>,
    omitted: &BTreeMap<&str, Omitted<'_>>,
    out: &mut Vec<u8>,
) -> Option<()> {
    let mut names: Vec<&str> = shown.keys().map(String::as_str).collect();
    names.extend(omitted.keys());
    names.sort_unstable();
    names.dedup();
    out.push(b'{');
    for (index, name) in names.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        serde_json::to_writer(&mut *out, name).ok()?;
        out.push(b':');
        write(
            shown.get(name),
            omitted.get(name).unwrap_or(&Omitted::Nothing),
            out,
        )?;
    }
    out.push(b'}');
    Some(())
}

fn write_list(shown: &[Value], items: &[Item<'_>], out: &mut Vec<u8>) -> Option<()> {
    let mut shown = shown.iter();
    out.push(b'[');
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        let value = match item.omitted {
            Omitted::All(_) => None,
            _ => shown.next(),
        };
        write(value, &item.omitted, out)?;
    }
    out.push(b']');
    shown.next().is_none().then_some(())
}
