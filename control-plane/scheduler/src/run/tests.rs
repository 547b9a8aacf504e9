use std::time::Duration;

use serde_json::json;

use super::*;

#[test]
fn the_election_follows_the_config_file_unless_a_flag_is_given() {
    let arguments = ["kube-scheduler", "--leader-elect-retry-period=3s"];
    let (mut flags, mut warnings) = unenforced::parse::<Flags>(arguments, &RULES).unwrap();
    let file = json!({
        "resourceName": "second",
        "leaseDuration": "1m",
        "retryPeriod": "5s",
        "renewDeadline": 7,
    });
    merge_election(
        &mut flags,
        serde_json::from_value(file).unwrap(),
        &mut warnings,
    );
    assert_eq!(flags.leader_elect_resource_name, "second");
    let election = election(&flags).unwrap();
    let times = [
        election.lease_duration,
        election.renew_deadline,
        election.retry_period,
    ];
    assert_eq!(times, [60, 10, 3].map(Duration::from_secs));
    assert_eq!(
        warnings.lines(),
        ["config field leaderElection.renewDeadline has no effect: 7 is invalid, so 10s is used"]
    );
}
