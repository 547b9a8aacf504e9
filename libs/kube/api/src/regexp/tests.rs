//! Error messages are compared with Go's in the API server's `policy` tests.

use proptest::prelude::*;

use super::*;

#[test]
fn patterns_mean_what_they_mean_in_go() {
    let cases = [
        (r"^\d$", "٣", false),
        (r"^[\w-.]+$", "a-.b", true),
        (r"^[\w-.]+$", ",", false),
        ("^[[]$", "[", true),
        ("^[]a]+$", "]a", true),
        ("^[+--]$", ",", true),
        ("^a{$", "a{", true),
        ("^a{,2}$", "a{,2}", true),
        ("^a{02}$", "a{02}", true),
        ("^a{2}$", "aa", true),
        ("^[a&&b]+$", "&&", true),
        (r"^[^\D]$", "1", true),
        (r"^\Qa.b\E+$", "a.bb", true),
        ("^[[:alpha:]][[:^alpha:]]$", "x1", true),
        (r"^\101\x41\x{41}\_\<$", "AAA_<", true),
        (r"^\p{L}{1,253}$", "abc", true),
        (r"^\p{Greek}\P{^Lu}[^\pN]$", "αAé", true),
        (r"^[^\pL]$", "a", false),
        ("(?ii-s)^A(?P<x>b)(?<x>c)(?)$", "aBC", true),
        (r"a\bé", "aé", true),
        (r"\x{d800}|[\x{d800}]", "a", false),
    ];
    for (pattern, text, expected) in cases {
        let found = for_text(pattern, text).unwrap().is_match(text);
        assert_eq!(found, expected, "{pattern} on {text}");
    }
}

#[test]
fn deep_nesting_is_rejected() {
    let nested = |depth: usize| format!("{}a{}", "(b|c".repeat(depth), ")*".repeat(depth));
    assert!(for_text(&nested(100), "").is_ok());
    assert!(
        for_text(&nested(10_000), "")
            .unwrap_err()
            .to_string()
            .contains("nests too deeply")
    );
}

#[test]
fn compiled_patterns_share_a_limit() {
    let chinese = String::from_iter(('一'..='龥').step_by(23));
    for (count, text) in (990..=1000).zip(["é", "жЖ𐐀", &chinese].iter().cycle()) {
        let regex = for_text(&format!(r"^\pL{{1,{count}}}$"), text).unwrap();
        assert!(
            regex.is_match(*text) && regex.memory_usage() < 2 << 20,
            "{text}"
        );
    }
    for number in 0..1000 {
        for_text(&number.to_string(), "").unwrap();
    }
    assert!(CACHE.lock().unwrap().entries.len() <= CACHE_BYTES_MAX / SEARCH_BYTES);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        cases: 2000,
        ..ProptestConfig::default()
    })]

    #[test]
    fn whatever_parses_compiles_and_matches_alike_for_the_texts_alphabet(
        pattern in r"([-ab1é^$.*+?|(){},:&\[\]]|\\[dWbQEx1.]|\(\?i|\\p[ZL]|\\P\{Lu\}|\{2\}){0,8}",
        text in "[-ab1 AéÉſ漢\u{a0}]{0,4}",
    ) {
        if syntax_error(&pattern).is_none() {
            let found = for_text(&pattern, &text).unwrap().is_match(&text);
            prop_assert_eq!(found, build(&pattern, "").unwrap().is_match(&text));
        }
    }
}
