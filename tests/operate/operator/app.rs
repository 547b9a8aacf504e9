//! The application: on each machine a StatefulSet that appends rows to a file in its volume, behind a node port.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use harness::machines::IMAGE;
use serde_json::{Value, json};

use super::plan::NAMES;

const FIRST_PORT: u16 = 30_000;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Appends the query as a row, and responds with all rows.
const APPEND: &str = r#"#!/bin/sh
printf '\r\n'
echo "$QUERY_STRING" >> /data/rows && sync /data/rows /data && echo synced
cat /data/rows
echo end
"#;
/// A container counts its start on the host. One that starts without rows leaves a file there, so that no such start
/// goes unseen.
const SERVE: &str = r#"echo >> /host/starts
    [ -s /data/rows ] || touch "/host/$(hostname).empty"; exec httpd -f -p 8080 -h /host"#;

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Response {
    None,
    ReadOnly,
    Synced,
}

pub(super) struct App {
    /// That of its first node.
    pub(super) name: &'static str,
    /// The index of the machine with its data.
    pub(super) home: usize,
    /// The name of its PV, once that has moved.
    pub(super) volume: Option<String>,
    /// The operator has scaled it to zero.
    pub(super) is_stopped: bool,
    /// The rows whose sync it has confirmed.
    pub(super) rows: Vec<String>,
    /// When each was confirmed.
    synced_at: Vec<SystemTime>,
    /// The rows that a restore from a backup has taken back.
    withdrawn: Vec<String>,
    port: u16,
    requests: u32,
    /// Its pods' `/host`.
    directory: PathBuf,
}

impl App {
    pub(super) fn new(index: usize, parent: &Path) -> Self {
        let directory = parent.join(format!("app-{index}"));
        let script = directory.join("cgi-bin/append");
        fs::create_dir_all(script.parent().unwrap()).unwrap();
        fs::write(&script, APPEND).unwrap();
        fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
        Self {
            name: NAMES[index],
            home: index,
            volume: None,
            is_stopped: false,
            rows: Vec::new(),
            synced_at: Vec::new(),
            withdrawn: Vec::new(),
            port: FIRST_PORT + u16::try_from(index).unwrap(),
            requests: 0,
            directory,
        }
    }

    pub(super) fn claim(&self) -> String {
        format!("data-{}-0", self.name)
    }

    /// Its Service and its StatefulSet.
    pub(super) fn manifest(&self, class: &str) -> String {
        let (name, labels) = (self.name, json!({"app": self.name}));
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"type": "NodePort", "selector": labels, "ports": [{"port": 8080, "nodePort": self.port}]},
        });
        let claim = json!({
            "accessModes": ["ReadWriteOnce"], "storageClassName": class, "resources": {"requests": {"storage": "16Mi"}},
        });
        let set = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name},
            "spec": {
                "replicas": 1,
                "selector": {"matchLabels": labels},
                "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
                "template": {"metadata": {"labels": labels}, "spec": self.pod()},
            },
        });
        json!({"apiVersion": "v1", "kind": "List", "items": [service, set]}).to_string()
    }

    fn pod(&self) -> Value {
        json!({
            "nodeSelector": {"kubernetes.io/hostname": NAMES[self.home]},
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": false,
            "volumes": [{"name": "host", "hostPath": {"path": self.directory}}],
            "containers": [{
                "name": "main", "image": IMAGE, "imagePullPolicy": "Never", "command": ["sh", "-c", SERVE],
                "volumeMounts": [{"name": "data", "mountPath": "/data"}, {"name": "host", "mountPath": "/host"}],
            }],
        })
    }

    /// Appends a row through the node port of the machine at `address`.
    ///
    /// # Panics
    /// If the response lacks a synced row, or has a withdrawn one.
    pub(super) fn append(&mut self, address: Ipv4Addr) -> Response {
        self.requests += 1;
        let row = format!("row-{}-{}.", self.name, self.requests);
        let response = self.request(address, &row).ok();
        let Some(response) = response.filter(|it| it.ends_with("end\n")) else {
            return Response::None;
        };
        let lost = self.missing_from(&response);
        assert!(
            lost.is_empty(),
            "the pod {}-0 runs without {lost:?}",
            self.name
        );
        let returned = self.withdrawn.iter().find(|it| response.contains(*it));
        assert_eq!(
            returned, None,
            "{}-0 has a row from after its backup",
            self.name
        );
        if !response.contains("synced\n") {
            return Response::ReadOnly;
        }
        self.rows.push(row);
        self.synced_at.push(SystemTime::now());
        Response::Synced
    }

    /// From now on its volume has to hold the first `count` synced rows, and no later one.
    pub(super) fn go_back_to(&mut self, count: usize) {
        self.withdrawn.extend(self.rows.split_off(count));
        self.synced_at.truncate(count);
    }

    /// The rows that a backup which began at `time` must have.
    pub(super) fn rows_before(&self, time: SystemTime) -> &[String] {
        &self.rows[..self.synced_at.partition_point(|it| *it < time)]
    }

    /// How many of its containers have started.
    pub(super) fn starts(&self) -> u64 {
        fs::metadata(self.directory.join("starts")).unwrap().len()
    }

    /// The synced rows that a text lacks.
    pub(super) fn missing_from(&self, text: &str) -> Vec<&String> {
        self.rows.iter().filter(|it| !text.contains(*it)).collect()
    }

    /// Whether a container has started on an empty volume since the last call.
    pub(super) fn take_empty_start(&self) -> bool {
        fs::remove_file(self.directory.join(format!("{}-0.empty", self.name))).is_ok()
    }

    fn request(&self, address: Ipv4Addr, row: &str) -> io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&(address, self.port).into(), CONNECT_TIMEOUT)?;
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        stream.write_all(format!("GET /cgi-bin/append?{row} HTTP/1.0\r\n\r\n").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    }
}
