use axum::http::Method;
use axum::http::header::{AUTHORIZATION, HeaderMap, HeaderValue};

use super::auth;
use super::form::Form;
use super::keys::{Operation, read};
use crate::http::percent::{decode_path, encode_path};
use crate::v2::{Store, path};

const FORM: &str = "application/x-www-form-urlencoded";

#[test]
fn mutated_forms_do_not_panic() {
    let seeds = [
        "PUT /a/b value=1&ttl=5&prevExist=true",
        "PUT /a%2Fb/../_c?dir=true value=%zz;&prevIndex=18446744073709551615",
        "POST /q value=%F0%9F%92%A9&ttl=9223372036854775807",
        "GET /a?recursive=true&sorted=true&quorum=false&wait=1&waitIndex=7 ",
        "DELETE /a?recursive=true&dir=T&prevValue=1 ",
        "PUT /a refresh=true&ttl=1&noValueOnSuccess=F",
    ];
    let mut store = Store::default();
    harness::fuzz_decoder(&seeds.map(|seed| seed.as_bytes().to_vec()), |bytes| {
        let text = String::from_utf8_lossy(bytes);
        let mut words = text.splitn(3, ' ');
        let mut word = || words.next().unwrap_or_default();
        let (method, target, body) = (word(), word(), word());
        let (Ok(method), Ok(uri)) = (method.parse::<Method>(), target.parse()) else {
            return;
        };
        let uri: axum::http::Uri = uri;
        let Ok(key) = decode_path(uri.path()) else {
            return;
        };
        // A decoded path round-trips.
        assert_eq!(decode_path(&encode_path(&key)).as_deref(), Ok(key.as_str()));
        let Ok(form) = Form::read(&method, &uri, FORM, body.as_bytes()) else {
            return;
        };
        match read(&format!("/{key}"), &method, &form) {
            Ok(parsed) => {
                assert_eq!(path::clean(&parsed.path), parsed.path);
                match parsed.operation {
                    Operation::Write(request) => drop(store.execute(&request)),
                    Operation::Get { .. } => drop(store.get(&parsed.path, parsed.recursive, 0)),
                    Operation::Watch { since, stream } => {
                        drop(store.watch(&parsed.path, parsed.recursive, stream, since));
                    }
                }
            }
            Err(error) => assert!(error.code.status() >= 400),
        }
    });
}

#[test]
fn mutated_credentials_do_not_panic() {
    let seeds = ["Basic cm9vdDpwdw==", "basic Og==", "Bearer x", "Basic !!"];
    harness::fuzz_decoder(&seeds.map(|seed| seed.as_bytes().to_vec()), |bytes| {
        let Ok(value) = HeaderValue::from_bytes(bytes) else {
            return;
        };
        let headers = HeaderMap::from_iter([(AUTHORIZATION, value)]);
        if let Some((name, _)) = auth::credentials(&headers) {
            assert!(!name.contains(':'));
        }
    });
}

#[test]
fn mutated_users_and_roles_do_not_panic() {
    let seeds = [
        r#"{"user":"u","password":"p","roles":["a"],"grant":["b"],"revoke":null}"#,
        r#"{"role":"r","permissions":{"kv":{"read":["/*",""],"write":null}}}"#,
        r#"{"role":"r","grant":{"kv":{"read":["/a*"]}},"revoke":{"kv":{}}}"#,
    ];
    harness::fuzz_decoder(&seeds.map(|seed| seed.as_bytes().to_vec()), |bytes| {
        auth::read_any(bytes);
    });
}
