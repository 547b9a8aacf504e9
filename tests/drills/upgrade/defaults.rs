//! A site of release 0.1.3 that relies on each of its unsafe defaults is upgraded by the changelog's steps.

use std::fs;
use std::path::Path;

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, netns, output, wait_for_ok, wait_until};

const OBJECTS: &str = include_str!("defaults.yaml");
/// A network of the reference plugins, which that release takes without a flag.
const CNI: &str = r#"{"cniVersion": "0.4.0", "name": "site", "plugins": [{"type": "bridge", "bridge": "cni0",
  "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}"#;
/// Requests from outside, each of which one of the old defaults lets through, and the pod that responds.
const REQUESTS: [(&str, &str); 5] = [
    ("-H 'Host: shop.test' http://SERVER/", "web"),
    ("-H 'Host: pages.test' http://SERVER/", "pages"),
    ("-H 'Host: api.test' http://SERVER/", "pages"),
    ("-H 'Host: internal.test' http://SERVER/", "web"),
    ("http://SERVER:30080/", "web"),
];
/// What `pintle upgrade --check` has to name.
const AFFECTED: [&str; 13] = [
    "This server's --s3-bucket",
    "This node's CNI network \"site\"",
    "NetworkPolicy default/web",
    "Pod default/router",
    "Pod default/web: a variable from the Secret binary",
    "Pod default/router: on a node with AppArmor",
    "StorageClass untyped",
    "Service default/ranged",
    "Service default/external",
    "Ingress default/plain",
    "Ingress default/foreign",
    "Ingress default/partial",
    "IngressClass/internal",
];
const CONTAINERS: &str = "get pods -A -l !later -o jsonpath={.items[*].status.containerStatuses[*]['containerID','restartCount']}";

#[test]
fn a_site_that_relies_on_the_old_defaults_goes_forward_and_back() {
    let Some(released) = harness::released_binary() else {
        return;
    };
    let Some(network) = Network::isolated() else {
        return;
    };
    let (endpoint, bucket) = harness::bucket::start_at("10.99.0.254");
    let mut server = old_site(&network, &released, &endpoint);
    let build = harness::binary("pintle").unwrap();
    let upgrade = |server: &Machine, arguments: &[&str]| {
        let mut command = server.command(&build);
        output(command.arg("upgrade").args(arguments), DEADLINE * 2).unwrap()
    };
    await_site(&server);
    let containers = server.kubectl(CONTAINERS);
    server.pintle(&["snapshot", "save"]);
    let plain = bucket.lock().objects.keys().next().unwrap().clone();

    let checked = upgrade(&server, &["--check"]);
    let listed = String::from_utf8(checked.stdout).unwrap();
    println!("{listed}");
    assert!(!checked.status.success());
    for subject in AFFECTED {
        assert!(listed.contains(subject), "{subject}");
    }
    let refusal = result(upgrade(&server, &[build.to_str().unwrap()])).unwrap_err();
    assert!(
        refusal.contains("nothing was changed") && refusal.contains("--accept-new-defaults"),
        "{refusal}"
    );

    let kubectl = harness::peers::kubectl().unwrap();
    for remedy in listed.lines().filter(|it| it.starts_with("    kubectl ")) {
        server.shell(&format!(
            "PATH={}:$PATH; {remedy}",
            kubectl.parent().unwrap().display()
        ));
    }
    server.kubectl(
        r#"patch service ranged -p {"spec":{"loadBalancerSourceRanges":["10.99.0.0/24"]}}"#,
    );
    let recipient = server.shell("age-keygen -o identity && age-keygen -y identity");
    let remedies = format!("cni-conf-dir: /etc/cni/net.d\nsnapshot-recipient: {recipient}");
    let config = server.directory().join("config.yaml");
    fs::write(&config, fs::read_to_string(&config).unwrap() + &remedies).unwrap();
    let left = String::from_utf8(upgrade(&server, &["--check"]).stdout).unwrap();
    assert!(
        !left.contains("    kubectl ") && !left.contains("This "),
        "{left}"
    );

    serving(&server, || {
        result(upgrade(
            &server,
            &[build.to_str().unwrap(), "--accept-new-defaults"],
        ))
        .unwrap()
    });
    wait_for_ok("a healthy cluster", || server.try_pintle(&["status"]));
    // The policy has begun to apply, and admits only the machines' network.
    let web = server.kubectl("get pod web -o jsonpath={.status.podIP}");
    wait_until(|| {
        server
            .try_kubectl(&format!("exec router -- timeout 2 wget -qO- {web}"))
            .is_err()
    });
    server.kubectl(&format!(
        "run later --labels=later=1 --image={IMAGE} -- sleep 3600"
    ));
    server.await_kubectl("exec later -- echo new", "new");
    bucket.lock().objects.retain(|name, _| *name == plain);
    server.pintle(&["snapshot", "save"]);

    serving(&server, || {
        result(upgrade(&server, &["--rollback"])).unwrap()
    });
    wait_for_ok("a healthy cluster", || server.try_pintle(&["status"]));
    server.await_kubectl("exec later -- echo old", "old");
    assert_eq!(server.kubectl(CONTAINERS), containers);

    // Both releases restore what both have uploaded.
    let objects = bucket.lock().objects.clone();
    assert_eq!(objects.len(), 2);
    for (number, (name, content)) in objects.iter().enumerate() {
        assert_eq!(content.starts_with(b"age-encryption.org/"), *name != plain);
        for (release, program) in [("old", &released), ("new", &build)] {
            let mut machine = network.machine(&format!("{release}-{number}"), 1);
            machine.program.clone_from(program);
            fs::write(machine.directory().join("file"), content).unwrap();
            let identity = server.directory().join("identity");
            machine.pintle(&[
                "snapshot",
                "restore",
                "./file",
                "--identity",
                identity.to_str().unwrap(),
            ]);
            // The site's config file has no protective flag of the API server.
            machine.start(&[
                "up",
                "--no-node",
                "--no-snapshot-upload",
                "--config=/dev/null",
            ]);
            machine.kubectl("get ingress/plain secret/binary");
        }
    }
    server.kill();
}

