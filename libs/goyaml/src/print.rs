//! The YAML emitter: layout and indentation. The rules are those of libyaml's emitter, which go-yaml adopted.

mod scalar;

use serde_json::{Map, Number, Value};

use self::scalar::{Analysis, Style};
use crate::order::order;
use crate::{float, lookalike};

/// A longer key is written in the explicit form, after a question mark.
const SIMPLE_KEY_MAX: usize = 128;
/// The indentation per level.
const STEP: usize = 2;

pub(super) fn print(value: &Value) -> String {
    let mut printer = Printer {
        out: String::new(),
        column: 0,
        whitespace: true,
        indention: true,
    };
    printer.node(value, Position::ROOT);
    if printer.column > 0 {
        printer.line();
    }
    printer.out
}

/// The output and the emitter's state.
pub(super) struct Printer {
    pub(super) out: String,
    /// Characters in the last line.
    pub(super) column: usize,
    /// The last character is white space.
    whitespace: bool,
    /// The last line has nothing but white space and `-`, `?`, `:`.
    indention: bool,
}

/// The context of a value.
#[derive(Clone, Copy)]
struct Position {
    /// The parent's indentation; `None` at the root.
    indent: Option<usize>,
    /// It is a value, or a key, of a map.
    in_map: bool,
    /// It is a key in one line with its value.
    key: bool,
}

impl Position {
    const ROOT: Self = Self {
        indent: None,
        in_map: false,
        key: false,
    };
}

impl Printer {
    fn node(&mut self, value: &Value, position: Position) {
        match value {
            Value::Null => self.word("null", position),
            Value::Bool(value) => self.word(if *value { "true" } else { "false" }, position),
            Value::Number(number) => self.word(&number_text(number), position),
            Value::String(text) => self.text(text, position),
            Value::Array(items) if items.is_empty() => self.mark("[]", false),
            Value::Array(items) => self.list(items, position),
            Value::Object(map) if map.is_empty() => self.mark("{}", false),
            Value::Object(map) => self.map(map, position),
        }
    }

    fn list(&mut self, items: &[Value], position: Position) {
        let indent = match position.indent {
            None => 0,
            // List items are not indented below their key.
            Some(indent) if position.in_map && !self.indention => indent,
            Some(indent) => indent + STEP,
        };
        let position = Position {
            indent: Some(indent),
            in_map: false,
            key: false,
        };
        for item in items {
            self.indent(indent);
            self.mark("-", true);
            self.node(item, position);
        }
    }

    fn map(&mut self, map: &Map<String, Value>, position: Position) {
        let indent = position.indent.map_or(0, |indent| indent + STEP);
        let mut position = Position {
            indent: Some(indent),
            in_map: true,
            key: false,
        };
        let mut entries: Vec<(&String, &Value)> = map.iter().collect();
        entries.sort_by(|(a, _), (b, _)| order(a, b));
        for (key, value) in entries {
            self.indent(indent);
            position.key = key.len() <= SIMPLE_KEY_MAX && !key.contains(['\n', '\r']);
            if position.key {
                self.key(key, position);
                position.key = false;
                self.put(":");
                self.whitespace = false;
                self.indention = false;
            } else {
                self.mark("?", true);
                self.key(key, position);
                self.indent(indent);
                self.mark(":", true);
            }
            self.node(value, position);
        }
    }

    /// A mark such as `-`, with a space before it if there is none.
    fn mark(&mut self, mark: &str, indention: bool) {
        self.space();
        self.put(mark);
        self.whitespace = false;
        self.indention = self.indention && indention;
    }

    fn word(&mut self, word: &str, position: Position) {
        self.scalar(word, Style::Plain, position);
    }

    /// A key, in one line with its value or not.
    fn key(&mut self, key: &str, position: Position) {
        if key == "<<" {
            // Unquoted, it would be a merge key.
            self.scalar(key, Style::Double, position);
        } else {
            self.text(key, position);
        }
    }

    fn text(&mut self, text: &str, position: Position) {
        let style = if text.contains('\n') {
            Style::Literal
        } else if lookalike::is_plainly_text(text) {
            Style::Plain
        } else {
            Style::Double
        };
        self.scalar(text, style, position);
    }

    fn scalar(&mut self, text: &str, preferred: Style, position: Position) {
        let style = Analysis::of(text).style(preferred, position.key);
        let indent = position.indent.map_or(STEP, |indent| indent + STEP);
        self.space();
        // A key is not broken into lines.
        let breaks = (!position.key).then_some(indent);
        match style {
            Style::Plain => self.plain(text, breaks),
            Style::Single => self.single(text, breaks),
            Style::Double => self.double(text, breaks),
            Style::Literal => self.literal(text, indent),
        }
        // A literal text may end with the end of a line.
        let ended = style == Style::Literal && text.ends_with('\n');
        self.whitespace = ended;
        self.indention = ended;
    }

    /// Begins a line of this indent, unless this is the beginning of one.
    pub(super) fn indent(&mut self, indent: usize) {
        let used = self.column > indent || self.column == indent && !self.whitespace;
        if !self.indention || used {
            self.line();
        }
        while self.column < indent {
            self.put(" ");
        }
        self.whitespace = true;
        self.indention = true;
    }

    fn space(&mut self) {
        if !self.whitespace {
            self.put(" ");
        }
    }

    pub(super) fn line(&mut self) {
        self.out.push('\n');
        self.column = 0;
        self.whitespace = true;
        self.indention = true;
    }

    pub(super) fn put(&mut self, text: &str) {
        self.out.push_str(text);
        self.column += text.chars().count();
    }

    pub(super) fn put_char(&mut self, char: char) {
        self.out.push(char);
        self.column += 1;
    }

    /// Begins a line within a text.
    pub(super) fn fold(&mut self, indent: usize) {
        self.line();
        self.indent(indent);
    }
}

fn number_text(number: &Number) -> String {
    match number.as_f64() {
        Some(value) if number.is_f64() => float::general(value),
        _ => number.to_string(),
    }
}
