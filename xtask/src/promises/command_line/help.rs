//! Parses help texts in the layouts of clap, etcd, etcdctl and etcdutl. Their wording does not affect the result.

/// A line that is indented further continues a description.
const FLAG_INDENT: usize = 6;
const COMMAND_INDENT: usize = 2;

/// What one help text names.
#[derive(Default)]
pub(super) struct Help {
    pub(super) commands: Vec<String>,
    /// The flags with their aliases, defaults, values and variables, in the notation of the list.
    pub(super) arguments: Vec<String>,
}

pub(super) fn parse(text: &str) -> Help {
    // The description before the usage is free text.
    let text = &text[text.find("Usage:").unwrap_or(0)..];
    let mut help = Help::default();
    let mut heading = "";
    let mut lines = text.lines().filter(|it| !it.trim().is_empty()).peekable();
    while let Some(line) = lines.next() {
        let row = line.trim();
        let head = row.split("  ").next().unwrap_or(row);
        if indent(line) == 0 {
            heading = line;
        } else if heading.starts_with("Usage") || heading.starts_with("Example") {
            continue;
        } else if is_flag(line) || heading == "Arguments:" {
            let mut block = vec![row];
            while let Some(next) = lines.next_if(|it| indent(it) > COMMAND_INDENT && !is_flag(it)) {
                block.push(next.trim());
            }
            help.arguments.extend(argument(head, &block));
        } else if indent(line) == COMMAND_INDENT
            && heading.ends_with(':')
            && (head != row || heading.ends_with("Commands:"))
        {
            help.commands.extend(names(head).map(str::to_owned));
        }
    }
    help
}

/// The entries of a flag or positional argument, from its first column and all its lines.
fn argument(head: &str, block: &[&str]) -> Vec<String> {
    let names = Vec::from_iter(names(head).filter(|it| it.starts_with('-')));
    let long = names.iter().find(|it| it.starts_with("--"));
    let name = *long.or(names.first()).unwrap_or(&"ARG");
    let text = block.join(" ");
    let mut entries = vec![name.to_owned()];
    let mut add = |sign: char, value: &str| {
        // A value with spaces is prose, such as "the host name".
        if !value.is_empty() && !value.contains(' ') {
            entries.push(format!("{name}{sign}{value}"));
        }
    };
    for alias in names.iter().filter(|it| **it != name) {
        add('|', alias);
    }
    add('=', enclosed(&text, "[default: ", ']').trim_matches('"'));
    add('=', enclosed(&text, "(default ", ')').trim_matches('"'));
    add('=', enclosed(head, " '", '\''));
    add('$', enclosed(&text, "[env: ", ']').trim_end_matches('='));
    for value in enclosed(&text, "[possible values: ", ']').split(", ") {
        if !matches!(value, "true" | "false") {
            add('?', value);
        }
    }
    for line in block.iter().skip_while(|it| **it != "Possible values:") {
        if let Some(row) = line.strip_prefix("- ") {
            add('?', row.split(':').next().unwrap_or(row));
        }
    }
    for (gate, rest) in block.iter().filter_map(|it| it.split_once("=true|false (")) {
        add('=', &format!("{gate}={}", enclosed(rest, "default=", ')')));
    }
    entries
}

/// The names in a first column such as `-o, --output <FORMAT>`.
fn names(head: &str) -> impl Iterator<Item = &str> {
    head.split(", ")
        .filter_map(|it| it.split([' ', '[', '=', '.']).next())
}

/// The text from the last `start` to the next `end` that ends a word, or nothing.
fn enclosed<'a>(text: &'a str, start: &str, end: char) -> &'a str {
    let rest = text.rsplit_once(start).map_or("", |(_, rest)| rest);
    let inner = rest.split_once(&format!("{end} ")).map(|(inner, _)| inner);
    inner.or(rest.strip_suffix(end)).unwrap_or_default()
}

fn is_flag(line: &str) -> bool {
    matches!(indent(line), COMMAND_INDENT | FLAG_INDENT) && line.trim_start().starts_with('-')
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
