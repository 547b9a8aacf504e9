use futures::FutureExt as _;

use super::cipher::Cipher;
use super::*;

const KEY: &str = "{keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}";

fn parse(resources: &str) -> Result<Encryption, ConfigError> {
    let text = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources: [{resources}]"
    );
    let keys_changed = Arc::default();
    let rules = config::parse(Path::new("file"), text.into_bytes(), &keys_changed)?;
    Ok(Encryption {
        path: PathBuf::new(),
        prefix: "/r/".to_owned(),
        rules: RwLock::new(Arc::new(rules)),
        keys_changed,
    })
}

#[test]
fn every_cipher_round_trips_and_survives_damage() {
    for cipher in [Cipher::AesCbc, Cipher::AesGcm, Cipher::Secretbox] {
        for (size, length) in cipher.key_sizes().iter().zip([16, 0, 33]) {
            let (key, plain) = (vec![7; *size], vec![1; length]);
            let sealed = cipher.encrypt(&key, b"k", &plain).unwrap();
            assert_ne!(cipher.encrypt(&key, b"k", &plain).unwrap(), sealed);
            assert_eq!(cipher.decrypt(&key, b"k", &sealed).unwrap(), plain);
            let moved = cipher.decrypt(&key, b"other", &sealed);
            assert_eq!(moved.is_err(), cipher == Cipher::AesGcm);
            for end in 0..sealed.len() {
                assert_ne!(
                    cipher.decrypt(&key, b"k", &sealed[..end]),
                    Ok(plain.clone())
                );
            }
        }
    }
}

#[test]
fn the_first_matching_section_encrypts() {
    let encryption = parse(&format!(
        "{{resources: [events, jobs.batch], providers: [{{identity: {{}}}}]}},
         {{resources: [nodes, '*.batch', widgets.example.com], providers: [{{aescbc: {KEY}}}]}},
         {{resources: ['*.*'], providers: [{{aesgcm: {KEY}}}]}}"
    ));
    let encryption = encryption.unwrap();
    for (key, prefix) in [
        ("/r/events/a/b", "plain"),
        ("/r/jobs/a/b", "plain"),
        ("/r/cronjobs/a/b", "k8s:enc:aescbc:v1:a:"),
        ("/r/minions/a", "k8s:enc:aescbc:v1:a:"),
        ("/r/example.com/widgets/a", "k8s:enc:aescbc:v1:a:"),
        ("/r/services/specs/a/b", "k8s:enc:aesgcm:v1:a:"),
        ("/r/masterleases/10.0.0.1", "plain"),
        ("/r/ranges/servicenodeports", "plain"),
        ("compact_rev_key", "plain"),
    ] {
        let mut value = encryption.encrypt(key.as_bytes(), "plain".into()).unwrap();
        assert!(value.starts_with(prefix.as_bytes()), "{key}");
        let is_stale = encryption
            .decrypt(key.as_bytes(), &mut value)
            .now_or_never();
        assert_eq!((is_stale, &value[..]), (Some(false), &b"plain"[..]));
    }
}

#[test]
fn an_invalid_file_is_rejected_without_showing_a_key() {
    let identity =
        |names: &str| format!("{{resources: [{names}], providers: [{{identity: {{}}}}]}}");
    let provider = |provider: &str| format!("{{resources: [secrets], providers: [{provider}]}}");
    for (resources, error) in [
        (String::new(), "at least one resources is required"),
        (identity("Secrets"), "capital letters"),
        (identity("'*'"), "use '*.'"),
        (identity("pods, '*.'"), "overlapping resources"),
        (identity("pods, pods"), "multiple times"),
        (
            identity("'*.'") + "," + &identity("pods"),
            "resource \"pods\" is masked by earlier rule \"*.\"",
        ),
        (provider(""), "at least one resources[0].providers"),
        (provider("{}"), "does not contain any"),
        (
            provider(&format!("{{aescbc: {KEY}, identity: {{}}}}")),
            "more than one provider",
        ),
        (
            provider(&format!("{{secretbox: {KEY}}}")),
            "got 16, expected one of [32]",
        ),
        (
            provider("{aesgcm: {keys: [{name: a, secret: MDEy!}]}}"),
            "base64",
        ),
        (
            provider("{aesgcm: {keys: MDEy}}"),
            "aesgcm.keys: the field has the wrong type",
        ),
        (provider("{aes: {}}"), "unknown field `aes`"),
        (
            provider("{kms: {name: a, endpoint: 'unix:///a'}}"),
            "only KMS v2",
        ),
    ] {
        let found = parse(&resources).err().unwrap().to_string();
        assert!(found.contains(error) && !found.contains("MDEy"), "{found}");
    }
}
