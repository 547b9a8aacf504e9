//! The fields of a new value as `FieldsV1` JSON, written in one walk.
//!
//! The text is what [`super::compare`] and the encoding of its result give, which build two trees on the way. A result
//! of `None` means that it takes that comparison to find the fields.

use std::ops::Range;

use serde_json::Value;

use super::atom::{ListAtom, SchemaNode};
use super::item;
use crate::apply::element::quote_json;

pub(in crate::apply) struct Writer {
    out: String,
    /// The keys of the items of the lists that are being written.
    keys: String,
}

impl Writer {
    pub(in crate::apply) fn new() -> Self {
        Self {
            out: String::with_capacity(4 << 10) + "{",
            keys: String::with_capacity(1 << 10),
        }
    }

    /// Writes the fields that a struct in the root adds to its zero value, if any. Call it by ascending names.
    pub(in crate::apply) fn member<'v>(
        &mut self,
        root: SchemaNode<'_>,
        name: &str,
        zero: &Value,
        fields: impl Iterator<Item = (&'v String, &'v Value)>,
    ) -> Option<()> {
        let map = root.member(name)?.granular_map()?;
        let mut fields = fields.peekable();
        if fields.peek().is_none() {
            return Some(());
        }
        self.begin_field(name)?;
        self.out.push('{');
        for (name, value) in fields {
            let node = map.value(name);
            let is_added = match zero.get(name) {
                None => true,
                Some(Value::Null) if node.has_children(value) => false,
                Some(_) => return None,
            };
            self.begin_field(name)?;
            self.subtree(node, value, is_added)?;
        }
        self.out.push('}');
        Some(())
    }

    /// Returns the JSON, unless it has no fields.
    pub(in crate::apply) fn finish(self) -> Option<String> {
        (self.out.len() > 1).then(|| self.out + "}")
    }

    /// `is_added` says whether the value itself is in the set. Its children always are.
    fn subtree(&mut self, node: SchemaNode<'_>, value: &Value, is_added: bool) -> Option<()> {
        let opening = if is_added { r#"{".":{}"# } else { "{" };
        if let Some(fields) = value.as_object().filter(|it| !it.is_empty())
            && let Some(map) = node.granular_map()
        {
            self.out.push_str(opening);
            for (name, value) in fields {
                self.begin_field(name)?;
                match value {
                    Value::Object(_) | Value::Array(_) => {
                        self.subtree(map.value(name), value, true)?
                    }
                    _ => self.out.push_str("{}"),
                }
            }
        } else if let Some(items) = value.as_array().filter(|it| !it.is_empty())
            && let Some(list) = node.associative_list()
        {
            self.out.push_str(opening);
            self.items(list, items)?;
        } else {
            self.out.push('{');
        }
        self.out.push('}');
        Some(())
    }

    fn items(&mut self, list: ListAtom<'_>, items: &[Value]) -> Option<()> {
        let outer_keys = self.keys.len();
        let mut keyed = Vec::with_capacity(items.len());
        for item in items {
            let start = self.keys.len();
            item::write_key(list, item, &mut self.keys)?;
            keyed.push((start..self.keys.len(), item));
        }
        let key = |it: &(Range<usize>, &Value)| &self.keys[it.0.clone()];
        keyed.sort_unstable_by_key(key);
        if !keyed.is_sorted_by(|left, right| key(left) < key(right)) {
            return None;
        }
        for (key, item) in keyed {
            self.separate();
            // A key is JSON, and so has no control characters, which `quote_json` would escape in its own way.
            quote_json(&mut self.out, &self.keys[key], false);
            self.out.push(':');
            self.subtree(list.item, item, true)?;
        }
        self.keys.truncate(outer_keys);
        Some(())
    }

    fn begin_field(&mut self, name: &str) -> Option<()> {
        self.separate();
        if name
            .bytes()
            .any(|it| it < b' ' || it == b'"' || it == b'\\')
        {
            self.out += &serde_json::to_string(&["f:", name].concat()).ok()?;
            self.out.push(':');
        } else {
            self.out.push_str("\"f:");
            self.out.push_str(name);
            self.out.push_str("\":");
        }
        Some(())
    }

    fn separate(&mut self) {
        if !self.out.ends_with('{') {
            self.out.push(',');
        }
    }
}
