//! What keeps a pod, an object or a client from taking a node (docs/reference/request-limits.md).

use std::fs;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually, output, wait_until};

fn run(machine: &Machine, name: &str, script: &str, resources: &str) {
    machine.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {{restartPolicy: Never, containers: \
         [{{name: c, image: '{IMAGE}', command: [sh, -c, '{script}'], resources: {{{resources}}}}}]}}}}"
    ));
}

mod long {
    use super::*;

    #[test]
    fn pods_and_outsiders_get_only_their_share_of_a_node() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut machine, outsider) = (network.machine("a", 0), network.machine("b", 0));
        machine.start(&[
            "up",
            "--kubelet-arg=pod-max-pids=30",
            "--kubelet-arg=system-reserved=memory=512Mi",
        ]);
        machine.import_image();
        let fork = "for i in $(seq 100); do sleep 600 & done; echo all started";
        run(&machine, "forks", fork, "");
        let limit = "limits: {ephemeral-storage: 1Mi}";
        let files = ["/etc/hosts", "/etc/hostname", "/dev/termination-log"];
        for (index, file) in files.iter().enumerate() {
            let fill = format!("head -c 3000000 /dev/zero >>{file}; sleep 600");
            run(&machine, &format!("fills-{index}"), &fill, limit);
        }
        run(&machine, "idle", "sleep 600", "");

        machine.await_kubectl("get pod forks -o jsonpath={.status.phase}", "Failed");
        assert!(machine.kubectl("logs forks").contains("can't fork"));
        assert!(!machine.log().contains("no effect"), "{}", machine.log());
        for index in 0..files.len() {
            let reason = format!("get pod fills-{index} -o jsonpath={{.status.reason}}");
            machine.await_kubectl(&reason, "Evicted");
        }
        let id = fs::read_to_string(machine.data_dir().join("pintle.id")).unwrap();
        let read = format!(
            "cd /sys/fs/cgroup; cat *{id}/kubepods/memory.max memory/*{id}/kubepods/memory.limit_in_bytes; \
         awk '/^MemTotal/ {{print $2}}' /proc/meminfo",
            id = id.trim()
        );
        let read = output(machine.command("sh").args(["-c", &read]), DEADLINE).unwrap();
        let read = String::from_utf8(read.stdout).unwrap();
        let numbers: Vec<u64> = read.lines().map(|it| it.parse().unwrap()).collect();
        let [limit, total_kib] = numbers[..] else {
            panic!("{read}");
        };
        assert_eq!(limit >> 20, (total_kib >> 10) - 512);

        let name = "kubernetes.default.svc.cluster.local.";
        let lookup = format!("exec idle -- nslookup -type=a {name}");
        let responds = || {
            machine
                .try_kubectl(&lookup)
                .is_ok_and(|it| it.contains("10.96.0.1\n"))
        };
        wait_until(responds);
        let port = "get endpointslices -n kube-system -l kubernetes.io/service-name=kube-dns \
                -o jsonpath={.items[0].ports[?(@.protocol==\"UDP\")].port}";
        let port = machine.kubectl(&Vec::from_iter(port.split_whitespace()).join(" "));
        for (client, status) in [(&machine, "NOERROR"), (&outsider, "REFUSED")] {
            let mut dig = client.command("dig");
            dig.args(["-p", &port, &format!("@{}", machine.address), name]);
            let printed = String::from_utf8(output(&mut dig, DEADLINE).unwrap().stdout).unwrap();
            assert!(printed.contains(&format!("status: {status}")), "{printed}");
        }
    }

    #[test]
    fn safe_mode_is_suggested_after_crashes_and_runs_only_the_api() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut machine = network.machine("a", 0);
        machine.start(&["up"]);
        machine.import_image();
        run(&machine, "idle", "sleep 600", "");
        machine.await_kubectl("exec idle -- touch /tmp/kept", "");
        machine.apply(
        "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: closed},
          webhooks: [{name: closed.example.com, clientConfig: {url: 'https://127.0.0.1:1'}, sideEffects: None,
            admissionReviewVersions: [v1],
            rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]}]}",
    );
        for _ in 0..3 {
            assert!(!machine.log().contains("--safe-mode"), "{}", machine.log());
            machine.kill();
            machine.start(&["up"]);
        }
        assert!(machine.log().contains("pintle up --safe-mode"));
        let create = format!("create deployment web --image={IMAGE}");
        let error = machine.try_kubectl(&create).unwrap_err();
        assert!(error.contains("closed.example.com"), "{error}");
        machine.stop();
        assert!(!machine.data_dir().join("pintle.crashes").exists());

        machine.spawn(&["up", "--safe-mode"]);
        machine.await_kubectl(&create, "deployment.apps/web created");
        let from_outside = format!("--server={} get nodes", machine.url());
        let error = machine.try_kubectl(&from_outside).unwrap_err();
        assert!(error.contains("refused"), "{error}");
        assert_eq!(machine.kubectl("get replicasets -o name"), "");
        assert!(
            machine
                .printed_status()
                .contains("this server is in safe mode")
        );
        machine.stop();

        machine.start(&["up"]);
        let owner = "get replicasets -o jsonpath={.items[*].metadata.labels.app}";
        machine.await_kubectl(owner, "web");
        machine.await_kubectl("exec idle -- ls /tmp", "kept");
    }

    #[test]
    fn a_panic_costs_one_request_queue_item_or_pod_sync() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut machine = network.machine("a", 0);
        let units = ["request", "informer", "reconcile", "scheduling", "pod_sync"];
        let name = |unit: &str| format!("bad-{}", unit.replace('_', "-"));
        let failpoints = units.map(|unit| format!("{unit}={}", name(unit)));
        let variable = format!("PINTLE_INJECT_PANIC={}", failpoints.join(","));
        let pintle = std::mem::replace(&mut machine.program, "env".into());
        machine.spawn(&[&variable, pintle.to_str().unwrap(), "up"]);
        machine.program = pintle;
        machine.wait_until_ready();
        machine.import_image();

        let error = machine.try_kubectl("get secret bad-request").unwrap_err();
        assert!(error.contains("InternalError"), "{error}");
        for name in ["bad-informer", "bad-scheduling", "bad-pod-sync"] {
            run(&machine, name, "sleep 600", "");
        }
        for name in ["bad-reconcile", "good"] {
            let create = format!("create deployment {name} --image={IMAGE} -- sleep 600");
            machine.kubectl(&create);
        }
        machine.await_kubectl("get deploy good -o jsonpath={.status.readyReplicas}", "1");
        let event = "get events --field-selector=reason=FailedSync -o jsonpath={.items[0].involvedObject.name}";
        machine.await_kubectl(event, "bad-pod-sync");
        for unit in units {
            let series = format!("pintle_panics_total{{unit=\"{unit}\"}}");
            let is_counted = || machine.kubectl("get --raw /metrics").contains(&series);
            assert!(eventually(DEADLINE, is_counted), "{unit}");
            let names_object = |line: &str| line.contains("panic: ") && line.contains(&name(unit));
            let is_logged = || machine.log().lines().any(names_object);
            assert!(eventually(DEADLINE, is_logged), "{unit}: {}", machine.log());
        }
        machine.kubectl("delete deployment bad-reconcile");
        assert_eq!(machine.kubectl("get --raw /livez"), "ok");
    }
}
