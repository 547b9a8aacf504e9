use super::super::schema::tests::cron_tab;
use super::*;

fn status_of<'s>(status: &'s Value, condition: &str) -> (&'s str, &'s str, &'s str) {
    let all = items(&status["conditions"]).iter();
    let found = all.clone().find(|it| it["type"] == condition).unwrap();
    (
        text(&found["status"]),
        text(&found["reason"]),
        text(&found["message"]),
    )
}

#[test]
fn free_names_are_accepted_and_the_crd_established() {
    let mut definition = cron_tab();
    let status = conditions(&definition, &[], "2024-01-01T00:00:00Z");
    assert_eq!(
        status["acceptedNames"],
        json!({"plural": "crontabs", "singular": "crontab", "kind": "CronTab", "shortNames": ["ct"]})
    );
    assert_eq!(
        status_of(&status, "NamesAccepted"),
        ("True", "NoConflicts", "no conflicts found")
    );
    assert_eq!(
        status_of(&status, "Established"),
        (
            "True",
            "InitialNamesAccepted",
            "the initial names have been accepted"
        )
    );
    definition["status"] = status.clone();
    let again = conditions(&definition, &[&definition], "2025-01-01T00:00:00Z");
    assert_eq!(again, status);
    let ending = terminating(&status, Termination::InProgress, "2025-01-01T00:00:00Z");
    assert_eq!(
        status_of(&ending, "Terminating").1,
        "InstanceDeletionInProgress"
    );
}

#[test]
fn names_in_use_are_rejected() {
    let mut other = cron_tab();
    other["status"] = conditions(&other, &[], "2024-01-01T00:00:00Z");
    let mut definition = cron_tab();
    definition["spec"]["names"] =
        json!({"plural": "others", "singular": "ct", "kind": "Other", "shortNames": ["ct", "o"]});
    let status = conditions(&definition, &[&other], "2024-01-01T00:00:00Z");
    assert_eq!(
        status_of(&status, "NamesAccepted"),
        ("False", "ShortNamesConflict", r#""ct" is already in use"#)
    );
    assert_eq!(
        status_of(&status, "Established"),
        ("False", "NotAccepted", "not all names are accepted")
    );
    assert_eq!(
        status["acceptedNames"],
        json!({"plural": "others", "kind": "Other"})
    );
}
