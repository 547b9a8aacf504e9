use super::*;

#[test]
fn controllers_are_chosen_by_name() {
    let parse = |text: &str| Flags::parse_from(["x", &format!("--controllers={text}")]);
    assert!(parse("*").is_enabled("job-controller"));
    assert!(!parse("*,-job-controller").is_enabled("job-controller"));
    assert!(!parse("job-controller").is_enabled("cronjob-controller"));
    assert!(!parse("*").is_enabled("token-cleaner-controller"));
    assert!(parse("*,tokencleaner").is_enabled("token-cleaner-controller"));
    let flags = Flags::parse_from([
        "x",
        "--node-monitor-grace-period=1m30s",
        "--leader-elect=false",
    ]);
    assert_eq!(flags.node_monitor_grace_period, Duration::from_secs(90));
    assert!(!flags.leader_elect);
}

#[test]
fn controllers_are_chosen_by_their_older_names_too() {
    let parse = |text: &str| Flags::parse_from(["x", &format!("--controllers={text}")]);
    assert!(!parse("*,-garbagecollector").is_enabled("garbage-collector-controller"));
    assert!(parse("podgc").is_enabled("pod-garbage-collector-controller"));
    let parts = |text: &str| {
        let names = [names::CSR, names::CSR_APPROVING, names::CSR_SIGNING];
        names.map(|name| parse(text).is_enabled(name))
    };
    assert_eq!(parts("*,-csrapproving"), [true, false, true]);
    assert_eq!(parts("csrapproving"), [true, true, false]);
    assert_eq!(parts(names::CSR), [true; 3]);
    assert_eq!(parts(&format!("*,-{}", names::CSR)), [false; 3]);
    assert_eq!(parts("*,-csrapproving,-csrsigning,-csrcleaner"), [false; 3]);
}

#[test]
fn the_table_of_names_has_exactly_the_controllers_that_run() {
    let settings = crate::Settings {
        root_ca: "a certificate".to_owned(),
        cluster_cidrs: "10.244.0.0/16".parse().into_iter().collect(),
        ..crate::Settings::default()
    };
    let all = crate::all(settings);
    let mut running: Vec<&str> = all.iter().map(|(_, one)| one.name()).collect();
    running.extend(names::CSR_PARTS);
    running.extend(names::OFF_BY_DEFAULT);
    running.push(crate::service_account_token::NAME);
    running.sort_unstable();
    let mut listed = names::IMPLEMENTED.map(|(name, _)| name);
    listed.sort_unstable();
    assert_eq!(running, listed);
}
