use super::*;

fn token(role: Role) -> Token {
    let urls = ["https://10.0.0.1:6443", "https://[fd00::1]:443"];
    let urls = urls.map(str::to_owned).to_vec();
    let expires = Timestamp::from_second(1_800_000_000).ok();
    Token {
        id: "abc123".to_owned(),
        secret: "0123456789abcdef".to_owned(),
        key: (role == Role::Server).then_some([9; 32]),
        ..Token::generate(role, expires, Pin([7; 32]), urls)
    }
}

#[test]
fn tokens_survive_wrapping_and_line_ends() {
    for token in [token(Role::Node), token(Role::Server)] {
        let text = token.encode();
        let wrapped = format!("\u{feff}{}\r\n  {}\r\n", &text[..60], &text[60..]);
        assert!(Token::parse(&wrapped).unwrap() == token);
        assert_eq!(id_in(&text), Some("abc123"));
    }
}

#[test]
fn generated_tokens_are_bootstrap_tokens() {
    let token = Token::generate(Role::Node, None, Pin([7; 32]), Vec::new());
    assert!(credentials::bootstrap::secret_name(&token.bearer()).is_some());
}

#[test]
fn every_truncation_and_typo_is_noticed() {
    let text = token(Role::Server).encode();
    for at in PREFIX.len()..text.len() {
        let other = if &text[at..=at] == "a" { "b" } else { "a" };
        let mistyped = format!("{}{other}{}", &text[..at], &text[at + 1..]);
        for bad in [&text[..at], &mistyped] {
            let error = Token::parse(bad).err().unwrap().to_string();
            assert!(error.contains("truncated or mistyped"), "{at}: {error}");
        }
    }
}

#[test]
fn server_urls_are_completed_or_refused() {
    for (text, url) in [
        ("10.0.0.1", "https://10.0.0.1:6443"),
        ("api.example:8443", "https://api.example:8443"),
        ("https://api.example/", "https://api.example"),
        ("[fd00::1]", "https://[fd00::1]:6443"),
    ] {
        assert_eq!(server_url(text).unwrap(), url);
    }
    for text in ["", "http://a:1", "https://u@a", "a:99999", "a b", "a/?x"] {
        assert!(server_url(text).is_err(), "{text}");
    }
}
