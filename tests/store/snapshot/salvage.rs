//! `etcdutl snapshot salvage` saves what is intact, and its report covers everything else.

mod dead;

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use proto::etcdserverpb::compare::TargetUnion;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, RngCore as _, SeedableRng as _};

use self::dead::{
    Dead, INCOMPLETE, WAL, delete, etcdctl, etcdutl, files, put, start, txn, value, write_randomly,
    written,
};
use super::client::Client;

#[test]
fn damaged_values_cost_only_their_keys() {
    let early = |client: &mut Client| {
        for (seed, key) in (0..).zip(["updated", "updated", "deleted", "compared", "intact"]) {
            client.put(key, &value(seed));
        }
    };
    let dead = Dead::new(false, early, |client| {
        client.txn(txn(None, delete("deleted")));
        client.put("logged", &value(5));
        let equal = TargetUnion::Value(value(3).into());
        client.txn(txn(Some(("compared", equal)), put("dependent", b"yes")));
    });
    assert_eq!(dead.salvage(&[]).code, 0);
    for seed in 1..=3 {
        dead.damage("sled/extents", &value(seed));
    }
    let refused = etcdutl(
        &["restore", "--skip-hash-check"],
        &dead.data(),
        &dead.data().with_file_name("restored"),
    );
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("etcdutl snapshot salvage"));

    dead.damage(WAL, &value(5)[1200..]);
    let salvaged = dead.salvage(&[]);
    assert_eq!(salvaged.code, INCOMPLETE);
    assert_eq!(
        salvaged.list,
        "lost\t\"compared\"\nlost\t\"logged\"\nlost\t\"updated\"\nmaybe-lost\t\"dependent\"\n"
    );
    let server = start(salvaged.directory.path(), &[]);
    assert!(!etcdctl(&server, "get x").status.success());
    assert_eq!(
        etcdctl(&server, "--user root:secret get x").stdout,
        b"x\ntogether\n"
    );
}

#[test]
fn a_lost_entry_puts_earlier_keys_in_doubt_and_lost_users_are_not_passed_over() {
    let dead = Dead::new(
        false,
        |_| {},
        |client| {
            client.put("x", b"vanishes");
            client.put("later", b"write");
        },
    );
    dead.damage(WAL, b"vanishes");
    let list = dead.salvage(&[]).list;
    assert!(
        list.contains("maybe-stale\t\"x\"") && list.contains("cannot be known"),
        "{list}"
    );
    assert!(!list.contains("later"), "{list}");

    // The last frame enables authentication.
    let log = File::options().write(true).open(dead.file(WAL)).unwrap();
    let content = written(&dead.file(WAL));
    log.write_all_at(&[1; 512], content.len() as u64 - 512)
        .unwrap();
    assert!(
        dead.salvage(&[])
            .summary
            .contains("Authentication was turned ON")
    );
    log.write_all_at(&content, 0).unwrap();

    dead.damage("sled/db", b"meta/state");
    let refused = dead.salvage(&[]);
    assert!(refused.code == 1 && refused.summary.contains("--allow-auth-off"));
    let salvaged = dead.salvage(&["--allow-auth-off"]);
    assert!(salvaged.list.contains("maybe-stale\t\"y\"") && salvaged.list.contains("new-lease"));
}

#[test]
fn the_wal_and_checksums_repair_what_they_can() {
    let dead = Dead::new(
        true,
        |_| {},
        |client| {
            for seed in 0..30 {
                client.put(&format!("late/{seed}"), &value(seed));
            }
        },
    );
    dead.damage("sled/extents", &value(1));
    for (name, at) in [(WAL, 5000), ("sled/db", 21)] {
        let flipped = written(&dead.file(name))[at] ^ 4;
        let file = File::options().write(true).open(dead.file(name)).unwrap();
        file.write_all_at(&[flipped], at as u64).unwrap();
    }
    let salvaged = dead.salvage(&[]);
    assert_eq!(salvaged.code, 0, "{}", salvaged.list);
    assert!(
        salvaged.summary.contains("corrected: 2"),
        "{}",
        salvaged.summary
    );

    fs::remove_file(dead.file("sled/db")).unwrap();
    let summary = dead.salvage(&["--allow-auth-off"]).summary;
    assert!(summary.contains("Keys: 30,"), "{summary}");
}

