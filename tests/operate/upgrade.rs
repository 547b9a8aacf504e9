//! `pintle upgrade` on one server. Several machines and earlier releases are in the drills.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;

use harness::machines::{IMAGE, Network};
use harness::wait_until;

const CONTAINER: &str =
    "get pod web -o jsonpath={.status.phase},{.status.containerStatuses[0].restartCount}";

#[test]
fn a_node_before_the_last_release_is_refused_by_name() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    one.start(&["up", "--node-monitor-grace-period=10m"]);
    one.apply(
        "---
{apiVersion: v1, kind: Node, metadata: {name: old}, status: {
  conditions: [{type: Ready, status: 'True'}], nodeInfo: {containerRuntimeVersion: 'pintle://0.1.2'}}}",
    );
    let expected = "node old runs a release before 0.1.3: upgrade the cluster to 0.1.3 first";
    let status = one.printed_status();
    assert!(status.contains(expected), "{status}");
    let error = one.try_pintle(&["upgrade", "--check"]).unwrap_err();
    assert!(error.contains(expected), "{error}");
    let two = network.machine("two", 0);
    for role in ["node", "server"] {
        let token = one.pintle(&["token", "create", "--role", role]);
        let error = two
            .try_pintle(&["join", "--token", token.trim()])
            .unwrap_err();
        assert!(error.contains(expected), "{role}: {error}");
    }
}

mod long {
    use super::*;

    #[test]
    fn a_binary_is_replaced_under_a_running_pod_and_one_that_crashes_is_rolled_back() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut one = network.machine("one", 0);
        let build = one.program.clone();
        one.program = one.directory().join("pintle");
        fs::copy(&build, &one.program).unwrap();
        // Bytes after its end make it another binary, which still runs.
        fs::File::options()
            .append(true)
            .open(&one.program)
            .unwrap()
            .write_all(b"old")
            .unwrap();
        let size = |machine: &harness::machines::Machine| machine.program.metadata().unwrap().len();
        let old = size(&one);
        one.start(&["up", "--snapshot-interval=6h"]);
        one.stop();
        one.start(&["up"]);
        one.import_image();
        one.await_kubectl(
            "get serviceaccount default -o name",
            "serviceaccount/default",
        );
        one.kubectl(&format!("run web --image={IMAGE} -- sleep 3600"));
        one.await_kubectl(CONTAINER, "Running,0");
        wait_until(|| one.try_pintle(&["status"]).is_ok());

        let crashing = one.directory().join("crashing");
        fs::write(
            &crashing,
            "#!/bin/sh\n[ \"$1\" = --version ] && echo pintle 99.0.0\n",
        )
        .unwrap();
        fs::set_permissions(&crashing, fs::Permissions::from_mode(0o755)).unwrap();
        for (arguments, expected) in [
            (["upgrade", "/bin/true"], "it is not a pintle binary"),
            (
                ["upgrade", "--rollback"],
                "no upgrade that is not finalized",
            ),
            (
                ["upgrade", "crashing"],
                "since 99.0.0 did not become ready: it ended with exit status: 1",
            ),
        ] {
            let error = one.try_pintle(&arguments).unwrap_err();
            assert!(error.contains(expected), "{error}");
            assert_eq!(size(&one), old);
            one.pintle(&["status"]);
        }

        let upgraded = one.pintle(&["upgrade", build.to_str().unwrap()]);
        assert!(
            upgraded.contains("saved ") && upgraded.contains("upgraded this machine"),
            "{upgraded}"
        );
        assert_eq!(size(&one), old - 3);
        one.pintle(&["upgrade", "--rollback"]);
        assert_eq!(size(&one), old);
        assert_eq!(one.kubectl(CONTAINER), "Running,0");
        one.kubectl("exec web -- true");

        fs::write(&crashing, "#!/bin/sh\necho pintle 0.1.2\n").unwrap();
        let error = one.try_pintle(&["upgrade", "crashing"]).unwrap_err();
        assert!(error.contains("go back to 0.1.3 first"), "{error}");
        fs::write(&crashing, "#!/bin/sh\necho pintle 0.1.3\n").unwrap();
        let error = one.try_pintle(&["upgrade", "crashing"]).unwrap_err();
        assert!(
            error.contains("does not remember --snapshot-interval"),
            "{error}"
        );
        one.pintle(&["upgrade", "--finalize"]);
        let error = one
            .try_pintle(&["upgrade", "--force", "crashing"])
            .unwrap_err();
        assert!(error.contains("is finalized"), "{error}");
        let names = fs::read_dir(one.directory())
            .unwrap()
            .map(|it| it.unwrap().file_name().into_string().unwrap());
        let copies =
            Vec::from_iter(names.filter(|it| it.contains("pintle-") && it != "pintle-data"));
        assert_eq!(copies, [""; 0]);
    }
}
