//! Translation of a Go regular expression to the syntax of the `regex` crate, in one pass without recursion.

use super::class;
use super::escape::{SyntaxError, code_point, consumed, eat, error, next};

/// The deepest nesting of groups. The `regex` crate compiles recursively.
pub(super) const MAX_DEPTH: u32 = 100;

/// Go's limit on a repeat count, and on the product of nested ones.
const MAX_REPEAT: u32 = 1000;

/// Translates a pattern. Its Unicode classes keep only the members of `alphabet`, if that has any.
pub(super) fn translate(pattern: &str, alphabet: &str) -> Result<String, SyntaxError> {
    if pattern.len() > super::PATTERN_BYTES_MAX {
        return Err(error("expression too large", "more than 64 KiB"));
    }
    let mut parser = Parser {
        pattern,
        rest: pattern,
        alphabet,
        out: String::with_capacity(pattern.len() * 2),
        operand: None,
        repeats: 1,
        enclosing: Vec::new(),
    };
    while !parser.rest.is_empty() {
        parser.step()?;
    }
    if !parser.enclosing.is_empty() {
        return Err(error("missing closing )", pattern));
    }
    Ok(parser.out)
}

struct Parser<'a> {
    pattern: &'a str,
    rest: &'a str,
    alphabet: &'a str,
    out: String,
    /// The repeat product of what a repetition operator would apply to, if there is anything.
    operand: Option<u32>,
    /// The largest repeat product in the current group.
    repeats: u32,
    /// That of each group around it.
    enclosing: Vec<u32>,
}

impl Parser<'_> {
    fn step(&mut self) -> Result<(), SyntaxError> {
        const ASSERTIONS: [(&str, &str); 7] = [
            (".", "."),
            ("^", "^"),
            ("$", "$"),
            (r"\A", r"\A"),
            (r"\z", r"\z"),
            (r"\b", r"(?-u:\b)"),
            (r"\B", r"(?-u:\B)"),
        ];
        if self.repetition()? {
            return Ok(());
        }
        let rest = &mut self.rest;
        if rest.starts_with('(') {
            self.open_group()?;
        } else if eat(rest, ")") {
            let outer = self.enclosing.pop();
            let outer = outer.ok_or_else(|| error("unexpected )", self.pattern))?;
            self.out.push(')');
            self.operand = Some(self.repeats);
            self.repeats = self.repeats.max(outer);
        } else if eat(rest, "|") {
            self.out.push('|');
            self.operand = None;
        } else if eat(rest, r"\Q") {
            let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
            *rest = after;
            quoted.chars().for_each(|it| self.literal(it.into()));
        } else if let Some((_, text)) = ASSERTIONS.iter().find(|(go, _)| eat(rest, go)) {
            self.atom(text);
        } else if let Some(class) = class::read(rest)? {
            match !self.alphabet.is_empty() && super::has_unicode_class(&class) {
                true => self.atom(&format!("[{class}&&[{}]]", self.alphabet)),
                false => self.atom(&class),
            }
        } else {
            let code = code_point(rest)?;
            self.literal(code);
        }
        Ok(())
    }

    fn atom(&mut self, text: &str) {
        self.out.push_str(text);
        self.operand = Some(1);
    }

    fn literal(&mut self, code: u32) {
        match char::from_u32(code) {
            Some(plain) if plain.is_alphanumeric() => self.atom(plain.encode_utf8(&mut [0; 4])),
            Some(_) => self.atom(&format!(r"\x{{{code:x}}}")),
            None => self.atom(class::NOTHING),
        }
    }

    /// Reads a repetition operator, or returns `false` if none follows.
    fn repetition(&mut self) -> Result<bool, SyntaxError> {
        let start = self.rest;
        let Some(count) = operator(&mut self.rest)? else {
            return Ok(false);
        };
        let text = consumed(start, self.rest);
        let missing = || error("missing argument to repetition operator", text);
        let product = self.operand.ok_or_else(missing)? * count;
        if product > MAX_REPEAT {
            return Err(error("invalid repeat count", text));
        }
        if operator(&mut self.rest)?.is_some() {
            let both = consumed(start, self.rest);
            return Err(error("invalid nested repetition operator", both));
        }
        self.out.push_str(text);
        self.repeats = self.repeats.max(product);
        Ok(true)
    }

    /// Reads the start of a group, or flags. Nothing uses submatches, so no group captures.
    fn open_group(&mut self) -> Result<(), SyntaxError> {
        let start = self.rest;
        let rest = &mut self.rest;
        self.operand = None;
        let mut flags = String::new();
        let is_named =
            |rest: &mut &str, prefix: &str| rest.len() > prefix.len() && eat(rest, prefix);
        if is_named(rest, "(?P<") || is_named(rest, "(?<") {
            const BAD_NAME: &str = "invalid named capture";
            let (name, after) = rest.split_once('>').ok_or_else(|| error(BAD_NAME, start))?;
            *rest = after;
            if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                return Err(error(BAD_NAME, consumed(start, after)));
            }
        } else if eat(rest, "(?") {
            let found = read_flags(rest);
            let unsupported = || error("invalid or unsupported Perl syntax", consumed(start, rest));
            flags = found.ok_or_else(unsupported)?;
            if consumed(start, rest).ends_with(')') {
                if !flags.is_empty() {
                    self.out.extend(["(?", &flags, ")"]);
                }
                return Ok(());
            }
        } else {
            next(rest);
        }
        if self.enclosing.len() >= MAX_DEPTH as usize {
            return Err(error("expression nests too deeply", self.pattern));
        }
        self.enclosing.push(std::mem::replace(&mut self.repeats, 1));
        self.out.extend(["(?", &flags, ":"]);
        Ok(())
    }
}

