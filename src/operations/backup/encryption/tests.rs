use std::io::Cursor;

use std::path::Path;

use age::secrecy::ExposeSecret as _;
use age::x25519;
use tempfile::NamedTempFile;

use super::*;
use crate::operations::backup::file::tests::manifest;

const CONTENT: &[u8] = b"the keys of the cluster";

fn key_pair() -> (String, NamedTempFile) {
    let (identity, file) = (x25519::Identity::generate(), NamedTempFile::new().unwrap());
    std::fs::write(&file, identity.to_string().expose_secret()).unwrap();
    (identity.to_public().to_string(), file)
}

fn written(recipients: &[String]) -> Vec<u8> {
    let header = Header {
        recipients: recipients.to_vec(),
        manifest: manifest(),
    };
    let mut bytes = Vec::new();
    write(&mut bytes, &header, |out| out.write_all(CONTENT)).unwrap();
    bytes
}

fn decrypted(bytes: &[u8], identity: Option<&Path>) -> Result<Vec<u8>, Error> {
    let mut content = Vec::new();
    read(Cursor::new(bytes), identity)?.read_to_end(&mut content)?;
    Ok(content)
}

#[test]
fn each_recipient_decrypts_and_the_manifest_needs_no_key() {
    let [(one, first), (two, second), (_, other)] = [key_pair(), key_pair(), key_pair()];
    let recipients = [one, two];
    let bytes = written(&recipients);
    assert!(!bytes.windows(CONTENT.len()).any(|it| it == CONTENT));
    for identity in [first, second] {
        assert_eq!(decrypted(&bytes, Some(identity.path())).unwrap(), CONTENT);
    }
    let wrong = decrypted(&bytes, Some(other.path()));
    assert!(matches!(wrong, Err(Error::WrongIdentity(_))));
    assert!(matches!(decrypted(&bytes, None), Err(Error::NoIdentity)));
    let header = header(Cursor::new(&bytes)).unwrap().unwrap();
    assert_eq!(header.recipients, recipients);
    assert_eq!(header.manifest.name(), manifest().name());
}

#[test]
fn without_recipients_nothing_is_encrypted() {
    assert_eq!(written(&[]), CONTENT);
    assert!(header(Cursor::new(CONTENT)).unwrap().is_none());
    assert_eq!(decrypted(CONTENT, None).unwrap(), CONTENT);
}

#[test]
fn a_changed_or_truncated_file_is_refused() {
    let (key, identity) = key_pair();
    let bytes = written(&[key]);
    for at in (b"age-encryption.org/".len()..bytes.len()).step_by(7) {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(decrypted(&changed, Some(identity.path())).is_err(), "{at}");
        let truncated = decrypted(&bytes[..at], Some(identity.path()));
        assert!(truncated.is_err(), "{at}");
    }
}

#[test]
fn a_private_key_is_not_a_recipient() {
    let private = x25519::Identity::generate().to_string();
    for text in ["", "age1", "ssh-ed25519 AAAA", private.expose_secret()] {
        assert!(matches!(parse_recipient(text), Err(Error::Recipient)));
    }
}
