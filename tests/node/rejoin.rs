//! A joined node keeps following the cluster when its server restarts.

use harness::netns;

use crate::up::{IMAGE, Up};

const RESTARTS: usize = 10;

/// A pod on the joined node that serves its own name.
fn start_pod(name: &str) -> String {
    let spec = r#"{"spec":{"nodeName":"two","terminationGracePeriodSeconds":0}}"#;
    let serve = "hostname > /srv/index.html; exec httpd -f -p 80 -h /srv";
    format!(
        "$ kubectl run {name} --image={IMAGE} --overrides='{spec}' -- sh -c '{serve}'
pod/{name} created
$ kubectl expose pod {name} --port=80
service/{name} exposed
$ kubectl wait --for=condition=Ready pod/{name} --timeout=180s
pod/{name} condition met"
    )
}

mod long {
    use super::*;

    #[test]
    fn a_joined_node_follows_pods_and_services_after_each_restart() {
        if !netns::isolate().unwrap() {
            return;
        }
        let mut up = Up::start(&[]);
        let _node = up.join("two");
        up.run(&start_pod("client"));
        // A new server may refuse the feed until it has granted the nodes' permissions.
        let log = up.dir().join("two.log");
        up.run(&format!(
            "$~ grep -q 'following the node feed' {}",
            log.display()
        ));
        let length_before = std::fs::read_to_string(&log).unwrap().len();
        for round in 0..RESTARTS {
            if round % 2 == 0 {
                up.terminate();
            }
            up.restart();
            // The pod needs the kubelet's watch; its name and cluster IP need the proxy's, as the DNS server has moved.
            let name = format!("web-{round}");
            up.run(&start_pod(&name));
            up.run(&format!(
                "$~ kubectl exec client -- timeout 1 wget -qO- http://{name}\n{name}"
            ));
        }
        up.run("$ kubectl get pod client\nNAME READY STATUS RESTARTS AGE\nclient 1/1 Running 0 *");
        up.run("$~ kubectl get --raw /metrics | grep ^pintle_node_feed_subscribers\npintle_node_feed_subscribers 1");
        let log = std::fs::read_to_string(&log).unwrap();
        for restart_of_feed in ["following the node feed", "sends no node feed"] {
            assert!(!log[length_before..].contains(restart_of_feed), "{log}");
        }
    }
}
