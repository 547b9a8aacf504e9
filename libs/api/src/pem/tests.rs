use super::*;

#[test]
fn damaged_blocks_and_other_text_are_skipped() {
    let sound = "-----BEGIN A-----\nYWJj\n-----END A-----\n";
    for other in [
        "a comment\n",
        "-----BEGIN A-----\nYWJj\n",
        "-----BEGIN A-----\n!\n-----END A-----\n",
        "-----BEGIN A-----\nYWJj\n-----END B-----\n",
    ] {
        let found = blocks(&[other, sound, other].concat());
        assert_eq!(found.len(), 1, "{other}");
        assert_eq!(found[0].der, b"abc");
        assert_eq!(found[0].text, sound);
    }
}
