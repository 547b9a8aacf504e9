use serde_json::json;

use super::*;

fn of(pod: Value) -> Due {
    let pod = serde_json::from_value(pod).unwrap();
    due(pod, |name| (name == "ours").then_some(7))
}

#[test]
fn pods_start_on_these_nodes_only() {
    let pod = |node: &str| {
        json!({"metadata": {"uid": "u"}, "status": {"phase": "Pending"},
               "spec": {"nodeName": node, "containers": [{"name": "c", "image": "i"}]}})
    };
    assert_eq!(of(pod("other")), Due::Nothing);
    let Due::Start(start) = of(pod("ours")) else {
        panic!("it starts");
    };
    let status = start.status(Ipv4Addr::new(1, 1, 1, 1), Ipv4Addr::new(2, 2, 2, 2));
    assert_eq!(status["status"]["phase"], "Running");
    assert_eq!(status["status"]["podIP"], "2.2.2.2");
    assert_eq!(status["status"]["hostIP"], "1.1.1.1");
    assert_eq!(status["status"]["containerStatuses"][0]["name"], "c");
}

#[test]
fn running_pods_are_left_alone_until_they_are_to_go() {
    let running = json!({"metadata": {"uid": "u"}, "status": {"phase": "Running"},
                         "spec": {"nodeName": "ours", "containers": []}});
    assert_eq!(of(running.clone()), Due::Nothing);
    let mut leaving = running;
    leaving["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    assert_eq!(
        of(leaving),
        Due::End {
            uid: "u".to_owned()
        }
    );
}

#[test]
fn addresses_come_again_after_a_long_time() {
    assert_eq!(address(0), Ipv4Addr::new(10, 128, 0, 0));
    assert_eq!(address(ADDRESSES - 1), Ipv4Addr::new(10, 255, 255, 255));
    assert_eq!(address(ADDRESSES), address(0));
}
