//! Turns the statements of a snippet into rules. A function that returns `None` has met something unsupported.

use std::collections::BTreeSet;
use std::sync::Arc;

use http::{HeaderName, StatusCode};
use regex::bytes::RegexBuilder;

use super::condition::Condition;
use super::directives;
use super::rules::{AddressRule, Block, Expression, Flag, Header, Location, Selector, Step};
use super::syntax::{self, Statement, Statements};
use crate::template::{MAX_TEXT, Template};
use crate::value;

/// The most expressions and headers of a snippet. Each costs memory, and time for every request.
const MAX_ITEMS: usize = 200;
const MAX_REGEX_SIZE: usize = 32 << 10;
/// These bound the length of a warning.
const MAX_NAME: usize = 40;
const MAX_SKIPPED: usize = 8;
/// The gateway's variables are read from these request headers.
const OWN_HEADERS: [&str; 3] = ["host", "x-forwarded-for", "x-forwarded-proto"];

/// Where a block stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Context {
    Server,
    Configuration,
    Location,
    Auth,
}

pub(super) struct Parsed {
    pub(super) block: Block,
    /// The names of directives that were left out, and deserve a warning.
    pub(super) skipped: BTreeSet<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Syntax(#[from] syntax::Error),
    #[error("its directive {name} is not supported as written ({advice})")]
    Unsupported { name: String, advice: &'static str },
    #[error("it has more than {MAX_ITEMS} expressions and headers")]
    TooManyItems,
}

struct Parser<'a> {
    statements: Statements<'a>,
    skipped: BTreeSet<String>,
    items: usize,
}

pub(super) fn parse(text: &str, context: Context) -> Result<Parsed, Error> {
    let mut parser = Parser {
        statements: Statements::new(text)?,
        skipped: BTreeSet::new(),
        items: 0,
    };
    Ok(Parsed {
        block: parser.block(context)?,
        skipped: parser.skipped,
    })
}

impl Parser<'_> {
    fn block(&mut self, context: Context) -> Result<Block, Error> {
        let mut block = Block::default();
        while let Some(statement) = self.statements.read()? {
            let name = statement.name.as_str();
            let arguments: Vec<&str> = statement.arguments.iter().map(String::as_str).collect();
            let error = || unsupported(name, context);
            if !statement.opens_block {
                self.directive(&mut block, context, name, &arguments)
                    .ok_or_else(error)?;
            } else if name == "location"
                && matches!(context, Context::Server | Context::Configuration)
            {
                block.locations.push(Arc::new(Location {
                    selector: self.selector(&arguments).ok_or_else(error)?,
                    block: self.block(Context::Location)?,
                }));
            } else if name == "if" && context != Context::Auth {
                block.steps.push(self.conditional(&arguments, context)?);
            } else {
                return Err(error());
            }
            if self.items > MAX_ITEMS {
                return Err(Error::TooManyItems);
            }
        }
        Ok(block)
    }

    /// Reads an `if` to the end of its block.
    fn conditional(&mut self, arguments: &[&str], context: Context) -> Result<Step, Error> {
        let error = || unsupported("if", context);
        let condition = Condition::parse(arguments, |it| self.expression(it)).ok_or_else(error)?;
        self.items += 1;
        let statement = self.statements.read()?.ok_or_else(error)?;
        let step = self.conditional_step(&statement).ok_or_else(error)?;
        if self.statements.read()?.is_some() {
            return Err(error());
        }
        Ok(Step::If(condition, Box::new(step)))
    }

    /// A `rewrite` that redirects, or a `return` that does not use the groups of the condition.
    fn conditional_step(&mut self, statement: &Statement) -> Option<Step> {
        let arguments: Vec<&str> = statement.arguments.iter().map(String::as_str).collect();
        if statement.opens_block {
            return None;
        }
        let step = self.step(&statement.name, &arguments)?;
        let is_supported = match &step {
            Step::Redirect(_, text) | Step::Respond(_, text) => !text.has_captures(),
            Step::Rewrite(_, _, flag) => matches!(flag, Flag::Redirect(_)),
            Step::If(..) => false,
        };
        is_supported.then_some(step)
    }

