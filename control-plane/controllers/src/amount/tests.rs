use super::*;

#[test]
fn percentages_are_rounded_up_or_down() {
    for (text, total, down, up) in [
        ("25%", 10, 2, 3),
        ("25%", 4, 1, 1),
        ("0%", 4, 0, 0),
        ("100%", 7, 7, 7),
        ("1%", 1, 0, 1),
    ] {
        let value = IntOrString::String(text.to_owned());
        assert_eq!(
            amount(&value, total, Round::Down),
            Some(down),
            "{text} of {total}"
        );
        assert_eq!(
            amount(&value, total, Round::Up),
            Some(up),
            "{text} of {total}"
        );
    }
    assert_eq!(amount(&IntOrString::Int(5), 1, Round::Up), Some(5));
    let unknown = IntOrString::String("5".to_owned());
    assert_eq!(amount(&unknown, 1, Round::Up), None);
}
