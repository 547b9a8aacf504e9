use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::schema::{Gvk, builtin};

fn value(text: &str) -> Value {
    read_any(text.as_bytes()).unwrap().value
}

fn error(text: &str) -> String {
    read_any(text.as_bytes()).unwrap_err().to_string()
}

#[test]
fn scalars_are_those_of_yaml_1_1() {
    for (text, expected) in [
        ("y", json!(true)),
        ("No", json!(false)),
        ("on", json!(true)),
        ("'on'", json!("on")),
        ("~", json!(null)),
        ("0o17", json!(15)),
        ("017", json!(15)),
        ("0x1F", json!(31)),
        ("-0b11", json!(-3)),
        ("089", json!(89)),
        ("1_000", json!(1000)),
        ("1:30", json!("1:30")),
        ("1.0", json!(1)),
        (".5", json!(0.5)),
        ("1e400", json!("1e400")),
        ("0x8000000000000000", json!(9_223_372_036_854_775_808.0_f64)),
        ("2001-01-01", json!("2001-01-01")),
        ("!!str 5", json!("5")),
        ("!!int '7'", json!(7)),
        ("!!float 3", json!(3)),
        ("!!binary aGk=", json!("hi")),
        ("!foo bar", json!("bar")),
        ("<<", json!("<<")),
        ("", json!(null)),
    ] {
        assert_eq!(value(&format!("a: {text}"))["a"], expected, "{text}");
    }
}

#[test]
fn keys_become_strings() {
    let expected = json!({"1": "a", "true": "b", "1.5": "c", "0": "d"});
    assert_eq!(value("1: a\ny: b\n1.5: c\n0x0: d"), expected);
}

#[test]
fn aliases_and_merges_are_followed() {
    let text = "a: &x {p: 1, q: 2}\nb: *x\nc:\n  <<: *x\n  q: 3\nd:\n  <<: [{p: 5}, *x]";
    let expected = json!({
        "a": {"p": 1, "q": 2},
        "b": {"p": 1, "q": 2},
        "c": {"p": 1, "q": 3},
        "d": {"p": 5, "q": 2},
    });
    assert_eq!(value(text), expected);
}

