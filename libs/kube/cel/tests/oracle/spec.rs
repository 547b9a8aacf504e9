//! The conformance tests of github.com/google/cel-spec, from the directory in `PINTLE_CEL_SPEC`.
//!
//! Every test that can be declared in Kubernetes' environment must have the outcome that it has there. Those that
//! then still fail are counted by the reason.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;

use cel::{Activation, Env, PER_CALL_LIMIT, Program, Type};
use serde_json::json;

use crate::textproto::Node;
use crate::{outcome, program};

const MESSAGES: &str = "uses the specification's protobuf messages or enums";

/// A name, a type in prefix notation, and an expression for the value.
type Variable = (String, Vec<&'static str>, Option<String>);

#[test]
fn conformance_tests_pass() {
    let Some(directory) = std::env::var_os("PINTLE_CEL_SPEC") else {
        return harness::skipped("PINTLE_CEL_SPEC is not set to cel-spec's tests/simple/testdata");
    };
    let paths = std::fs::read_dir(directory)
        .expect("list the tests")
        .map(|entry| entry.expect("list the tests").path());
    let files: Vec<Node> = paths
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == "textproto")
        })
        .map(|path| Node::parse(&std::fs::read_to_string(path).expect("read the tests")))
        .collect();
    let mut verdicts = BTreeMap::<&str, Vec<String>>::new();
    let (mut requests, mut compared) = (Vec::new(), Vec::new());
    for (file, test) in files.iter().flat_map(|file| {
        file.all("section")
            .flat_map(|section| section.all("test"))
            .map(move |test| (file, test))
    }) {
        let (name, expression) = (
            format!("{}/{}", text(file, "name"), text(test, "name")),
            text(test, "expr"),
        );
        let verdict = match variables(test) {
            Err(reason) => reason,
            Ok(variables) => {
                let ours = evaluate(expression, &variables);
                let failure = || (!passes(test, &ours)).then(|| reason(test, &ours));
                let verdict = missing_feature(expression, &ours)
                    .or_else(failure)
                    .unwrap_or("passes");
                let declare = |(name, ty, value): &Variable| json!({"name": name, "type": ty, "value": value});
                requests.push(json!({"expression": expression, "extended": true, "runs": 50, "variables": variables.iter().map(declare).collect::<Vec<_>>()}));
                compared.push((name.clone(), verdict, ours));
                verdict
            }
        };
        verdicts.entry(verdict).or_default().push(name);
    }
    assert!(!compared.is_empty(), "found no tests");
    let mut differences = String::new();
    for ((name, verdict, ours), theirs) in compared.iter().zip(program::ask(&requests)) {
        if !theirs.contains(ours) && *verdict != MESSAGES && !program::panicked(&theirs[0]) {
            writeln!(
                differences,
                "{name}\n    ours: {ours}\n  theirs: {}",
                theirs[0]
            )
            .expect("write to a string");
        }
    }
    for (verdict, names) in &verdicts {
        say(&format!(
            "{:5} {verdict}{}\n",
            names.len(),
            if names.len() <= 30 {
                format!(": {}", names.join(" "))
            } else {
                String::new()
            }
        ));
    }
    assert!(differences.is_empty(), "{differences}");
}

fn evaluate(expression: &str, variables: &[Variable]) -> String {
    let declare = |env: Env, (name, ty, _): &Variable| {
        env.variable(name, parse_type(&mut ty.iter().copied()))
    };
    let env = variables.iter().fold(outcome::env(true), declare);
    let programs: Vec<(&str, Program)> = variables
        .iter()
        .filter_map(|(name, _, value)| Some((name.as_str(), compile(value.as_ref()?))))
        .collect();
    let bindings: Vec<_> = programs
        .iter()
        .map(|(name, program)| (*name, constant(program)))
        .collect();
    outcome::outcome(&env, expression, &bindings)
}

