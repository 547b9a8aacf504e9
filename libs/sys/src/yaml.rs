//! A safe interface to libyaml's event parser.
//!
//! Kubernetes reads YAML with a port of libyaml, so this parser accepts the same documents and words its errors alike.
//! The safe parsers either follow YAML 1.2, which rejects documents that Kubernetes accepts, or panic on some input.
#![allow(unsafe_code, reason = "libyaml has a C interface")]

use std::ffi::CStr;
use std::marker::PhantomData;
use std::mem::MaybeUninit;

use unsafe_libyaml_norway as unsafe_libyaml;

/// A parser event.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A scalar, with its escapes and line folding resolved.
    Scalar {
        /// The value.
        text: String,
        /// The resolved tag, such as `tag:yaml.org,2002:str`.
        tag: Option<String>,
        /// Whether it is neither quoted nor a block scalar.
        is_plain: bool,
        /// Whether it is in double quotes.
        is_double_quoted: bool,
        /// Its anchor.
        anchor: Option<String>,
    },
    /// A reference to an anchor, which may not exist.
    Alias(String),
    /// The start of a sequence, with its anchor.
    Sequence(Option<String>),
    /// The start of a mapping, with its anchor.
    Mapping(Option<String>),
    /// The end of a sequence or mapping.
    End,
}

/// A syntax or encoding error.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Error {
    /// libyaml's description.
    pub problem: String,
    /// Whether the input could not be split into tokens, as opposed to tokens in the wrong order.
    pub is_lexical: bool,
    /// The line of the problem, from 0.
    pub line: u64,
    /// The line in which the construct with the problem starts, from 0.
    pub context_line: u64,
}

/// Parses the first document of UTF-8 or UTF-16 input. Yields each event with its line, from 0, and ends after an error.
#[derive(Debug)]
pub struct Parser<'input> {
    /// From `Box::into_raw`. The parser points to itself, so it must not move.
    raw: *mut unsafe_libyaml::yaml_parser_t,
    is_done: bool,
    input: PhantomData<&'input [u8]>,
}

impl<'input> Parser<'input> {
    /// Creates a parser.
    #[must_use]
    pub fn new(input: &'input [u8]) -> Self {
        let raw = Box::into_raw(Box::<unsafe_libyaml::yaml_parser_t>::new_uninit()).cast();
        // SAFETY: `raw` is valid for writes, and initialization sets all of it; it aborts if memory runs out. The
        // parser keeps a pointer to `input`, which `'input` keeps alive.
        unsafe {
            assert!(unsafe_libyaml::yaml_parser_initialize(raw).ok);
            unsafe_libyaml::yaml_parser_set_input_string(raw, input.as_ptr(), input.len() as u64);
        }
        Self {
            raw,
            is_done: false,
            input: PhantomData,
        }
    }

    fn error(&self) -> Error {
        // SAFETY: the parser is initialized, and no call into libyaml is in progress.
        let parser = unsafe { &*self.raw };
        Error {
            // SAFETY: `problem` is null or a static C string.
            problem: unsafe { string(parser.problem.cast()) }.unwrap_or_default(),
            is_lexical: parser.error == unsafe_libyaml::YAML_SCANNER_ERROR,
            line: parser.problem_mark.line,
            context_line: parser.context_mark.line,
        }
    }
}

impl Iterator for Parser<'_> {
    type Item = Result<(Event, u64), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.is_done {
            let mut raw = MaybeUninit::uninit();
            // SAFETY: the parser is initialized and has not failed, and `raw` is valid for writes.
            if !unsafe { unsafe_libyaml::yaml_parser_parse(self.raw, raw.as_mut_ptr()) }.ok {
                self.is_done = true;
                return Some(Err(self.error()));
            }
            // SAFETY: a successful call has initialized the event.
            let mut raw = unsafe { raw.assume_init() };
            let (kind, line) = (raw.type_, raw.start_mark.line);
            // SAFETY: the event comes from the parser. It is copied before it is freed, and not used afterwards.
            let event = unsafe {
                let event = copy(&raw);
                unsafe_libyaml::yaml_event_delete(&raw mut raw);
                event
            };
            if let Some(event) = event {
                return Some(Ok((event, line)));
            }
            self.is_done = !matches!(
                kind,
                unsafe_libyaml::YAML_STREAM_START_EVENT | unsafe_libyaml::YAML_DOCUMENT_START_EVENT
            );
        }
        None
    }
}

impl Drop for Parser<'_> {
    fn drop(&mut self) {
        // SAFETY: the parser is initialized, was allocated as this type of box, and is not used again.
        unsafe {
            unsafe_libyaml::yaml_parser_delete(self.raw);
            drop(Box::from_raw(
                self.raw
                    .cast::<MaybeUninit<unsafe_libyaml::yaml_parser_t>>(),
            ));
        }
    }
}

/// Copies the event of a node.
///
/// # Safety
/// The event must come from the parser, and not have been deleted.
unsafe fn copy(event: &unsafe_libyaml::yaml_event_t) -> Option<Event> {
    // SAFETY: `type_` selects the member of the union. Anchors and tags are null or C strings, and a scalar's value is
    // an allocation of at least `length` bytes.
    unsafe {
        Some(match event.type_ {
            unsafe_libyaml::YAML_SCALAR_EVENT => {
                let scalar = event.data.scalar;
                let value = std::slice::from_raw_parts(scalar.value, scalar.length as usize);
                Event::Scalar {
                    text: String::from_utf8_lossy(value).into_owned(),
                    tag: string(scalar.tag),
                    is_plain: scalar.style == unsafe_libyaml::YAML_PLAIN_SCALAR_STYLE,
                    is_double_quoted: scalar.style
                        == unsafe_libyaml::YAML_DOUBLE_QUOTED_SCALAR_STYLE,
                    anchor: string(scalar.anchor),
                }
            }
            unsafe_libyaml::YAML_ALIAS_EVENT => {
                Event::Alias(string(event.data.alias.anchor).unwrap_or_default())
            }
            unsafe_libyaml::YAML_SEQUENCE_START_EVENT => {
                Event::Sequence(string(event.data.sequence_start.anchor))
            }
            unsafe_libyaml::YAML_MAPPING_START_EVENT => {
                Event::Mapping(string(event.data.mapping_start.anchor))
            }
            unsafe_libyaml::YAML_SEQUENCE_END_EVENT | unsafe_libyaml::YAML_MAPPING_END_EVENT => {
                Event::End
            }
            _ => return None,
        })
    }
}

/// # Safety
/// `pointer` must be null or a C string.
unsafe fn string(pointer: *const u8) -> Option<String> {
    (!pointer.is_null()).then(|| {
        // SAFETY: by the caller's promise, since it is not null.
        unsafe { CStr::from_ptr(pointer.cast()) }
            .to_string_lossy()
            .into_owned()
    })
}
