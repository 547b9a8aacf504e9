use super::*;

fn address(number: u8) -> IpAddr {
    [10, 0, 0, number].into()
}

/// All pods have the same name.
fn pod(uid: &str, addresses: &[u8]) -> Arc<PodInfo> {
    Arc::new(PodInfo {
        uid: uid.to_owned(),
        ips: addresses.iter().copied().map(address).collect(),
        ..PodInfo::default()
    })
}

fn sandbox(uid: &str, number: u8) -> Sandbox {
    Sandbox {
        pod: PodInfo::default().key(),
        uid: uid.to_owned(),
        ips: vec![address(number)],
        port: Some(uid.to_owned()),
        mac: None,
        has_containers: true,
    }
}

#[test]
fn a_deleted_pod_counts_beside_its_successor_until_its_sandbox_is_gone() {
    let mut running = RunningPods::default();
    let sandboxes = [sandbox("old", 2), sandbox("new", 3)];
    running.merge(vec![pod("old", &[2])], &sandboxes[..1]);
    let successor = pod("new", &[3]);
    let deleted = Arc::new(PodInfo {
        is_deleted: true,
        ..PodInfo::clone(&pod("old", &[2]))
    });
    for _ in 0..2 {
        let merged = running.merge(vec![successor.clone()], &sandboxes);
        assert_eq!(merged, [deleted.clone(), successor.clone()]);
    }
    assert_eq!(
        running.merge(vec![successor.clone()], &sandboxes[1..]),
        [successor]
    );
}

#[test]
fn an_address_belongs_to_its_sandbox_whatever_statuses_say() {
    let listed = vec![pod("failed", &[]), pod("outdated", &[2])];
    let merged = RunningPods::default().merge(listed, &[sandbox("failed", 2)]);
    assert_eq!(merged, [pod("failed", &[2])]);
}

#[test]
fn isolation_outlives_policies_only_for_a_deleted_pod_that_may_run() {
    let egress = |numbers: &[u8]| Isolation {
        ingress: BTreeSet::new(),
        egress: numbers.iter().copied().map(address).collect(),
    };
    let kept = |sandboxes: Option<&[Sandbox]>| {
        let mut ruleset = Ruleset::default();
        keep_isolated(
            &mut ruleset,
            &egress(&[2, 3, 4]),
            &[address(2)].into(),
            sandboxes,
        );
        ruleset.isolation()
    };
    let sandboxes = [
        sandbox("listed", 2),
        sandbox("deleted", 3),
        sandbox("open", 5),
    ];
    assert_eq!(kept(Some(&sandboxes)), egress(&[3]));
    assert_eq!(kept(None), egress(&[3, 4]));
}

#[test]
fn only_known_ports_stay_open_while_an_isolated_one_may_be_missing() {
    let isolation = Isolation {
        ingress: [address(2)].into(),
        egress: BTreeSet::new(),
    };
    let mut last = LastSandboxes::default();
    assert_eq!(last.ports(&isolation, None, |_| false), None);

    let mut sandboxes = [sandbox("guarded", 2), sandbox("open", 3)];
    let listed = last.ports(&isolation, Some(&sandboxes), |_| false).unwrap();
    assert_eq!(listed.isolated[&address(2)], "guarded");
    assert_eq!(listed.only_open, None);

    let remembered = last.ports(&isolation, None, |_| false).unwrap();
    assert_eq!(remembered.isolated, listed.isolated);
    assert_eq!(remembered.only_open, Some(["open".to_owned()].into()));

    sandboxes[0].port = None;
    let partial = last.ports(&isolation, Some(&sandboxes), |_| false).unwrap();
    assert_eq!(partial.only_open, remembered.only_open);
}

#[test]
fn an_exempt_namespace_does_not_free_a_pod_that_is_isolated_for_egress() {
    let isolation = Isolation {
        ingress: BTreeSet::new(),
        egress: [address(2)].into(),
    };
    let sandboxes = [sandbox("jailed", 2), sandbox("router", 3)];
    for (is_exempt, expected) in [(false, [true, true]), (true, [true, false])] {
        let ports = LastSandboxes::default().ports(&isolation, Some(&sandboxes), |_| is_exempt);
        let senders = ports.unwrap().senders.into_values();
        assert_eq!(Vec::from_iter(senders.map(|it| it.is_checked)), expected);
    }
}
