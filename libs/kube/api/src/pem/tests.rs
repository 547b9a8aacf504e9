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

#[test]
fn line_ends_blanks_and_trailing_bits_are_tolerated() {
    for text in [
        "-----BEGIN A-----\r\nYQ==\r\n-----END A-----\r\n",
        "-----BEGIN A----- \n\n Y\tQ\n==\n-----END A-----\t",
        "-----BEGIN A-----\nYR==\n-----END A-----",
    ] {
        let found = blocks(text);
        assert_eq!(found.len(), 1, "{text}");
        assert_eq!(found[0].der, b"a");
    }
}
