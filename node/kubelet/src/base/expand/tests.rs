use super::{Budget, Error, expand_to_text};

#[test]
fn defined_variables_are_expanded_and_others_kept() {
    let lookup = |name: &str| match name {
        "A" => Some("1".as_bytes()),
        "B" => Some("$(A)".as_bytes()),
        _ => None,
    };
    for (text, expected) in [
        ("", ""),
        ("plain", "plain"),
        ("$(A)", "1"),
        ("x$(A)y$(A)", "x1y1"),
        ("$(B)", "$(A)"),
        ("$(C)", "$(C)"),
        ("$$(A)", "$(A)"),
        ("$$$(A)", "$1"),
        ("$(A", "$(A"),
        ("$(A)$($$", "1$($"),
        ("$A $", "$A $"),
        ("ü$(A)ü", "ü1ü"),
    ] {
        let expanded = expand_to_text(text, &mut Budget::for_variables(), lookup);
        assert_eq!(expanded.as_deref(), Ok(expected), "{text:?}");
    }
}

#[test]
fn bytes_that_are_not_utf_8_are_refused_in_a_text() {
    let lookup = |_: &str| Some(&b"\xff"[..]);
    let expanded = expand_to_text("--key=$(KEY)", &mut Budget::for_arguments(), lookup);
    assert_eq!(expanded, Err(Error::NotText("--key=$(KEY)".to_owned())));
}
