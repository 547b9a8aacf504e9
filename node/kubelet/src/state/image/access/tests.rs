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
fn a_pull_intent_is_kept_until_the_images_last_pull_finishes() {
    let root = tempfile::tempdir().unwrap();
    let access = Access::new(root.path());
    let [first, second] = [(); 2].map(|()| access.begin("app:1"));
    first.finish();
    assert_eq!(access.unfinished().unwrap(), ["app:1"]);
    second.finish();
    assert!(access.unfinished().unwrap().is_empty());

    drop(access.begin("app:2"));
    let restarted = Access::new(root.path());
    restarted.begin("app:2").finish();
    assert_eq!(restarted.unfinished().unwrap(), ["app:2"]);
}

#[test]
fn records_are_pruned_with_their_images_unless_a_pull_overlaps() {
    let root = tempfile::tempdir().unwrap();
    let access = Access::new(root.path());
    let before = access.generation();
    for id in ["kept", "removed"] {
        access.grant(id, Some(&login("right"))).unwrap();
    }
    let present = ["kept".to_owned()];
    access.prune(before, &present, &[]).unwrap();
    let pull = access.begin("app:1");
    access.prune(access.generation(), &present, &[]).unwrap();
    assert_eq!(access.allows("removed", &[]).unwrap(), Some(false));
    pull.finish();
    access.prune(access.generation(), &present, &[]).unwrap();
    assert_eq!(access.allows("removed", &[]).unwrap(), None);
    assert_eq!(access.allows("kept", &[]).unwrap(), Some(false));
}

#[test]
fn the_image_of_an_abandoned_pull_stays_private_without_its_intent() {
    let root = tempfile::tempdir().unwrap();
    let access = Access::new(root.path());
    drop([access.begin("old"), access.begin("recent")]);
    let intent = fs::File::open(access.pulling.join(hash("old"))).unwrap();
    intent.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(access.abandoned().unwrap(), ["old"]);
    let abandoned = [("old".to_owned(), Some("a".to_owned()))];
    let pruned = access.prune(access.generation(), &["a".to_owned()], &abandoned);
    pruned.unwrap();
    assert_eq!(access.unfinished().unwrap(), ["recent"]);
    assert_eq!(access.allows("a", &[]).unwrap(), Some(false));
}

#[test]
fn records_apply_on_a_full_disk_and_are_written_later() {
    crate::steps::volume::in_mount_namespace(|root| {
        let flags = rustix::mount::MountFlags::empty();
        rustix::mount::mount("tmpfs", root, "tmpfs", flags, c"size=64k").unwrap();
        let access = Access::new(root);
        let held = [login("second")];
        access.grant("a", Some(&login("first"))).unwrap();
        fs::write(root.join("fill"), vec![1; 1 << 20]).unwrap_err();

        let pull = access.begin("app:1");
        assert!(pull.intent_error.is_some());
        access.grant("a", Some(&held[0])).unwrap();
        access.grant("public", None).unwrap();
        access.grant("new", Some(&held[0])).unwrap_err();
        drop(pull);
        let check = |access: &Access| {
            assert_eq!(access.unfinished().unwrap(), ["app:1"]);
            assert_eq!(access.allows("a", &held).unwrap(), Some(true));
            assert_eq!(access.allows("new", &[]).unwrap(), Some(false));
        };
        check(&access);

        fs::remove_file(root.join("fill")).unwrap();
        let present = ["a", "new"].map(str::to_owned);
        access.prune(access.generation(), &present, &[]).unwrap();
        check(&Access::new(root));
    });
}