    fn step(&mut self, name: &str, arguments: &[&str]) -> Option<Step> {
        match (name, arguments) {
            ("return", _) => return_step(arguments),
            ("rewrite", [expression, target, flags @ ..]) => {
                rewrite_step(self.expression(expression)?, target, flags)
            }
            _ => None,
        }
    }

    fn directive(
        &mut self,
        block: &mut Block,
        context: Context,
        name: &str,
        arguments: &[&str],
    ) -> Option<()> {
        if name.starts_with("proxy_") || name.starts_with("grpc_") {
            return self.backend_directive(block, context, name, arguments);
        }
        match (name, arguments) {
            _ if context == Context::Auth => self.leave_out(name, arguments)?,
            ("return", _) | ("rewrite", [_, _, ..]) => {
                block.steps.push(self.step(name, arguments)?);
            }
            ("allow" | "deny", [clients]) => block.addresses.push(AddressRule {
                allows: name == "allow",
                network: match *clients {
                    "all" => None,
                    network => Some(value::network(network)?),
                },
            }),
            ("add_header", [header, text]) => {
                block.success_headers.push(self.header(header, text)?)
            }
            ("add_header", [header, text, "always"]) => {
                block.added_headers.push(self.header(header, text)?)
            }
            ("more_set_headers" | "more_clear_headers", [_, ..]) => {
                block
                    .replaced_headers
                    .extend(self.header_lines(name, arguments)?);
            }
            ("more_set_input_headers" | "more_clear_input_headers", [_, ..]) => {
                for header in self.header_lines(name, arguments)? {
                    if OWN_HEADERS.contains(&header.name.as_str()) {
                        self.skip(name);
                    } else {
                        block.input_headers.push(header);
                    }
                }
            }
            ("default_type", [text]) => block.content_type = Some(value::header(text)?),
            ("client_max_body_size", [size]) => block.body_size = Some(value::size(size)?),
            // It keeps noise out of the log, in many copied snippets.
            ("access_log", ["off"]) if context == Context::Location => {}
            _ => self.leave_out(name, arguments)?,
        }
        Some(())
    }

    fn backend_directive(
        &mut self,
        block: &mut Block,
        context: Context,
        name: &str,
        arguments: &[&str],
    ) -> Option<()> {
        let (_module, setting) = name.split_once('_')?;
        match (context, setting, arguments) {
            // Its author expects a backend, which a location does not have.
            (Context::Location, ..) => return None,
            _ if directives::is_needless(name, arguments) => {}
            (Context::Auth, "set_header", ["Content-Length", ""])
            | (Context::Auth, "pass_request_body", ["off"]) => {}
            // Each path of ingress-nginx sets headers of its own, and so inherits none.
            (Context::Server, "set_header", [_, _]) => self.skip(name),
            (_, "set_header", [header, text]) => {
                block.proxy_headers.push(self.header(header, text)?)
            }
            (_, "read_timeout", [time]) => block.read_timeout = Some(value::time(time)?),
            (Context::Auth, "send_timeout" | "connect_timeout", [_]) => self.skip(name),
            (_, "send_timeout", [time]) => block.send_timeout = Some(value::time(time)?),
            (_, "connect_timeout", [time]) => block.connect_timeout = Some(value::time(time)?),
            (Context::Server | Context::Configuration, "hide_header", [header]) => {
                block.hidden_headers.push(self.header_name(header)?);
            }
            _ => self.leave_out(name, arguments)?,
        }
        Some(())
    }

    fn leave_out(&mut self, name: &str, arguments: &[&str]) -> Option<()> {
        if directives::is_needless(name, arguments) {
            return Some(());
        }
        directives::is_dispensable(name, arguments).then(|| self.skip(name))
    }

    fn skip(&mut self, name: &str) {
        if self.skipped.len() < MAX_SKIPPED {
            self.skipped.insert(printable(name));
        }
    }

