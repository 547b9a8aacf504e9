//! The configuration of docs/operate/security.md.

use std::fs;

use harness::machines::{IMAGE, Network};
use harness::{DEADLINE, output};

const PAGE: &str = include_str!("../../docs/operate/security.md");

fn yaml_blocks(page: &str) -> impl Iterator<Item = &str> {
    let blocks = page.split("```yaml\n").skip(1);
    blocks.map(|rest| rest.split("```").next().unwrap())
}

mod long {
    use super::*;

    #[test]
    fn the_hardened_configuration_starts_and_is_enforced() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut machine = network.machine("a", 0);
        let directory = machine.directory().to_owned();
        let mut blocks = yaml_blocks(PAGE);
        // The kernel is the host's, and the image is imported.
        let config = (blocks.next().unwrap())
            .replace("/etc/pintle", directory.to_str().unwrap())
            .replace("/var/log", directory.to_str().unwrap())
            .replace(
                "protect-kernel-defaults=true",
                "protect-kernel-defaults=false",
            )
            .replace("AlwaysPullImages,", "")
            .replace("idle-timeout=5m", "idle-timeout=3s");
        for (name, text) in [
            ("config.yaml", config.as_str()),
            ("admission.yaml", blocks.next().unwrap()),
            ("audit.yaml", blocks.next().unwrap()),
        ] {
            fs::write(directory.join(name), text).unwrap();
        }
        machine.start(&["up", "--config=config.yaml"]);
        assert!(!machine.log().contains("no effect"), "{}", machine.log());
        machine.import_image();

        let run = format!("run idle --image={IMAGE} --command -- sleep 600");
        let error = machine.try_kubectl(&run).unwrap_err();
        assert!(error.contains("violates PodSecurity"), "{error}");
        machine.await_kubectl(&format!("-n kube-system {run}"), "pod/idle created");
        machine.await_kubectl("-n kube-system exec idle -- echo served", "served");
        let silent = machine.try_kubectl("-n kube-system exec idle -- sleep 600");
        assert!(silent.is_err(), "{silent:?}");

        for (version, code) in [("1.2", "000"), ("1.3", "401")] {
            let mut curl = machine.command("curl");
            curl.args(["-sk", "-o/dev/null", "-w%{http_code}", "--tls-max", version]);
            let curl = output(curl.arg("https://127.0.0.1:10250/pods"), DEADLINE).unwrap();
            assert_eq!(String::from_utf8_lossy(&curl.stdout), code);
        }
        let audit = fs::read_to_string(directory.join("pintle-audit.log")).unwrap();
        assert!(audit.contains("/namespaces/kube-system/pods"));
    }
}