fn passes(test: &Node, outcome: &str) -> bool {
    let evaluated = outcome
        .split_once(", estimate ")
        .and_then(|(ty, rest)| Some((ty, rest.split_once(": ")?.1)));
    if test
        .get("eval_error")
        .or(test.get("any_eval_errors"))
        .is_some()
    {
        // Kubernetes always checks types and literals, and so finds some errors earlier.
        return evaluated.is_none_or(|(_, result)| result.starts_with("error: "));
    }
    let (Some((ty, result)), typed) = (evaluated, test.get("typed_result")) else {
        return false;
    };
    let deduced = typed.and_then(|typed| typed.get("deduced_type"));
    let type_holds = deduced.is_none_or(|deduced| {
        type_words(deduced)
            .is_some_and(|words| parse_type(&mut words.into_iter()).to_string() == ty)
    });
    let expected = test
        .get("value")
        .or(typed.and_then(|typed| typed.get("result")))
        .map_or(Some("true".to_owned()), source);
    type_holds
        && (is_set(test, "check_only")
            || expected.is_some_and(|expected| constant(&compile(&expected)).to_string() == result))
}

/// A test that expects an error does not pass by naming something that Kubernetes lacks.
fn missing_feature(expression: &str, outcome: &str) -> Option<&'static str> {
    let mentions = |words: &[&str]| {
        outcome.contains("undeclared reference")
            && words.iter().any(|word| expression.contains(word))
    };
    if mentions(&[
        "TestAllTypes",
        "TestRequired",
        "GlobalEnum",
        "cel.expr.",
        "protobuf.Any",
        "protobuf.Empty",
        "protobuf.FieldMask",
    ]) {
        return Some(MESSAGES);
    }
    mentions(&[
        "math.",
        "base64.",
        "cel.block",
        "cel.iterVar",
        "cel.index",
        "proto.",
    ])
    .then_some("uses the math, encoder, block or protobuf library")
}

fn reason(test: &Node, outcome: &str) -> &'static str {
    let mentions = |words: &[&str]| words.iter().any(|word| text(test, "expr").contains(word));
    match outcome {
        _ if test.get("container").is_some() => "needs a container",
        _ if outcome.contains("expected type") && !outcome.contains("no matching overload") => {
            "has a list or map literal of mixed types"
        }
        _ if outcome.starts_with("ERROR") && is_set(test, "disable_check") => {
            "needs the type checker switched off"
        }
        _ if mentions(&[".format(", ".reverse()"]) => "needs a later version of the string library",
        _ => "fails in the same way in Kubernetes",
    }
}

fn variables(test: &Node) -> Result<Vec<Variable>, &'static str> {
    let variable = |declaration: &Node| {
        let name = text(declaration, "name");
        let ty = declaration
            .get("ident")
            .ok_or("declares a function")?
            .get("type")
            .and_then(type_words)
            .ok_or(MESSAGES)?;
        let binding = test
            .all("bindings")
            .find(|binding| text(binding, "key") == name);
        let value = binding.map(|binding| {
            binding
                .get("value")
                .and_then(|value| source(value.get("value")?))
                .ok_or(MESSAGES)
        });
        Ok((name.to_owned(), ty, value.transpose()?))
    };
    test.all("type_env").map(variable).collect()
}

fn type_words(ty: &Node) -> Option<Vec<&'static str>> {
    let nested = |word, parts: &[Option<&Node>]| {
        parts.iter().try_fold(vec![word], |words, part| {
            Some([words, type_words((*part)?)?].concat())
        })
    };
    let (kind, of) = ty.only()?;
    Some(vec![match (kind, of.text()) {
        ("list_type", _) => return nested("list", &[of.get("elem_type")]),
        ("map_type", _) => return nested("map", &[of.get("key_type"), of.get("value_type")]),
        ("wrapper", _) => return Some(vec!["wrapper", scalar(of.text())?]),
        ("abstract_type", _) if text(of, "name") == "optional_type" => {
            return nested("optional", &[of.get("parameter_types")]);
        }
        ("dyn", _) => "dyn",
        ("null", _) => "null_type",
        (_, name) => scalar(name)?,
    }])
}

