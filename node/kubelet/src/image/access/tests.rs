#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

fn login(password: &str) -> AuthConfig {
    AuthConfig {
        username: "team".to_owned(),
        password: password.to_owned(),
        ..AuthConfig::default()
    }
}

#[test]
fn an_image_is_for_the_credentials_that_have_pulled_it() {
    let root = tempfile::tempdir().unwrap();
    let (right, wrong) = (login("right"), login("wrong"));
    Access::new(root.path()).grant("a", Some(&right)).unwrap();

    let restarted = Access::new(root.path());
    let allows = |id, held: &[AuthConfig]| restarted.allows(id, held).unwrap();
    assert_eq!(allows("a", &[wrong.clone(), right]), Some(true));
    assert_eq!(allows("a", &[wrong]), Some(false));
    assert_eq!(allows("a", &[]), Some(false));
    assert_eq!(allows("imported", &[]), None);
    restarted.grant("a", None).unwrap();
    assert_eq!(allows("a", &[]), Some(true));
}

#[test]
fn a_pull_is_noted_until_the_last_one_of_its_image_has_finished() {
    let root = tempfile::tempdir().unwrap();
    let access = Access::new(root.path());
    let [first, second] = [(); 2].map(|()| access.begin("app:1").unwrap());
    first.finish();
    assert_eq!(access.unfinished().unwrap(), ["app:1"]);
    second.finish();
    assert!(access.unfinished().unwrap().is_empty());

    let _interrupted = access.begin("app:2").unwrap();
    let restarted = Access::new(root.path());
    restarted.begin("app:2").unwrap().finish();
    assert_eq!(restarted.unfinished().unwrap(), ["app:2"]);
}