/// Reads flags and the `:` or `)` after them. Go allows a flag to be named twice, and the last one counts.
fn read_flags(rest: &mut &str) -> Option<String> {
    let (mut set, mut cleared) = (String::new(), None::<String>);
    loop {
        match next(rest)? {
            flag @ ('i' | 'm' | 's' | 'U') => {
                set.retain(|other| other != flag);
                let list = cleared.as_mut().unwrap_or(&mut set);
                list.retain(|other| other != flag);
                list.push(flag);
            }
            '-' if cleared.is_none() => cleared = Some(String::new()),
            ':' | ')' => {
                return match cleared {
                    None => Some(set),
                    Some(cleared) => (!cleared.is_empty()).then(|| format!("{set}-{cleared}")),
                };
            }
            _ => return None,
        }
    }
}

/// Reads a repetition operator with its non-greedy mark, and returns how many copies of the operand it needs.
fn operator(rest: &mut &str) -> Result<Option<u32>, SyntaxError> {
    let start = *rest;
    let count = if ["*", "+", "?"].into_iter().any(|it| eat(rest, it)) {
        1
    } else if let Some((min, max, after)) = counts(start) {
        *rest = after;
        if max > MAX_REPEAT || min > max {
            return Err(error("invalid repeat count", consumed(start, after)));
        }
        max
    } else {
        return Ok(None);
    };
    eat(rest, "?");
    Ok(Some(count))
}

/// Parses `{n}`, `{n,}` (as `{n}`) or `{n,m}`. Any other brace is a literal.
fn counts(text: &str) -> Option<(u32, u32, &str)> {
    let number = |rest: &mut &str| {
        let (digits, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
        *rest = after;
        let is_number = digits == "0" || !(digits.is_empty() || digits.starts_with('0'));
        is_number.then(|| digits.parse().unwrap_or(u32::MAX))
    };
    let mut rest = text.strip_prefix('{')?;
    let min = number(&mut rest)?;
    let has_max = eat(&mut rest, ",") && !rest.starts_with('}');
    let max = if has_max { number(&mut rest)? } else { min };
    Some((min, max, rest.strip_prefix('}')?))
}