    fn selector(&mut self, arguments: &[&str]) -> Option<Selector> {
        let (modifier, text) = match *arguments {
            [modifier, text] => (modifier, text),
            [joined] => ["=", "~*", "~", ""]
                .into_iter()
                .find_map(|it| Some((it, joined.strip_prefix(it)?)))?,
            _ => return None,
        };
        match modifier {
            "~" => self.expression(text).map(Selector::Expression),
            "~*" => self
                .expression(&format!("(?i){text}"))
                .map(Selector::Expression),
            _ if !text.starts_with('/') => None,
            "=" => Some(Selector::Exact(text.to_owned())),
            "^~" => Some(Selector::PreferredPrefix(text.to_owned())),
            "" => Some(Selector::Prefix(text.to_owned())),
            _ => None,
        }
    }

    fn expression(&mut self, text: &str) -> Option<Expression> {
        self.items += 1;
        // These are literals in PCRE, but would be word boundaries and set operations here.
        let is_ambiguous = ["\\<", "\\>", "&&", "~~"]
            .iter()
            .any(|it| text.contains(it));
        if is_ambiguous || text.len() > MAX_TEXT {
            return None;
        }
        let mut builder = RegexBuilder::new(text);
        builder
            .size_limit(MAX_REGEX_SIZE)
            .dfa_size_limit(MAX_REGEX_SIZE);
        builder.unicode(false).build().ok().map(Expression)
    }

    /// The arguments of the headers-more module: each is `Name: value`, or a name to remove.
    fn header_lines(&mut self, directive: &str, lines: &[&str]) -> Option<Vec<Header>> {
        if directives::hides_guard(lines) {
            return None;
        }
        let clears = directive.starts_with("more_clear");
        let headers = lines.iter().map(|line| {
            let (name, text) = line.split_once(':').unwrap_or((line, ""));
            self.header(name.trim(), if clears { "" } else { text })
        });
        headers.collect()
    }

    fn header(&mut self, name: &str, text: &str) -> Option<Header> {
        Some(Header {
            name: self.header_name(name)?,
            value: Template::parse(&value::one_line(text))?,
        })
    }

    /// Options and wildcards are no names.
    fn header_name(&mut self, text: &str) -> Option<HeaderName> {
        self.items += 1;
        value::header_name(&value::token(text)?).filter(|_| !text.starts_with('-'))
    }
}

fn return_step(arguments: &[&str]) -> Option<Step> {
    let (code, text) = match *arguments {
        [url] if value::is_url(url) => ("302", url),
        // nginx closes the connection, which other requests may share here.
        ["444"] => ("403", ""),
        [code] => (code, ""),
        [code, text] => (code, text),
        _ => return None,
    };
    let status: StatusCode = code.parse().ok()?;
    match status.as_u16() {
        301..=303 | 307 | 308 => Some(Step::Redirect(status, Template::parse(text)?)),
        204 | 304 => Some(Step::Respond(status, Template::parse("")?)),
        200..=599 => Some(Step::Respond(status, Template::parse_lines(text)?)),
        _ => None,
    }
}

fn rewrite_step(expression: Expression, target: &str, flags: &[&str]) -> Option<Step> {
    let flag = match flags {
        ["permanent"] => Flag::Redirect(StatusCode::MOVED_PERMANENTLY),
        ["redirect"] => Flag::Redirect(StatusCode::FOUND),
        [] | ["last" | "break"] if value::is_url(target) => Flag::Redirect(StatusCode::FOUND),
        [] => Flag::Continue,
        ["last"] => Flag::Last,
        ["break"] => Flag::Break,
        _ => return None,
    };
    Some(Step::Rewrite(expression, Template::parse(target)?, flag))
}

fn unsupported(name: &str, context: Context) -> Error {
    let advice = if context == Context::Auth {
        "write only proxy_set_header with supported variables here; \
         use auth-response-headers for the service's headers, and another Ingress for open paths"
    } else {
        directives::advice(name)
    };
    Error::Unsupported {
        name: printable(name),
        advice,
    }
}

/// A name becomes part of a response header and of an Event.
fn printable(name: &str) -> String {
    name.escape_default().take(MAX_NAME).collect()
}
