use super::*;

#[test]
fn families_keep_their_order_and_empty_ones_are_omitted() {
    let mut text = Text::default();
    let mut counter = text.family("z_total", Kind::Counter, "Z.");
    counter.put(&[("pod", "a\"b")], 1.5, Some(7));
    text.family("empty", Kind::Gauge, "Empty.");
    text.family("a_bytes", Kind::Gauge, "A.")
        .put(&[], 4e9, None);
    let expected = r#"# HELP z_total Z.
# TYPE z_total counter
z_total{pod="a\"b"} 1.5 7
# HELP a_bytes A.
# TYPE a_bytes gauge
a_bytes 4000000000
"#;
    assert_eq!(text.finish(), expected);
}
