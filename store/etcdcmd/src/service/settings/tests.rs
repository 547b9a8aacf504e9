use super::*;

#[test]
fn special_characters_are_escaped_and_read_back() {
    let settings = Settings([("A".into(), r#" "$x" 5% `it's` \"#.into())].into());
    let text = settings.render();
    assert_eq!(text.lines().last(), Some(r#"A=" \"\$x\" 5% \`it's\` \\""#));
    assert_eq!(Settings::parse(&text).unwrap(), settings);
}

#[test]
fn an_edited_file_is_read_or_refused_with_its_line() {
    let text = "# one\n; two\n\nA=old\n A = a b\\# \r\nB='\\n'\nC=\"\\n\"\n";
    let values = Vec::from_iter(Settings::parse(text).unwrap().0.into_values());
    assert_eq!(values, ["a b#", "\\n", "\\n"]);
    for line in ["A", "export A=1", "A=\"open", "A=continued\\"] {
        let parsed = Settings::parse(&format!("\n{line}"));
        assert!(matches!(parsed, Err(Error::Syntax(2))), "{line}");
    }
}
