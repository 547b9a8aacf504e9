//! Network settings that `pintle up` refuses, with the cause.

use harness::machines::Machine;
use harness::{DEADLINE, eventually};

use super::site::Site;

/// Makes the program unusable in the test's mount namespace.
const HIDE_WIREGUARD_GO: &str = "mount --bind /dev/null $(command -v wireguard-go)";

#[test]
fn bad_settings_are_refused_and_leave_nothing_behind() {
    let Some(mut site) = Site::isolated(&[0, 0]) else {
        return;
    };
    site.network.route_ipv6();
    let [dual, bare] = &mut site.machines[..] else {
        unreachable!("the site has two machines");
    };
    dual.add_ipv6();
    let mut misses = Vec::new();
    for (flags, cause) in [
        ("--ip-family=ipv5", "ipv5"),
        ("--ip-family=ipv4 --cluster-cidr=fd00:1::/56", "IPv"),
        ("--ip-family=ipv6 --service-cidr=10.96.0.0/16", "IPv"),
        ("--ip-family=ipv6 --node-ip=10.99.0.1", "IPv"),
        ("--cluster-cidr=10.1.0.0/16,10.2.0.0/16", "cluster-cidr"),
        (
            "--cluster-cidr=fd00:1::/56 --service-cidr=fd00:1::/112",
            "overlap",
        ),
        ("--node-ip=10.99.0.1,10.99.0.9", "node-ip"),
        ("--node-external-ip=nowhere", "node-external-ip"),
        ("--wireguard --wireguard-port=70000", "wireguard-port"),
    ] {
        misses.extend(missed_refusal(dual, flags, cause));
    }

    bare.shell("echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6");
    for flags in ["--ip-family=ipv6", "--ip-family=dual"] {
        misses.extend(missed_refusal(bare, flags, "IPv6"));
    }
    if bare
        .try_shell("ip link add trial type wireguard; ip link delete trial")
        .is_err()
    {
        bare.shell(HIDE_WIREGUARD_GO);
        misses.extend(missed_refusal(bare, "--wireguard", "wireguard-go"));
    }
    assert!(misses.is_empty(), "{}", misses.join("\n"));
    bare.start(&["up"]);
    bare.stop();

    dual.start(&["up", "--ip-family=dual"]);
    dual.stop();
    assert_eq!(missed_refusal(dual, "--ip-family=ipv6", "cannot"), None);
    dual.start(&["up"]);
}

/// What happened instead, unless `pintle up` with these flags fails and names the cause.
fn missed_refusal(machine: &mut Machine, flags: &str, cause: &str) -> Option<String> {
    machine.spawn(&Vec::from_iter(["up"].into_iter().chain(flags.split(' '))));
    let is_over = eventually(DEADLINE, || {
        !machine.is_running() || machine.has_been_ready()
    });
    if is_over && !machine.is_running() && !machine.wait() && machine.log().contains(cause) {
        return None;
    }
    machine.kill();
    // There may be nothing to remove.
    let _ = machine.try_pintle(&["down", "--purge"]);
    Some(format!(
        "up {flags}: expected a refusal with {cause:?}, got: {}",
        machine.log()
    ))
}
