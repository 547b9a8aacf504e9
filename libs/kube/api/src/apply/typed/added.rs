//! The fields of a new value as `FieldsV1` JSON, written in one walk.
//!
//! The text is what [`super::compare`] and the encoding of its result give, which build two trees on the way.

use serde_json::Value;

use super::atom::{ListAtom, SchemaNode};
use super::item;

/// Returns the fields that a struct adds to its zero value. `None` if it takes a comparison to find them.
pub(in crate::apply) fn encode(
    node: SchemaNode<'_>,
    zero: &Value,
    value: &Value,
) -> Option<String> {
    let map = node.granular_map()?;
    let mut writer = Writer {
        out: Vec::with_capacity(4 << 10),
        key: String::new(),
    };
    writer.out.push(b'{');
    for (name, value) in value.as_object().filter(|it| !it.is_empty())? {
        let node = map.value(name);
        let is_added = match zero.get(name) {
            None => true,
            Some(Value::Null) if node.has_children(value) => false,
            Some(_) => return None,
        };
        writer.begin_child("f:", name)?;
        writer.subtree(node, value, is_added)?;
    }
    writer.out.push(b'}');
    String::from_utf8(writer.out).ok()
}

struct Writer {
    out: Vec<u8>,
    /// Reused for each key.
    key: String,
}

impl Writer {
    /// `is_added` says whether the value itself is in the set. Its children always are.
    fn subtree(&mut self, node: SchemaNode<'_>, value: &Value, is_added: bool) -> Option<()> {
        self.out.push(b'{');
        if node.has_children(value) {
            if is_added {
                self.out.extend_from_slice(br#"".":{}"#);
            }
            if let Value::Array(items) = value {
                self.items(node.associative_list()?, items)?;
            } else {
                let map = node.granular_map()?;
                for (name, value) in value.as_object()? {
                    self.begin_child("f:", name)?;
                    self.subtree(map.value(name), value, true)?;
                }
            }
        }
        self.out.push(b'}');
        Some(())
    }

    fn items(&mut self, list: ListAtom<'_>, items: &[Value]) -> Option<()> {
        let mut keyed = Vec::with_capacity(items.len());
        for item in items {
            keyed.push((item::element(list, item).ok()?.key(), item));
        }
        keyed.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
        for same_key in keyed.chunk_by(|(left, _), (right, _)| left == right) {
            let [(key, item)] = same_key else {
                return None;
            };
            self.begin_child("", key)?;
            self.subtree(list.item, item, true)?;
        }
        Some(())
    }

    fn begin_child(&mut self, prefix: &str, name: &str) -> Option<()> {
        if self.out.last() != Some(&b'{') {
            self.out.push(b',');
        }
        self.key.clear();
        self.key.extend([prefix, name]);
        serde_json::to_writer(&mut self.out, &self.key).ok()?;
        self.out.push(b':');
        Some(())
    }
}