#[test]
fn what_only_libyaml_accepts_is_read() {
    for (text, expected) in [
        ("a:\n  b: [\n  c\n  ]", json!({"a": {"b": ["c"]}})),
        ("a:\tb", json!({"a": "b"})),
        ("a: [cat, -]", json!({"a": ["cat", "-"]})),
        ("a: \"b\"#c", json!({"a": "b"})),
        ("a:\n  b: \"one\ntwo\"", json!({"a": {"b": "one two"}})),
        ("\u{feff}a: |\n b", json!({"a": "b"})),
    ] {
        assert_eq!(value(text), expected, "{text}");
        let units = || {
            "\u{feff}"
                .encode_utf16()
                .chain(text.trim_start_matches('\u{feff}').encode_utf16())
        };
        for bytes in [
            units().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
            units().flat_map(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(read_any(&bytes).unwrap().value, expected, "{text}");
        }
    }
}

#[test]
fn what_only_go_yaml_accepts_is_read() {
    let text = r#"{a: "it\'s\\'", b: x\'y, c: [d:, 'e:]'], "f":[1], g:}"#;
    let expected = json!({"a": "it's\\'", "b": "x\\'y", "c": ["d:", "e:]"], "f": [1], "g:": null});
    assert_eq!(value(text), expected);
}

#[test]
fn of_several_documents_the_first_counts() {
    assert_eq!(value("---\na: 1\n---\nb: 2\n"), json!({"a": 1}));
    assert_eq!(value("# nothing\n"), json!(null));
}

#[test]
fn duplicate_keys_are_reported() {
    let id = builtin().kind(&Gvk::new("", "v1", "ConfigMap")).unwrap();
    let text = "data:\n  a: '1'\n  a: '2'\nfoo: 1\nfoo: 2\n";
    let read = read(builtin(), id, text.as_bytes()).unwrap();
    assert_eq!(read.value, json!({"metadata": {}, "data": {"a": "2"}}));
    let twice = "yaml: unmarshal errors:\n  line 3: key \"a\" already set in map\n  line 5: key \"foo\" \
                 already set in map";
    assert_eq!(read.problems, [twice, "unknown field \"foo\""]);
}

#[test]
fn errors_match_go_yaml() {
    for (text, expected) in [
        ("a: [\n", "line 1: did not find expected node content"),
        ("a: b: c", "mapping values are not allowed in this context"),
        ("a: *x", "unknown anchor 'x' referenced"),
        ("a: &x [*x]", "anchor 'x' value contains itself"),
        ("? [a]\n: b", "invalid map key: []interface {}{\"a\"}"),
        (
            "a: {{ .b }}",
            "invalid map key: map[interface {}]interface {}{\".b\":interface {}(nil)}",
        ),
        ("x:\n  - a\n - b", "line 2: did not find expected key"),
        ("a: @b", "found character that cannot start any token"),
        ("a: \"x", "found unexpected end of stream"),
        ("{a: 1", "line 1: did not find expected ',' or '}'"),
        ("a: !!int x", "cannot decode !!str `x` as a !!int"),
        (
            "<<: 5",
            "map merge requires map or sequence of maps as the value",
        ),
    ] {
        assert_eq!(error(text), format!("yaml: {expected}"), "{text}");
    }
    assert_eq!(error("a: .inf"), "json: unsupported value: +Inf");
    assert_eq!(
        error("null: .inf"),
        "unsupported map key of type: %!s(<nil>), key: <nil>, value: <nil>"
    );
}

#[test]
fn bombs_are_rejected() {
    let mut text = String::from("a0: &a0 [x,x,x,x,x,x,x,x,x,x]\n");
    for at in 1..12 {
        let before = format!("*a{}", at - 1);
        let items = [before.as_str(); 10].join(",");
        text.push_str(&format!("a{at}: &a{at} [{items}]\n"));
    }
    assert_eq!(error(&text), "yaml: document contains excessive aliasing");
    let (long, aliases) = ("x".repeat(200_000), "*a,".repeat(90));
    for text in [
        format!("a: &a {long}\nb: [{aliases}]"),
        format!("a: &a {{? {long} : 1}}\nb: [{aliases}]"),
    ] {
        assert_eq!(error(&text), "yaml: document contains excessive aliasing");
    }
    assert_eq!(error(&"[".repeat(100_000)), "yaml: exceeded max depth");
    assert_eq!(error(&"- ".repeat(100_000)), "yaml: exceeded max depth");
    assert_eq!(error(&"{a: ".repeat(100_000)), "yaml: exceeded max depth");
}

#[test]
fn text_is_printed_as_go_yaml_does() {
    let value = json!({
        "b10": [1, {"x": [], "y": {}}, ["a"]],
        "b9": "y",
        "B": "1.5",
        "nn": null,
        "t": "a\nb\n",
        "q": "a: b",
        "f": 0.00001,
        "time": "2001-01-01",
        "sixty": "1:30",
        "e": "",
    });
    let expected = "B: \"1.5\"\nb9: \"y\"\nb10:\n- 1\n- x: []\n  \"y\": {}\n- - a\ne: \"\"\nf: 1e-05\nnn: null\n\
                    q: 'a: b'\nsixty: \"1:30\"\nt: |\n  a\n  b\ntime: \"2001-01-01\"\n";
    assert_eq!(write(&value), expected);
    assert_eq!(read_any(expected.as_bytes()).unwrap().value, value);
}

#[test]
fn strings_are_quoted_and_wrapped_as_kubectl_does() {
    // Each `W` stands for a word that fills a line.
    let widen = |text: &str| text.replace('W', &"w".repeat(80));
    for (text, expected) in [
        ("W a b", "W\n  a b"),
        ("W  a b", "W  a\n  b"),
        ("@'W a", "'@''W\n  a'"),
        ("W ", "'W '"),
        ("\tW  a", "\"\\tW\n  \\ a\""),
        ("- a", "'- a'"),
        ("-a#b:c", "-a#b:c"),
        ("\u{1}\u{1f980}", r#""\x01\U0001F980""#),
        ("a \nb", r#""a \nb""#),
        (" a\n\nb", "|2-\n   a\n\n  b"),
        ("a\n\n", "|+\n  a\n"),
    ] {
        let printed = write(&json!({"k": widen(text)}));
        assert_eq!(printed, format!("k: {}\n", widen(expected)));
    }
}

proptest! {
    #[test]
    fn arbitrary_text_never_panics(text in "[ab10&*!|>'\"%@`{}\\[\\]:,?#. \\n\\t\\r\\\\é\u{feff}<~-]{0,60}") {
        let _ = read_any(text.as_bytes());
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..60)) {
        let _ = read_any(&bytes);
    }

    #[test]
    fn printed_values_round_trip(key in "\\PC{0,12}", text in "(\\PC|[\\n\\r\\t \u{85}\u{2028}]){0,20}", number in any::<i64>()) {
        let value = json!({ key.clone(): [text.clone(), number, {"k": key}], "l": text });
        let printed = write(&value);
        prop_assert_eq!(read_any(printed.as_bytes()).unwrap().value, value, "{}", printed);
    }
}

#[test]
fn tags_and_nodes_are_counted_while_they_are_read() {
    let tagged = format!(
        "%TAG !e! tag:{}\n---\n[{}]",
        "a".repeat(50_000),
        "!e!x 1,".repeat(400)
    );
    gocompat::yaml::check_aliases(tagged.as_bytes()).unwrap_err();
    let long = format!("[{}]", "a,".repeat(500_000));
    let refusal = gocompat::yaml::read(long.as_bytes())
        .unwrap_err()
        .to_string();
    assert!(refusal.contains("more than 500000"), "{refusal}");
}