/// sled's recovery erases the end of its log, and then writes there.
#[test]
fn what_a_start_on_the_damage_has_erased_is_reported() {
    let dead = Dead::new(
        true,
        |client| write_randomly(client, 1, 30),
        |client| write_randomly(client, 2, 40),
    );
    dead.damage("sled/db", b"meta/state");
    drop(store::backend::SledBackend::open(&dead.file("sled")));
    store::backend::await_closed(&dead.file("sled"), harness::DEADLINE).unwrap();
    assert_eq!(dead.salvage(&["--allow-auth-off"]).code, INCOMPLETE);
}

#[test]
fn a_failed_start_leaves_a_damaged_checkpoint_as_it_was() {
    let dead = Dead::new(false, |client| write_randomly(client, 1, 30), |_| {});
    dead.damage("sled/db", b"meta/state");
    let damaged = written(&dead.file("sled/db"));
    let before = dead.salvage(&["--allow-auth-off"]);
    let mut options = harness::Options::new(harness::binary("etcd").unwrap());
    options.dir = dead.data().parent().map(Path::to_owned);
    assert!(harness::Server::start_with(options).is_err());
    assert!(written(&dead.file("sled/db")) == damaged);
    assert!(!dead.file("incoming").exists());
    assert_eq!(dead.salvage(&["--allow-auth-off"]).list, before.list);
}

#[test]
fn unsuitable_directories_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    let empty = tempfile::tempdir().unwrap();
    let server = start(directory.path(), &[]);
    let data = server.data_dir();
    let new = directory.path().join("new");
    for (source, target, cause) in [
        (data.as_path(), &new, "stop its member"),
        (&data, &data, "not empty"),
        (&data, &data.join("new"), "inside the damaged directory"),
        (empty.path(), &new, "no readable WAL or checkpoint"),
    ] {
        let output = etcdutl(&["salvage"], source, target);
        assert_eq!(output.status.code(), Some(1));
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(cause),
            "{output:?}"
        );
        assert!(!new.exists());
    }
}

/// Damages a file, more often towards its end, where the live data is. Returns what it did.
fn damage(path: &Path, content: &[u8], rng: &mut StdRng) -> String {
    let file = File::options().write(true).open(path).unwrap();
    let reach = content.len() >> rng.random_range(0..5);
    let at = content.len() - rng.random_range(0..=reach);
    let mut bytes = vec![0; *[16, 512, 4096].choose(rng).unwrap()];
    match rng.random_range(0..12) {
        0 => {
            fs::remove_file(path).unwrap();
            return "removed".into();
        }
        1 => {
            file.set_len(at as u64).unwrap();
            return format!("truncated at {at}");
        }
        2..5 => bytes = vec![content.get(at).unwrap_or(&0) ^ (1 << rng.random_range(0..8))],
        // Zeros up to the end of the WAL cannot be told from writes that never happened.
        5..8 if at + bytes.len() + 512 < content.len() => {}
        _ => rng.fill_bytes(&mut bytes),
    }
    file.write_all_at(&bytes, at as u64).unwrap();
    format!("{} bytes overwritten at {at}", bytes.len())
}

mod long {
    use super::*;

    /// `PINTLE_SALVAGE_SEEDS` sets the number of seeds.
    #[test]
    fn seeded_damage_in_any_file_is_reported() {
        let seeds = std::env::var("PINTLE_SALVAGE_SEEDS").map_or(4, |seeds| seeds.parse().unwrap());
        let dead = Dead::new(
            true,
            |client| write_randomly(client, 1, 120),
            |client| write_randomly(client, 2, 60),
        );
        let all: Vec<_> = files(&dead.data())
            .into_keys()
            .filter(|path| path.is_file())
            .collect();
        for seed in 0..seeds {
            let mut rng = StdRng::seed_from_u64(seed);
            let path = match ["sled/db", "sled/extents", WAL].get(seed as usize % 4) {
                Some(name) => dead.file(name),
                None => all.choose(&mut rng).unwrap().clone(),
            };
            let size = path.metadata().unwrap().len();
            let content = written(&path);
            println!(
                "seed {seed}: {}: {}",
                path.display(),
                damage(&path, &content, &mut rng)
            );
            let salvaged = dead.salvage(&["--allow-auth-off"]);
            assert_ne!(salvaged.code, 1, "{}", salvaged.summary);
            println!("{}", salvaged.summary);

            let target = salvaged.directory.path().join("restored");
            let restored = etcdutl(&["restore", "--skip-hash-check"], &dead.data(), &target);
            let said = String::from_utf8_lossy(&restored.stderr);
            assert!(
                restored.status.success() || said.contains("snapshot salvage"),
                "{said}"
            );
            assert!(!said.contains("panicked"), "{said}");

            let file = File::create(&path).unwrap();
            file.write_all_at(&content, 0).unwrap();
            file.set_len(size).unwrap();
        }
    }
}
