//! The manual's PostgreSQL, with a table whose acknowledged rows are counted.

use std::process::Command;

use harness::machines::{Machine, result};
use harness::{DEADLINE, eventually, output};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/examples/postgres.yaml");
/// The rows of one insert.
const BATCH: u32 = 1_000;

/// Imports the image that `cargo xtask test drills` makes of Debian's PostgreSQL.
pub(crate) fn import_image(machine: &Machine) {
    let archive = std::env::var("PINTLE_TEST_POSTGRES_IMAGE");
    machine.import_archive(archive.expect("run `cargo xtask test drills`").as_ref());
}

/// The StatefulSet `db` of a namespace. Every method takes the server to run kubectl on.
pub(crate) struct Database {
    namespace: &'static str,
    rows: u32,
}

impl Database {
    /// Creates the namespace, the database and its first rows.
    pub(crate) fn create(server: &Machine, namespace: &'static str) -> Self {
        let mut this = Self { namespace, rows: 0 };
        this.apply(server);
        this.await_result(server, "select 1", "1");
        let create = "create table notes (id integer primary key, body text)";
        this.query(server, create).unwrap();
        this.insert(server).unwrap();
        this
    }

    /// Creates the namespace and applies the manifest.
    pub(super) fn apply(&self, server: &Machine) {
        server.kubectl(&format!("create namespace {}", self.namespace));
        let mut apply = self.kubectl(server);
        apply.args(["apply", "--validate=false", "-f", MANIFEST]);
        result(output(&mut apply, DEADLINE).unwrap()).unwrap();
    }

    /// Its claim, as `pintle volume` takes it.
    pub(crate) fn claim(&self) -> String {
        format!("{}/data-db-0", self.namespace)
    }

    /// The node of its pod.
    pub(crate) fn node(&self, server: &Machine) -> String {
        let namespace = self.namespace;
        server.kubectl(&format!(
            "-n {namespace} get pod db-0 -o jsonpath={{.spec.nodeName}}"
        ))
    }

    /// Adds rows. Those of a failed insert may have been committed, so the next one tolerates them.
    pub(super) fn insert(&mut self, server: &Machine) -> Result<(), String> {
        let (first, last) = (self.rows + 1, self.rows + BATCH);
        let rows = format!("select id, md5(id::text) from generate_series({first}, {last}) id");
        self.query(
            server,
            &format!("insert into notes {rows} on conflict do nothing"),
        )?;
        self.rows = last;
        Ok(())
    }

    /// Waits until it responds, and checks that it has every acknowledged row and takes new ones.
    pub(super) fn check(&mut self, server: &Machine) {
        let rows = self.rows;
        let count =
            format!("select count(*) from notes where id <= {rows} and body = md5(id::text)");
        self.await_result(server, &count, &rows.to_string());
        self.insert(server).unwrap();
    }

    /// The output of psql, or its error.
    pub(crate) fn query(&self, server: &Machine, sql: &str) -> Result<String, String> {
        result(output(&mut self.exec(server, &["psql", "-Atc", sql]), DEADLINE).unwrap())
    }

    /// A command in its container.
    pub(super) fn exec(&self, server: &Machine, arguments: &[&str]) -> Command {
        let mut exec = self.kubectl(server);
        exec.args(["exec", "db-0", "-c", "postgres", "--"])
            .args(arguments);
        exec
    }

    fn await_result(&self, server: &Machine, sql: &str, expected: &str) {
        let mut last = Err(String::new());
        let responds = eventually(DEADLINE, || {
            last = self.query(server, sql);
            last.is_ok()
        });
        let describe = || server.try_kubectl(&format!("-n {} describe pod,pvc", self.namespace));
        assert!(responds, "{last:?}\n{:?}", describe());
        assert_eq!(last.unwrap().trim(), expected);
    }

    fn kubectl(&self, server: &Machine) -> Command {
        let mut command = server.command(harness::peers::kubectl().unwrap());
        command.args(["-n", self.namespace]);
        command
    }
}
