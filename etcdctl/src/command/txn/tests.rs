//! Tests of parsing comparisons and requests, for cases that cannot be compared with the real etcdctl.

use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};

use super::*;
use crate::words::split;

#[test]
fn conditions_on_leases_work() {
    let condition = compare::parse(br#"lease("k") != "1f""#).unwrap();
    assert_eq!(condition.target(), CompareTarget::Lease);
    assert_eq!(condition.result(), CompareResult::NotEqual);
    assert_eq!(condition.target_union, Some(TargetUnion::Lease(0x1f)));
}

#[test]
fn unknown_operators_are_rejected() {
    let why = compare::parse(br#"mod("k") ~ "1""#).unwrap_err();
    let message = r#"malformed comparison: mod("k") ~ "1" (unknown operator ~)"#;
    assert_eq!(why.to_string(), message);
    assert!(matches!(
        why,
        Failure::Message {
            code: exit::INVALID_INPUT,
            ..
        }
    ));
}

#[test]
fn words_are_bare_single_or_double_quoted() {
    let words = split(br#"put  k 'a "b" \n' "c\x00\"" d"e f""#).unwrap();
    assert_eq!(
        words,
        [
            &b"put"[..],
            b"k",
            b"a \"b\" \\n",
            b"c\x00\"",
            b"d\"e",
            b"f\""
        ]
    );
    assert_eq!(split(br#"put "a"#).unwrap(), [&b"put"[..], b"a"]);
    assert!(split(br#""\q""#).is_err());
    assert!(split(b" \t").unwrap().is_empty());
}

#[test]
fn mutated_comparisons_keep_their_key_and_value_when_quoted_again() {
    let seeds = [
        r#"mod("/jobs/1") > "41""#,
        r#"value("k\x00\u00e9") = `say "hi"`"#,
        r#"lease(`k`) != "1f""#,
        r#"val( "a\"b")  <  "\377\n""#,
    ];
    assert!(seeds.iter().all(|it| compare::parse(it.as_bytes()).is_ok()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let Ok(parsed) = compare::parse(bytes) else {
            return;
        };
        let value = match &parsed.target_union {
            Some(TargetUnion::Value(value)) => value.to_vec(),
            _ => Vec::new(),
        };
        let [key, quoted] = [&parsed.key[..], &value[..]].map(gocompat::quote::quote);
        let again = compare::parse(format!("val({key}) = {quoted}").as_bytes()).unwrap();
        assert_eq!(again.key, parsed.key);
        assert_eq!(again.target_union, Some(TargetUnion::Value(value.into())));
    });
}