fn scalar(name: &str) -> Option<&'static str> {
    Some(match name {
        "BOOL" => "bool",
        "INT64" => "int",
        "UINT64" => "uint",
        "DOUBLE" => "double",
        "STRING" => "string",
        "BYTES" => "bytes",
        "DURATION" | "google.protobuf.Duration" => "google.protobuf.Duration",
        "TIMESTAMP" | "google.protobuf.Timestamp" => "google.protobuf.Timestamp",
        _ => return None,
    })
}

fn parse_type(words: &mut dyn Iterator<Item = &str>) -> Type {
    let scalars = [
        Type::Bool,
        Type::Int,
        Type::Uint,
        Type::Double,
        Type::String,
        Type::Bytes,
        Type::Duration,
        Type::Timestamp,
        Type::Null,
        Type::Dyn,
    ];
    match words.next().expect("a complete type") {
        "list" => Type::list(parse_type(words)),
        "map" => Type::map(parse_type(words), parse_type(words)),
        "optional" => Type::optional(parse_type(words)),
        "wrapper" => Type::Wrapper(parse_type(words).into()),
        name => scalars
            .into_iter()
            .find(|ty| ty.to_string() == name)
            .expect("a known type"),
    }
}

/// An expression for a value; `None` for messages and enums.
fn source(value: &Node) -> Option<String> {
    let element = |value: Option<&Node>| Some(format!("dyn({})", source(value?)?));
    let (kind, of) = value.only()?;
    let bytes = || {
        format!(
            "b'{}'",
            of.bytes
                .iter()
                .map(|byte| format!("\\x{byte:02x}"))
                .collect::<Vec<_>>()
                .concat()
        )
    };
    let number = |message: &Node, field| message.get(field).map_or("0", Node::text).to_owned();
    Some(match (kind, of.only()) {
        ("null_value", _) => "null".to_owned(),
        ("bool_value" | "int64_value" | "type_value", _) => of.text().to_owned(),
        ("uint64_value", _) => format!("{}u", of.text()),
        ("double_value", _) => format!("double('{}')", of.text()),
        ("string_value", _) => format!("string({})", bytes()),
        ("bytes_value", _) => bytes(),
        ("list_value", _) => format!(
            "[{}]",
            of.all("values")
                .map(Some)
                .map(element)
                .collect::<Option<Vec<_>>>()?
                .join(", ")
        ),
        ("map_value", _) => {
            let entry = |entry: &Node| {
                Some(format!(
                    "{}: {}",
                    element(entry.get("key"))?,
                    element(entry.get("value"))?
                ))
            };
            format!(
                "{{{}}}",
                of.all("entries")
                    .map(entry)
                    .collect::<Option<Vec<_>>>()?
                    .join(", ")
            )
        }
        ("object_value", Some((url, message))) => {
            let name = scalar(
                url.strip_prefix("[type.googleapis.com/")?
                    .strip_suffix(']')?,
            )?;
            format!(
                "{name}{{seconds: {}, nanos: {}}}",
                number(message, "seconds"),
                number(message, "nanos")
            )
        }
        _ => return None,
    })
}

fn compile(source: &str) -> Program {
    Env::new()
        .compile(source)
        .unwrap_or_else(|error| panic!("{error}"))
}

fn constant(program: &Program) -> cel::Value<'_> {
    program
        .eval(&Activation::new(), PER_CALL_LIMIT)
        .result
        .expect("a literal has a value")
}

fn text<'n>(node: &'n Node, field: &str) -> &'n str {
    node.get(field).map_or("", Node::text)
}

fn is_set(test: &Node, flag: &str) -> bool {
    text(test, flag) == "true"
}

fn say(text: &str) {
    std::io::stdout()
        .write_all(text.as_bytes())
        .expect("write the report");
}
