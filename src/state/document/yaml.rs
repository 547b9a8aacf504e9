//! Builds [`Item`]s from the events of the YAML parser, and resolves aliases and merge keys.

use std::collections::HashMap;

use sys::yaml::{Event, Parser};

use super::item::{Content, Item};
use super::problem::{Problem, Result};

/// Bounds the recursion.
pub(crate) const DEPTH_MAX: usize = 32;
/// The bytes that aliases may expand to.
const ALIASED_BYTES_MAX: usize = 4 << 20;

/// Reads the documents of a file, without the empty ones.
pub(crate) fn read(bytes: &[u8]) -> Result<Vec<Item>> {
    let (text, first_line) = (decode(bytes), 1);
    documents(&Item::new("", 1, Content::Block { text, first_line }))
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Invalid bytes, which are harmless in comments, become U+FFFD.
pub(crate) fn decode(bytes: &[u8]) -> String {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The first line, from 1, that a reader of one document skips: after a marker, or after the root has ended.
pub(crate) fn first_ignored_line(text: &str) -> Option<usize> {
    let lines = Vec::from_iter(text.lines());
    let end = document_length(&lines);
    let mut content = (1..)
        .zip(lines)
        .filter(|(_, line)| has_content(line) && !is_marker(line));
    let (start, first) = content.clone().next()?;
    let ends_root = |line: &str| indentation(line) < indentation(first) || line.starts_with('{');
    let ignored =
        content.find(|(number, line)| *number > end || (*number > start && ends_root(line)));
    ignored.map(|(number, _)| number)
}

/// Reads the documents in a text, without the empty ones.
pub(crate) fn documents(source: &Item) -> Result<Vec<Item>> {
    let lines: Vec<&str> = source.text()?.lines().collect();
    let mut documents = Vec::new();
    let mut start = 0;
    while start < lines.len() {
        let end = start + document_length(&lines[start..]);
        let text = lines[start..end].join("\n") + "\n";
        let mut reader = Reader {
            events: Parser::new(text.as_bytes()),
            source,
            lines: &lines[..end],
            start,
            anchors: HashMap::new(),
            aliased_bytes: 0,
        };
        reader.check_characters()?;
        if let Some(root) = reader.item("", 0)? {
            reader.check_indentation(&root)?;
            documents.push(root);
        }
        start = end;
    }
    documents.retain(|it| !it.is_null());
    Ok(documents)
}

/// The number of lines in the first document. The parser stops after one, and must not skip the others unnoticed.
fn document_length(lines: &[&str]) -> usize {
    let mut has_begun = false;
    for (index, line) in lines.iter().enumerate() {
        match line.split([' ', '\t']).next() {
            Some("---") if has_begun => return index,
            Some("...") => return index + 1,
            _ => has_begun |= has_content(line),
        }
    }
    lines.len()
}

fn has_content(line: &str) -> bool {
    !line.trim().is_empty() && !line.trim().starts_with(['#', '%'])
}

fn is_marker(line: &str) -> bool {
    line.starts_with("---") || line.starts_with("...")
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

struct Reader<'a> {
    events: Parser<'a>,
    source: &'a Item,
    /// Those of the source, up to the document's end.
    lines: &'a [&'a str],
    /// The index of the document's first line.
    start: usize,
    anchors: HashMap<String, Item>,
    aliased_bytes: usize,
}

impl Reader<'_> {
    /// The next value, or `None` at the end of a list, a mapping or the document.
    fn item(&mut self, key: &str, depth: usize) -> Result<Option<Item>> {
        let next = self.events.next().transpose();
        let Some((event, position)) = next.map_err(|error| self.syntax_error(&error))? else {
            return Ok(None);
        };
        let index = self.index(position);
        let line = self.source.line_within(index);
        if depth > DEPTH_MAX {
            return Err(Problem::new(line, "the values are nested too deeply"));
        }
        let (content, anchor) = match event {
            Event::Scalar {
                text,
                is_plain,
                anchor,
                ..
            } => (self.scalar(text, is_plain, index)?, anchor),
            Event::Alias(name) => (self.alias(&name, line)?, None),
            Event::Sequence(anchor) => (self.list(key, depth + 1)?, anchor),
            Event::Mapping(anchor) => (self.mapping(depth + 1)?, anchor),
            _ => return Ok(None),
        };
        let item = Item::new(key, line, content);
        self.anchors.extend(anchor.map(|name| (name, item.clone())));
        Ok(Some(item))
    }

    fn scalar(&self, text: String, is_plain: bool, index: usize) -> Result<Content> {
        let mut words = self.lines[index].split_whitespace();
        if !is_plain && words.any(|it| it.starts_with('|')) {
            let first_line = self.source.line_within(index + 1);
            return Ok(Content::Block { text, first_line });
        }
        if text.contains(char::REPLACEMENT_CHARACTER) {
            return Err(self.mistake(index, "this is not UTF-8: save the file in that encoding"));
        }
        if is_plain && matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL") {
            return Ok(Content::Null);
        }
        Ok(Content::Text(text))
    }

    fn alias(&mut self, name: &str, line: usize) -> Result<Content> {
        let Some(item) = self.anchors.get(name) else {
            return Err(Problem::new(
                line,
                format!("there is no anchor &{name} above"),
            ));
        };
        self.aliased_bytes += size_of_tree(item);
        if self.aliased_bytes > ALIASED_BYTES_MAX {
            return Err(Problem::new(line, "the aliases expand to too much"));
        }
        Ok(item.content.clone())
    }

    fn list(&mut self, key: &str, depth: usize) -> Result<Content> {
        let mut items = Vec::new();
        while let Some(item) = self.item(key, depth)? {
            items.push(item);
        }
        Ok(Content::List(items))
    }

    /// A mapping's own entries win over merged ones, and so does an earlier merge over a later one.
    fn mapping(&mut self, depth: usize) -> Result<Content> {
        let mut entries: Vec<Item> = Vec::new();
        let mut merged = Vec::new();
        let mut lines = HashMap::new();
        while let Some(key) = self.item("", depth)? {
            let Some(mut entry) = self.item(key.text()?, depth)? else {
                break;
            };
            entry.line = key.line;
            if entry.key == "<<" {
                for mapping in entry.list().unwrap_or(std::slice::from_ref(&entry)) {
                    merged.extend_from_slice(mapping.entries()?);
                }
            } else if let Some(first) = lines.insert(entry.key.clone(), entry.line) {
                return Err(entry.mistake(format_args!("line {first} has set it already")));
            } else {
                entries.push(entry);
            }
        }
        for entry in merged {
            if lines.insert(entry.key.clone(), entry.line).is_none() {
                entries.push(entry);
            }
        }
        Ok(Content::Map(entries))
    }

    /// The parser refuses a control character without naming its line, and takes a no-break space for a letter.
    fn check_characters(&self) -> Result<()> {
        for (index, line) in self.lines.iter().enumerate().skip(self.start) {
            if line.contains(|it: char| it.is_control() && it != '\t') {
                return Err(self.mistake(index, "this line has a control character"));
            }
            let mut before_comment = line.chars().take_while(|it| *it != '#');
            if before_comment.any(|it| it == '\u{a0}') {
                return Err(self.mistake(index, "this line has a no-break space: use a plain one"));
            }
        }
        Ok(())
    }

    /// Refuses a line that is indented less than the first. The parser takes it for the end of the document.
    fn check_indentation(&self, root: &Item) -> Result<()> {
        let lines = self.lines.iter().enumerate().skip(self.start);
        let mut lines = lines.filter(|(_, line)| has_content(line) && !is_marker(line));
        let first = lines.next().map_or("", |(_, line)| *line);
        if root.children().is_empty() || first.trim().starts_with(['{', '[', '"']) {
            return Ok(());
        }
        match lines.find(|(_, line)| indentation(line) < indentation(first)) {
            Some((index, _)) => {
                Err(self.mistake(index, "this line is indented less than the first"))
            }
            None => Ok(()),
        }
    }

    fn syntax_error(&self, error: &sys::yaml::Error) -> Problem {
        let index = self.index(error.line);
        if self.lines[index].trim_start_matches(' ').starts_with('\t') {
            return self.mistake(index, "invalid YAML: indent with spaces, not with tabs");
        }
        // A missing colon or closing quote is noticed only on a later line.
        let is_unfinished =
            error.problem.ends_with("':'") || error.problem.ends_with("end of stream");
        let position = if is_unfinished {
            error.context_line
        } else {
            error.line
        };
        self.mistake(
            self.index(position),
            &format!("invalid YAML: {}", error.problem),
        )
    }

    /// The index of a line that the parser names.
    fn index(&self, position: u64) -> usize {
        let last = self.lines.len() - 1;
        usize::try_from(position).map_or(last, |it| last.min(self.start + it))
    }

    fn mistake(&self, index: usize, message: &str) -> Problem {
        Problem::new(self.source.line_within(index), message)
    }
}

fn size_of_tree(item: &Item) -> usize {
    let own = size_of::<Item>() + item.key.len() + item.text().map_or(0, str::len);
    own + item.children().iter().map(size_of_tree).sum::<usize>()
}
