use super::*;
use crate::base::retry::Backoff;

#[tokio::test]
async fn a_failed_refresh_keeps_the_token_and_is_postponed() {
    let refuse =
        |_| async { Err::<http::Response<kube::client::Body>, _>(std::io::Error::other("down")) };
    let client = Client::new(tower::service_fn(refuse), "default");
    let (source, now) = (ServiceAccountTokenProjection::default(), Timestamp::now());
    let token = Token {
        text: "old".to_owned(),
        expiry: None,
        renew: now,
        backoff: Backoff::default(),
    };
    let mut tokens = Tokens::default();
    tokens.known.insert(key(&source), token);
    tokens.fetch(&client, &Pod::default(), now).await;
    assert_eq!(tokens.get(&source), Ok("old"));
    assert!(tokens.renew() > Some(now));
}
