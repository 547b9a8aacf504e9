use super::*;

fn user(uid: u32, docker_config: Option<&str>) -> Owner {
    let variable = docker_config.map(|path| (DOCKER_CONFIG.to_owned(), path.to_owned()));
    Owner {
        uid,
        gid: uid,
        groups: Vec::new(),
        variables: variable.into_iter().collect(),
    }
}

#[test]
fn a_cluster_without_an_owner_gets_logins_only_on_request() {
    assert!(Owner::merged(None, user(1, None), true).is_none());
    assert!(Owner::merged(None, user(1, Some("/logins")), true).is_some());
}

#[test]
fn anyone_can_withhold_logins_from_later_starts_and_clones() {
    for uid in [1, 2] {
        let withheld = Owner::merged(Some(user(1, None)), user(uid, Some("/none")), false);
        let restarted = Owner::merged(withheld, user(1, None), true).unwrap();
        assert_eq!(restarted.uid, 1);
        let mut of_clone = user(uid, None);
        of_clone.inherit_logins(&restarted);
        assert_eq!(of_clone.variables[DOCKER_CONFIG], "/none");
    }
}
