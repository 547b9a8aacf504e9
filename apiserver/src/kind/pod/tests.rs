use super::*;

#[test]
fn gated_pod_gets_the_scheduling_gated_condition() {
    let pod = json!({"spec": {"containers": [{}], "schedulingGates": [{"name": "a"}]}});
    let status = first_status(&pod, "now");
    assert_eq!(status["conditions"][0]["reason"], "SchedulingGated");
    assert_eq!(status["qosClass"], "BestEffort");
    let free = first_status(&json!({"spec": {}}), "now");
    assert!(free.get("conditions").is_none());
}
