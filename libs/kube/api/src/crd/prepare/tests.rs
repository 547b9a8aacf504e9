use serde_json::json;

use super::super::schema::tests::cron_tab;
use super::*;

#[test]
fn names_status_and_generation() {
    let mut new = cron_tab();
    new["spec"]["names"]["singular"] = "".into();
    new["status"] = json!({"conditions": [1]});
    prepare(&mut new, None);
    assert_eq!(new["spec"]["names"]["singular"], "crontab");
    assert_eq!(new["spec"]["names"]["listKind"], "CronTabList");
    assert_eq!(new["spec"]["conversion"], json!({"strategy": "None"}));
    assert_eq!(new["status"], json!({"storedVersions": ["v1"]}));
    assert_eq!(new["metadata"]["generation"], 1);

    let mut next = new.clone();
    prepare(&mut next, Some(&new));
    assert_eq!(next, new);
    next["spec"]["versions"][0]["name"] = "v2".into();
    prepare(&mut next, Some(&new));
    assert_eq!(next["status"]["storedVersions"], json!(["v1", "v2"]));
    assert_eq!(next["metadata"]["generation"], 2);
}
