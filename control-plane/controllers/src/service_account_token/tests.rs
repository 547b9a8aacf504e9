use credentials::Jwt;
use serde_json::json;

use super::*;

#[test]
fn a_secret_is_filled_once_and_stays_with_its_account() {
    let key = SigningKey::parse(&rcgen::KeyPair::generate().unwrap().serialize_pem()).unwrap();
    let mut tokens = ServiceAccountTokens {
        key,
        root_ca: "old".to_owned(),
    };
    let mut account = json!({"metadata": {"namespace": "n", "name": "robot", "uid": "1"}});
    let mut secret = json!({"metadata": {"name": "s", "annotations": {ACCOUNT_NAME: "robot"}}});
    assert!(belongs_to(&secret, &account));
    assert!(tokens.fill(&mut secret, &account).unwrap());
    assert!(!tokens.fill(&mut secret, &account).unwrap());
    let token = secret_data(&secret, "token");
    let jwt = Jwt::parse(&token).unwrap();
    assert!(jwt.is_signed_by(tokens.key.public()));
    let claims = Claims {
        namespace: "n",
        secret: "s",
        account: "robot",
        uid: "1",
    };
    assert_eq!(Claims::of(&jwt.claims), Ok(claims));

    tokens.root_ca = "new".to_owned();
    assert!(tokens.fill(&mut secret, &account).unwrap());
    let data = ["token", "namespace", "ca.crt"].map(|key| secret_data(&secret, key));
    assert_eq!(data, [token.as_str(), "n", "new"]);

    account["metadata"]["uid"] = "2".into();
    assert!(!belongs_to(&secret, &account));
}
