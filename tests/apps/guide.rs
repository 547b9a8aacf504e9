//! Follows the guide "Put a site online", and then cuts the power of each server while a client writes rows.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Duration;

use harness::machines::Machine;
use harness::{DEADLINE, bucket, eventually, output, page, script};

use crate::site::{MACHINES, ROUTER, SUITE, Site};

const GUIDE: &str = include_str!("../../docs/operate/site.md");
const PROGRAMS: [&str; 2] = ["cert-manager", "cloudnative-pg"];
/// A node turns NotReady, the operator's Lease may have to expire, and an instance is promoted.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(300);
const CURL: &str =
    "curl -s --fail --max-time 3 --cacert pebble.crt --resolve shop.example.com:443:10.99.0.201";
/// `/cgi-bin/add?N` commits the row N, and `/cgi-bin/rows` lists them.
const SHOP: &str = r#"image: ghcr.io/cloudnative-pg/postgresql:17
          workingDir: /tmp
          command:
            - sh
            - -ec
            - |
              until psql "\$DATABASE_URL" -c 'create table if not exists rows (n int)'; do sleep 1; done
              echo 'Welcome to the shop' > index.html
              mkdir -p cgi-bin
              script() { printf '#!/bin/sh\necho\nPGCONNECT_TIMEOUT=2 psql "\$DATABASE_URL" -Atc "%s"\n' "\$2" > cgi-bin/\$1; }
              script add 'insert into rows values (\$QUERY_STRING)'
              script rows 'select n from rows'
              chmod +x cgi-bin/*
              exec busybox httpd -f -p 0.0.0.0:8080"#;
/// The machines have no systemd. So `service install` only notes its arguments, and the test starts Pintle with them.
const PINTLE_ON_MACHINE: &str = r#"pintle() {
    if [ "$1 $2 $3" = "service install --" ]; then printf '%s\n' "${@:4}" > installed; else "$PINTLE" "$@"; fi
}"#;

#[test]
fn the_site_survives_a_power_cut_of_each_server() {
    follow("");
}

#[test]
fn the_site_survives_a_power_cut_of_each_server_with_wireguard() {
    follow("wireguard: true\n");
}

fn follow(settings: &str) {
    let Some(network) = crate::site::build(&PROGRAMS) else {
        return;
    };
    let mut site = Site::new(&network, &PROGRAMS);
    for name in MACHINES {
        let machine = site.machine(name);
        site.machines.push(machine);
    }
    fs::write(site.directory.join("s3"), bucket::CREDENTIALS).unwrap();
    let (bucket, _) = bucket::start_at(&ROUTER.to_string());
    let guide = with_stand_ins(&bucket, settings);
    if let Err(mismatch) = set_up(&mut site, &guide).and_then(|()| cut_each(&mut site)) {
        site.fail("guide", &mismatch);
    }
}

/// The guide, with what the test's network has in the place of the internet.
fn with_stand_ins(bucket: &str, settings: &str) -> String {
    let roots = "get --insecure https://10.99.0.1:30015/roots/0 >pebble.crt";
    let stand_ins = [
        ("192.168.1.", "10.99.0."),
        (
            "s3-endpoint: https://s3.example.com\n",
            &format!("s3-endpoint: {bucket}\n{settings}"),
        ),
        (
            "kubectl apply -f https://github.com/cert-manager/cert-manager/releases/download/v1.21.3/cert-manager.yaml",
            &format!(". {SUITE}/guide/cert-manager.sh"),
        ),
        (
            "https://github.com/cloudnative-pg/cloudnative-pg/releases/download/v1.31.0/",
            "",
        ),
        (
            "https://acme-v02.api.letsencrypt.org/directory",
            "https://pebble.cert-manager:14000/dir\n    skipTLSVerify: true",
        ),
        ("image: registry.example.com/shop:1", SHOP),
        ("$ curl -s https:", &format!("$ {roots}\n$ {CURL} https:")),
    ];
    stand_ins
        .iter()
        .fold(GUIDE.to_owned(), |page, (real, ours)| {
            assert!(page.contains(real), "the guide lacks {real:?}");
            page.replace(real, ours)
        })
}

fn set_up(site: &mut Site, guide: &str) -> Result<(), script::Mismatch> {
    site.machines.iter().for_each(|it| write_login(site, it));
    for block in guide.split_inclusive("\n```\n") {
        site.run_commands(&page::transcript(block, "").unwrap())?;
        let mirror = site.mirror_flag();
        for machine in &mut site.machines {
            let installed = machine.directory().join("installed");
            if let Ok(arguments) = fs::read_to_string(&installed) {
                fs::remove_file(installed).unwrap();
                machine.start(&Vec::from_iter(arguments.lines().chain([&*mirror])));
            }
        }
    }
    Ok(())
}

/// Writes the script by which `ssh` of `steps.sh` runs a command on a machine.
fn write_login(site: &Site, machine: &Machine) {
    let command = machine.command("bash");
    let quote =
        |word: &std::ffi::OsStr| format!("'{}'", word.display().to_string().replace('\'', r"'\''"));
    let words = Vec::from_iter(command.get_args().map(quote)).join(" ");
    let directory = quote(machine.directory().as_os_str());
    let functions = quote(PINTLE_ON_MACHINE.as_ref());
    let script =
        format!("#!/bin/sh\ncd {directory}\nexec nsenter {words} -c {functions}\"; $*\"\n");
    let path = site.directory.join(format!("login-{}", machine.name));
    fs::write(&path, script).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// The primary's server goes first, so that there is a failover however the others go.
fn cut_each(site: &mut Site) -> Result<(), script::Mismatch> {
    let mut client = Client::default();
    let mut left = BTreeSet::from(MACHINES);
    while let Some(first) = left.first() {
        let primary =
            "kubectl -n shop get pod -l cnpg.io/instanceRole=primary -o jsonpath={..nodeName}";
        let primary = printed(site.shell(primary));
        let name = *left.get(&*primary).unwrap_or(first);
        left.remove(name);
        let index = MACHINES.iter().position(|it| *it == name).unwrap();

        client.write_until_steady(site);
        eprintln!("cutting the power of {name}; the primary is on {primary}");
        site.machines[index].reset().unwrap();
        client.write_until_steady(site);
        let rows = printed(site.shell(&format!("{CURL} https://shop.example.com/cgi-bin/rows")));
        let rows = BTreeSet::from_iter(rows.lines().flat_map(str::parse));
        let lost = Vec::from_iter(client.acknowledged.difference(&rows));
        assert!(lost.is_empty(), "the rows {lost:?} are lost");

        site.machines[index].separate_files();
        write_login(site, &site.machines[index]);
        site.machines[index].respawn();
        site.machines[index].wait_until_ready();
        site.run_commands(&format!(
            "$~ settled
$~ field cluster/db '{{.status.readyInstances}} {{.status.phase}}' --namespace=shop
3 Cluster in healthy state
$~ quietly ssh {name} pintle status"
        ))?;
    }
    Ok(())
}

#[derive(Default)]
struct Client {
    sent: u32,
    acknowledged: BTreeSet<u32>,
}

impl Client {
    /// Writes rows until 20 in a row are acknowledged, which takes every pod of the Service.
    fn write_until_steady(&mut self, site: &Site) {
        let (began, mut streak) = (std::time::Instant::now(), 0);
        let is_steady = eventually(FAILOVER_TIMEOUT, || {
            self.sent += 1;
            let add = format!("{CURL} https://shop.example.com/cgi-bin/add?{}", self.sent);
            if printed(site.shell(&add)) == "INSERT 0 1" {
                self.acknowledged.insert(self.sent);
                streak += 1;
            } else {
                streak = 0;
            }
            streak == 20
        });
        if !is_steady {
            site.fail("guide", &"the site does not take rows\n");
        }
        eprintln!("the site takes rows after {:.0?}", began.elapsed());
    }
}

fn printed(mut command: Command) -> String {
    let stdout = output(&mut command, DEADLINE).unwrap().stdout;
    String::from_utf8_lossy(&stdout).trim().to_owned()
}
