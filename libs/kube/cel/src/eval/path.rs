//! Variables, field selections, indexes and conditionals.

use gocompat::quote::quote;

use super::{Evaluator, PER_CALL_LIMIT, constant, uncancelled};
use crate::activation::{Activation, Lazy};
use crate::error::{Error, Result, error, fail};
use crate::library::{literals, messages};
use crate::plan::{Key, Mode, Path, Root, Step};
use crate::schema::unescape;
use crate::value::{List, Value};

/// Bounds the recursion through `variables` that read each other.
const MAX_LAZY_HEIGHT: usize = 2_000;

/// How far a path has come. After an optional value or step, a missing key is no error.
enum Cursor<'a> {
    Plain(Value<'a>),
    Present(Value<'a>),
    Absent,
}

impl<'a> Evaluator<'a, '_> {
    pub(super) fn read(&mut self, path: &'a Path) -> Result<Value<'a>> {
        let value = uncancelled(self.resolve(path))?;
        if !matches!(path.root, Root::Conditional(_)) {
            self.charge(1)?;
        }
        value
    }

    pub(super) fn has(&mut self, path: &'a Path) -> Result<Value<'a>> {
        let cursor = uncancelled(self.walk(path))?;
        // cel-go refunds the start of every presence test, also of a conditional, which is free.
        if matches!(path.root, Root::Conditional(_)) {
            self.cost = self.cost.saturating_sub(1);
        }
        Ok(match cursor? {
            Cursor::Plain(presence) => presence,
            Cursor::Present(_) => true.into(),
            Cursor::Absent => false.into(),
        })
    }

    fn resolve(&mut self, path: &'a Path) -> Result<Value<'a>> {
        Ok(match self.walk(path)? {
            Cursor::Plain(value) => value,
            Cursor::Present(value) => Value::optional(Some(value)),
            Cursor::Absent => Value::Optional(None),
        })
    }

    fn walk(&mut self, path: &'a Path) -> Result<Cursor<'a>> {
        let mut cursor = self.start(&path.root)?;
        for step in &path.steps {
            cursor = match cursor {
                Cursor::Plain(container) if step.mode != Mode::Optional => {
                    self.required(&container, step)
                }
                Cursor::Plain(container) | Cursor::Present(container) => {
                    self.optional(&container, step)
                }
                Cursor::Absent => break,
            }?;
        }
        Ok(cursor)
    }

    fn start(&mut self, root: &'a Root) -> Result<Cursor<'a>> {
        let value = match root {
            Root::Variable(name) => variable(self.activation, name),
            Root::Slot(slot) => self.slot(*slot),
            Root::Computed(node) => self.eval(node),
            Root::Conditional(parts) => {
                let condition = self
                    .eval(&parts.0)?
                    .as_bool()
                    .ok_or(Error::NO_SUCH_OVERLOAD)?;
                return self.walk(if condition { &parts.1 } else { &parts.2 });
            }
        };
        Ok(match value? {
            Value::Optional(None) => Cursor::Absent,
            Value::Optional(Some(inner)) => Cursor::Present((*inner).clone()),
            plain => Cursor::Plain(plain),
        })
    }

    fn required(&mut self, container: &Value<'a>, step: &'a Step) -> Result<Cursor<'a>> {
        let key = uncancelled(self.key(step))?;
        let found = key.and_then(|key| match lookup(self.activation, container, &key)? {
            found if step.mode == Mode::Presence => Ok(found.is_some().into()),
            Some(value) => Ok(value),
            None => missing(container, &key),
        });
        self.charge(1)?;
        found.map(Cursor::Plain)
    }

    fn optional(&mut self, container: &Value<'a>, step: &'a Step) -> Result<Cursor<'a>> {
        let key = self.key(step)?;
        let Some(value) = lookup(self.activation, container, &key)? else {
            return Ok(Cursor::Absent);
        };
        self.charge(1)?;
        Ok(Cursor::Present(value))
    }

    fn key(&mut self, step: &'a Step) -> Result<Value<'a>> {
        match &step.key {
            Key::Constant(key) => Ok(constant(key)),
            Key::Computed(path) => self.resolve(path).and_then(literals::index),
        }
    }
}

fn variable<'a>(activation: &Activation<'a>, name: &str) -> Result<Value<'a>> {
    match activation.get(name) {
        Some(Value::Invalid(error)) => Err(error.clone()),
        Some(value) => Ok(value.clone()),
        None => fail!("no such attribute(s): {name}"),
    }
}

fn lookup<'a>(
    activation: &Activation<'a>,
    container: &Value<'a>,
    key: &Value<'a>,
) -> Result<Option<Value<'a>>> {
    match container {
        Value::Map(map) => Ok(map.get(key)?.or_else(|| map.fallback())),
        Value::List(list) => element(list, key),
        Value::Struct(object) => object.fields.get(key),
        Value::Variables => {
            let name = unescape(key.expect_str()?);
            let lazy = activation
                .lazy
                .iter()
                .rfind(|lazy| Some(lazy.name) == name.as_deref());
            lazy.map(|lazy| force(activation, lazy)).transpose()
        }
        _ => Ok(None),
    }
}

fn element<'a>(list: &List<'a>, key: &Value<'_>) -> Result<Option<Value<'a>>> {
    match key
        .as_whole_number()
        .and_then(|index| i64::try_from(index).ok())
    {
        Some(index) => usize::try_from(index)
            .ok()
            .filter(|index| *index < list.len())
            .map(|index| list.at(index))
            .transpose(),
        None if key.as_double().is_some() => {
            fail!("unsupported index value {} in list", key.plain())
        }
        None => fail!("unsupported index type '{}' in list", key.type_name()),
    }
}

fn missing<'a>(container: &Value<'_>, key: &Value<'_>) -> Result<Value<'a>> {
    match container {
        Value::List(_) => fail!("index out of bounds: {}", key.plain()),
        Value::Struct(object) => Ok(messages::unset_field(object, key)),
        _ => Err(Error::no_such_key(key.plain())),
    }
}

fn force<'a>(activation: &Activation<'a>, lazy: &Lazy<'a>) -> Result<Value<'a>> {
    if let Some(value) = lazy.value.get() {
        return value.clone();
    }
    let value = match lazy.program {
        Err(error) => fail!(
            "composited variable {} fails to compile: {error}",
            quote(lazy.name)
        ),
        Ok(program) => {
            let outer = activation.lazy_height.get();
            let height = outer + program.checked.height;
            let result = if height > MAX_LAZY_HEIGHT {
                fail!("max recursion depth exceeded")
            } else {
                activation.lazy_height.set(height);
                let evaluation = program.eval(activation, PER_CALL_LIMIT);
                activation.lazy_height.set(outer);
                activation
                    .lazy_cost
                    .set(activation.lazy_cost.get().saturating_add(evaluation.cost));
                evaluation.result
            };
            result.map_err(|error| {
                error!(
                    "composited variable {} fails to evaluate: {error}",
                    quote(lazy.name)
                )
            })
        }
    };
    lazy.value.get_or_init(|| value).clone()
}
