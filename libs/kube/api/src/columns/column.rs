//! Table columns: their definitions, the sources of their cells, and the columns that several kinds share.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::get::{Get as _, joined, texts};
use super::{RowContext, age, labels};

/// A column of a table (`TableColumnDefinition`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The column's header.
    pub name: Cow<'static, str>,
    /// The type of its cells, an OpenAPI type or `date`.
    pub kind: Cow<'static, str>,
    /// The format of its cells; `name` is that of the column that names the object.
    pub format: Cow<'static, str>,
    /// The description in the column definition.
    pub description: Cow<'static, str>,
    /// Priority 0 is always shown, higher ones only with `-o wide`.
    pub priority: i32,
}

impl Column {
    /// Encodes the column definition.
    #[must_use]
    pub fn to_value(&self) -> Value {
        json!({
            "name": self.name,
            "type": self.kind,
            "format": self.format,
            "description": self.description,
            "priority": self.priority,
        })
    }
}

/// A column of a built-in kind, with the source of its cells.
#[derive(Clone, Copy, Debug)]
pub(super) struct Spec {
    name: &'static str,
    kind: &'static str,
    format: &'static str,
    description: &'static str,
    priority: i32,
    cell: Cell,
}

/// Where a cell comes from. The first argument is a dotted path in the object, or a function of the object.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cell {
    Text(&'static str),
    /// The text, or the second argument if it is empty.
    TextOr(&'static str, &'static str),
    /// The text, or the second argument if the field is absent.
    GivenOr(&'static str, &'static str),
    /// The time since a timestamp, or the second argument if the field is absent.
    SinceOr(&'static str, &'static str),
    Int(&'static str),
    /// Whether the field is `true`.
    Is(&'static str),
    /// The length of a list.
    Len(&'static str),
    /// A list of texts, with commas.
    Joined(&'static str),
    /// This field of each item of a list, with commas.
    Each(&'static str, &'static str),
    Labels(&'static str),
    Selector(&'static str),
    With(fn(&Value) -> String),
    InContext(fn(&Value, &RowContext<'_>) -> String),
    Json(fn(&Value) -> Value),
    /// Pushes the next cells too, which share its work. Their columns say [`Cell::Above`].
    Several(fn(&Value, &RowContext<'_>, &mut Vec<Value>)),
    Above,
}

impl Spec {
    /// Marks the column as shown only with `-o wide`.
    pub(super) const fn wide(self) -> Self {
        Self {
            priority: 1,
            ..self
        }
    }

    /// The same column with other cells.
    pub(super) const fn showing(self, cell: Cell) -> Self {
        Self { cell, ..self }
    }

    pub(super) fn definition(&self) -> Column {
        Column {
            name: self.name.into(),
            kind: self.kind.into(),
            format: self.format.into(),
            description: self.description.into(),
            priority: self.priority,
        }
    }

    pub(super) fn push_cell(
        &self,
        object: &Value,
        context: &RowContext<'_>,
        cells: &mut Vec<Value>,
    ) {
        let cell: Value = match self.cell {
            Cell::Text(path) => object.text(path).into(),
            Cell::TextOr(path, empty) => object.text_or(path, empty).into(),
            Cell::GivenOr(path, absent) => object.given(path).unwrap_or(absent).into(),
            Cell::SinceOr(path, absent) => match object.at(path) {
                Value::Null => absent.into(),
                time => age::since(time.as_str().unwrap_or_default(), context.now).into(),
            },
            Cell::Int(path) => object.int(path).into(),
            Cell::Is(path) => object.is(path).into(),
            Cell::Len(path) => object.list(path).len().into(),
            Cell::Joined(path) => texts(object.list(path)).into(),
            Cell::Each(path, field) => joined(object.list(path), field).into(),
            Cell::Labels(path) => labels::labels(object.at(path)).into(),
            Cell::Selector(path) => labels::selector(object.at(path)).into(),
            Cell::With(text) => text(object).into(),
            Cell::InContext(text) => text(object, context).into(),
            Cell::Json(value) => value(object),
            Cell::Several(push) => return push(object, context, cells),
            Cell::Above => return,
        };
        cells.push(cell);
    }
}

/// A column of texts.
pub(super) const fn text(name: &'static str, cell: Cell, description: &'static str) -> Spec {
    Spec {
        name,
        kind: "string",
        format: "",
        description,
        priority: 0,
        cell,
    }
}

/// A column of names.
pub(super) const fn named(name: &'static str, cell: Cell, description: &'static str) -> Spec {
    Spec {
        format: "name",
        ..text(name, cell, description)
    }
}

/// A column of integers.
pub(super) const fn integer(name: &'static str, cell: Cell, description: &'static str) -> Spec {
    Spec {
        kind: "integer",
        ..text(name, cell, description)
    }
}

/// A column of `true` and `false`.
pub(super) const fn boolean(name: &'static str, cell: Cell, description: &'static str) -> Spec {
    Spec {
        kind: "boolean",
        ..text(name, cell, description)
    }
}

pub(super) const NAME: Spec = named(
    "Name",
    Cell::Text("metadata.name"),
    "The name of the object, unique in its namespace.",
);

pub(super) const AGE: Spec = text(
    "Age",
    Cell::SinceOr("metadata.creationTimestamp", "<unknown>"),
    "The time since the object was created.",
);

/// A missing time is Go's zero time.
pub(super) const CREATED: Spec = Spec {
    kind: "date",
    ..text(
        "Created At",
        Cell::TextOr("metadata.creationTimestamp", "0001-01-01T00:00:00Z"),
        "When the object was created.",
    )
};

pub(super) const CONTAINERS: Spec = text(
    "Containers",
    Cell::Each("spec.template.spec.containers", "name"),
    "The names of the containers of the template.",
)
.wide();

pub(super) const IMAGES: Spec = text(
    "Images",
    Cell::Each("spec.template.spec.containers", "image"),
    "The images of the containers of the template.",
)
.wide();

pub(super) const SELECTOR: Spec = text(
    "Selector",
    Cell::Selector("spec.selector"),
    "The label selector for pods.",
)
.wide();