/// A cluster as `pintle import` leaves it, with the objects of the site.
fn old_site(network: &Network, released: &Path, endpoint: &str) -> Machine {
    let mut server = network.machine("one", 0);
    let directory = server.directory().to_owned();
    fs::create_dir_all(directory.join("etc/cni/net.d")).unwrap();
    fs::write(directory.join("etc/cni/net.d/10-site.conflist"), CNI).unwrap();
    server.shell("mkdir work && mount -t overlay -o lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work none /etc");
    server.program = directory.join("pintle");
    fs::copy(released, &server.program).unwrap();
    server.start(&["up", "--no-node"]);
    server.stop();
    fs::remove_file(server.data_dir().join("pki/addons")).unwrap();
    fs::write(directory.join("credentials"), harness::bucket::CREDENTIALS).unwrap();
    let config = format!(
        "enable: [ingress, load-balancer, local-storage]\n\
         s3-bucket: backups\ns3-endpoint: {endpoint}\ns3-credentials-file: credentials\n"
    );
    fs::write(directory.join("config.yaml"), config).unwrap();
    server.start(&["up", "--config=config.yaml"]);
    server.import_image();
    server.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test -keyout key -out cert");
    server.kubectl("create secret tls shop --key=key --cert=cert");
    server.kubectl("create namespace pages");
    wait_for_ok("a ServiceAccount", || {
        server.try_kubectl("-n pages get serviceaccount default")
    });
    server.apply(&OBJECTS.replace("IMAGE", IMAGE));
    server.kubectl("wait --for=condition=Ready pods -A --all --timeout=2m");
    server
}

fn check_site(server: &Machine) -> Result<(), String> {
    for (request, pod) in REQUESTS {
        let request = request.replace("SERVER", &server.address.to_string());
        let body = netns::script(&format!("curl -sS -m 10 --noproxy '*' {request}"));
        if !body.as_ref().is_ok_and(|it| it.trim() == pod) {
            return Err(format!("{request}: {body:?}"));
        }
    }
    Ok(())
}

fn await_site(server: &Machine) {
    wait_for_ok("the site", || check_site(server));
}

/// Runs `work`, during and after which every request has to succeed.
fn serving(server: &Machine, work: impl FnOnce() -> String + Send) {
    std::thread::scope(|scope| {
        let working = scope.spawn(work);
        while !working.is_finished() {
            check_site(server).unwrap();
        }
        println!("{}", working.join().unwrap());
    });
    check_site(server).unwrap();
}
