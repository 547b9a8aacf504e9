use std::io::Read;

use super::{Digest, Hashing};

const EMPTY: &str = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

#[test]
fn only_full_sha256_digests_are_accepted() {
    assert_eq!(Digest::of(b"").as_str(), EMPTY);
    assert_eq!(Digest::parse(EMPTY), Some(Digest::of(b"")));
    for invalid in [
        "",
        "sha256:",
        &EMPTY[..70],
        &EMPTY.to_uppercase(),
        &EMPTY.replace("e3b0", "../x"),
        &EMPTY.replace("sha256", "sha512"),
    ] {
        assert_eq!(Digest::parse(invalid), None, "{invalid}");
    }
}

#[test]
fn unread_bytes_are_hashed_too() {
    let mut reader = Hashing::new(&b"one and two"[..]);
    reader.read_exact(&mut [0; 3]).unwrap();
    let (digest, read, _) = reader.finish().unwrap();
    assert_eq!((digest, read), (Digest::of(b"one and two"), 11));
}
