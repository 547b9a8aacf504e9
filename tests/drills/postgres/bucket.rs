//! A cluster whose disks are all erased returns from a bucket of SeaweedFS, which must be on `PATH` as `weed`.

use std::fs;
use std::process::Command;

use harness::machines::{Machine, Network, result};
use harness::{DEADLINE, Process, output, wait_until};
use serde_json::Value;

use super::await_status;
use super::database::{Database, import_image};
use crate::servers::await_voters;

const SERVERS: [&str; 3] = ["one", "three", "two"];
const ACCESS_KEY: &str = "operator";
const SECRET_KEY: &str = "secret-of-the-operator";
/// pgbench adds the same amount to all four in each transaction.
const BALANCES: &str = "select count(distinct total) from (select sum(abalance) total from pgbench_accounts union all
    select sum(tbalance) from pgbench_tellers union all select sum(bbalance) from pgbench_branches union all
    select sum(delta) from pgbench_history) totals";

fn run(command: &mut Command) -> String {
    result(output(command, DEADLINE).unwrap()).unwrap()
}

/// Starts SeaweedFS with the bucket `backups`.
fn seaweed(network: &Network) -> Machine {
    let mut machine = network.machine("bucket", 1);
    let identity = serde_json::json!({"identities": [{
        "name": "operator", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
        "actions": ["Admin", "Read", "Write", "List"],
    }]});
    fs::write(machine.directory().join("s3.json"), identity.to_string()).unwrap();
    machine.program = "weed".into();
    let address = format!("-ip={}", machine.address);
    let limits = [
        "-master.volumeSizeLimitMB=256",
        "-volume.max=64",
        "-master.telemetry=false",
    ];
    machine.spawn(
        &[
            &["server", "-dir=.", &address, "-s3", "-s3.config=s3.json"][..],
            &limits,
        ]
        .concat(),
    );
    let user = format!("{ACCESS_KEY}:{SECRET_KEY}");
    let url = format!("http://{}:8333/backups", machine.address);
    wait_until(|| {
        let mut curl = machine.command("curl");
        curl.args([
            "-fsS",
            "-X",
            "PUT",
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "--user",
            &user,
            &url,
        ]);
        output(&mut curl, DEADLINE).unwrap().status.success()
    });
    machine
}

/// Joins two servers to the first.
fn join(servers: &mut [Machine; 3]) {
    let [first, others @ ..] = servers;
    let arguments = ["join", "--token", &first.token("server")];
    others.iter_mut().for_each(|it| it.spawn(&arguments));
    others.iter_mut().for_each(Machine::wait_until_ready);
    await_voters(first, &SERVERS);
}

#[test]
fn rows_return_from_a_bucket_after_all_disks_are_erased() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let bucket = seaweed(&network);
    let path = |name: &str| network.directory().join(name).display().to_string();
    fs::write(
        path("s3"),
        format!("aws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY}\n"),
    )
    .unwrap();
    fs::write(path("password"), "of the volumes\n").unwrap();
    run(Command::new("age-keygen").args(["-o", &path("identity")]));
    let recipient = run(Command::new("age-keygen").args(["-y", &path("identity")]));
    let endpoint = format!("http://{}:8333", bucket.address);
    let settings = [
        "--s3-bucket=backups".to_owned(),
        "--s3-prefix=shop".to_owned(),
        format!("--s3-endpoint={endpoint}"),
        format!("--s3-credentials-file={}", path("s3")),
        format!("--volume-backup-password-file={}", path("password")),
    ];
    let settings = Vec::from_iter(settings.iter().map(String::as_str));

    let mut servers = SERVERS.map(|name| network.machine(name, 0));
    let encrypted = [
        "up",
        "--snapshot-interval=0",
        "--snapshot-recipient",
        recipient.trim(),
    ];
    servers[0].start(&[&encrypted[..], &settings].concat());
    join(&mut servers);
    let [one, _, two] = &mut servers;
    import_image(two);
    one.kubectl("cordon one three");
    let mut database = Database::create(one, "shop");
    one.kubectl("uncordon one three");
    run(&mut database.exec(one, &["pgbench", "--initialize", "--scale=5"]));
    let mut pgbench = database.exec(
        two,
        &["pgbench", "--client=4", "--time=3600", "--no-vacuum"],
    );
    let mut pgbench = Process::start(&mut pgbench, network.directory().join("pgbench.log"));
    let history = |server: &Machine, database: &Database| {
        database
            .query(server, "select count(*) from pgbench_history")
            .unwrap()
            .trim()
            .parse::<u64>()
            .unwrap()
    };
    wait_until(|| history(one, &database) > 1_000);
    database.insert(one).unwrap();
    let committed = history(one, &database);
    // The scheduled snapshot is overdue at once.
    one.stop();
    one.start(&["up", "--snapshot-interval=1m"]);
    let mut backup = Value::Null;
    wait_until(|| {
        let listed = one.pintle(&["snapshot", "list", "--volumes", "-o", "json"]);
        let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
        let has_images = listed.iter().any(|it| it["of"] == "images/two");
        let found = listed.into_iter().find(|it| it["of"] == database.claim());
        backup = found.unwrap_or_default();
        has_images && !backup.is_null()
    });
    assert!(pgbench.is_running(), "{}", pgbench.log());
    drop(pgbench);
    for mut server in servers {
        server.reset().unwrap();
        server.pintle(&["down", "--purge", "--delete-volumes", "--now"]);
        fs::remove_dir_all(server.data_dir())
            .or_else(|it| {
                if server.data_dir().exists() {
                    Err(it)
                } else {
                    Ok(())
                }
            })
            .unwrap();
    }

    let mut servers = SERVERS.map(|name| network.machine(name, 0));
    let identity = format!("--identity={}", path("identity"));
    let name = backup["snapshot"].as_str().unwrap();
    for action in ["verify", "restore"] {
        println!(
            "{}",
            servers[0].pintle(&[&["snapshot", action, name, &identity][..], &settings].concat())
        );
    }
    servers[0].start(&["up"]);
    servers[0].pintle(&["snapshot", "take-over"]);
    servers[0].kubectl("delete nodes two three");
    join(&mut servers);
    let one = &servers[0];
    database.check(one);
    let restored = history(one, &database);
    println!("{committed} transactions before the backup, {restored} restored");
    assert!(restored >= committed);
    assert_eq!(database.query(one, BALANCES).unwrap().trim(), "1");
    assert_eq!(
        run(&mut database.exec(
            one,
            &[
                "pg_amcheck",
                "--install-missing",
                "--heapallindexed",
                "--parent-check"
            ]
        )),
        ""
    );
    await_status(one, None);

    let repository = backup["repository"]
        .as_str()
        .unwrap()
        .replace("s3://", &format!("s3:{endpoint}/"));
    let mut restic = one.command("restic");
    restic
        .env("AWS_ACCESS_KEY_ID", ACCESS_KEY)
        .env("AWS_SECRET_ACCESS_KEY", SECRET_KEY)
        .args([
            "--no-cache",
            "--password-file",
            &path("password"),
            "--repo",
            &repository,
        ])
        .args([
            "restore",
            backup["id"].as_str().unwrap(),
            "--verify",
            "--target=plain",
        ]);
    run(&mut restic);
    let plain =
        fs::read_to_string(one.directory().join("plain/data/pgdata/postgresql.conf")).unwrap();
    assert_eq!(
        plain,
        run(&mut database.exec(one, &["cat", "/data/pgdata/postgresql.conf"]))
    );
}
