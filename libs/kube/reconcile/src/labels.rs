//! Label lookups for loops over many objects, whose memory is rarely in the CPU's cache.

use std::collections::BTreeMap;

/// With more labels, the search of the tree takes fewer steps than a scan.
const MAX_SCANNED: usize = 16;

/// The value of a label. Unlike [`BTreeMap::get`], a scan reads the text of only those keys that have the right length.
#[must_use]
pub fn get<'a>(labels: &'a BTreeMap<String, String>, key: &str) -> Option<&'a String> {
    if labels.len() > MAX_SCANNED {
        return labels.get(key);
    }
    let found = labels.iter().find(|(name, _)| name.as_str() == key);
    found.map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_the_map_at_every_size() {
        let mut labels = BTreeMap::new();
        for number in 0..2 * MAX_SCANNED {
            for key in ["", "1", "10", "20", "x"] {
                assert_eq!(get(&labels, key), labels.get(key));
            }
            labels.insert(number.to_string(), format!("value-{number}"));
        }
    }
}
