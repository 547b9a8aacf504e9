use super::{Budget, expand};

#[test]
fn defined_variables_are_expanded_and_others_kept() {
    let lookup = |name: &str| match name {
        "A" => Some("1"),
        "B" => Some("$(A)"),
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
        let expanded = expand(text, &mut Budget::for_variables(), lookup);
        assert_eq!(expanded.as_deref(), Ok(expected), "{text:?}");
    }
}
