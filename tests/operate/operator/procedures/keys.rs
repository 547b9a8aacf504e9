//! Changes of the cluster's keys, and what is left from before them.

use std::fs;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use kube::{Client, Config};
use reconcile::call;
use serde_json::{Value, json};

use crate::operator::cluster::{Cluster, SECRET};
use crate::operator::plan::{NAMES, SERVERS};

const ROTATE: &str = "keys rotate --grace=0s";
const ENCRYPTION: &str = "pki/encryption.yaml";
const SECRET_KEYS: &str = "/resources/0/providers/0/secretbox/keys";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::operator) enum AfterRotation {
    Nothing,
    /// All machines lose power in the middle of it.
    Blackout,
    /// A snapshot from before it is restored.
    Restore,
    RestoreKeepingKeys,
}

impl AfterRotation {
    pub(super) const ALL: [Self; 4] = [
        Self::Nothing,
        Self::Blackout,
        Self::Restore,
        Self::RestoreKeepingKeys,
    ];
}

impl Cluster {
    pub(super) fn rotate(&mut self, server: usize, then: AfterRotation) {
        if !self.offers("keys rotate", "--grace") {
            return;
        }
        assert!(self.save_backup(server));
        let withdrawn = self.admin(server).unwrap();
        if then == AfterRotation::Blackout {
            self.hosts[server].succeed(&format!("{ROTATE} --until=trust"));
            self.hosts[server].interrupt(ROTATE, Duration::from_secs(3));
            self.hosts.iter_mut().for_each(|it| it.power_cycle(None));
            self.repair();
        } else {
            self.hosts[server].succeed(ROTATE);
        }
        self.check_rejected(&withdrawn);
        match then {
            AfterRotation::Restore => {
                self.restore_backup(server, self.giving_up("--keep-keys").trim_start());
            }
            AfterRotation::RestoreKeepingKeys if self.offers("snapshot restore", "--keep-keys") => {
                let is_default = !self.giving_up("--keep-keys").is_empty();
                self.restore_backup(server, if is_default { "" } else { "--keep-keys" });
                self.repair();
                self.check_rejected(&withdrawn);
            }
            _ => {}
        }
    }

    /// The join may be refused. If it is not, the repair finds out whether the server reads the Secrets.
    pub(super) fn join_with_old_token(&mut self, server: usize) {
        let other = (server + 1) % SERVERS;
        let token = self.hosts[other].succeed("token create --role=server");
        self.replace_secrets_key();
        self.hosts[server].stop();
        self.hosts[server].history.has_left = true;
        self.mark(other);
        self.hosts[other].succeed(&format!("server remove {}", NAMES[server]));
        let host = &mut self.hosts[server];
        host.succeed("server reset");
        host.spawn(&["join".to_owned(), format!("--token={}", token.trim())]);
        host.await_start();
    }

    fn replace_secrets_key(&mut self) {
        let path = self.hosts[0].machine.data_dir().join(ENCRYPTION);
        let mut config: Value = serde_norway::from_slice(&fs::read(path).unwrap()).unwrap();
        let secret = BASE64_STANDARD.encode(rand::random::<[u8; 32]>());
        let new = json!({"name": format!("key-{:x}", rand::random::<u32>()), "secret": secret});
        let keys = config.pointer_mut(SECRET_KEYS).unwrap();
        keys.as_array_mut().unwrap().insert(0, new.clone());
        self.restart_with_encryption(&config);
        let rewrite = async |client: &Client| {
            for secret in call::list(client, "/api/v1/secrets").await? {
                let namespace = call::text(&secret, "/metadata/namespace");
                let name = call::text(&secret, "/metadata/name");
                call::replace(
                    client,
                    &format!("/api/v1/namespaces/{namespace}/secrets/{name}"),
                    &secret,
                )
                .await?;
            }
            Ok(())
        };
        harness::wait_for_ok("the rewrite of the Secrets", || self.request(0, rewrite));
        *config.pointer_mut(SECRET_KEYS).unwrap() = json!([new]);
        self.restart_with_encryption(&config);
    }

    /// All servers stop first, so none meets a key that it lacks.
    fn restart_with_encryption(&mut self, config: &Value) {
        self.stop_servers();
        for host in &mut self.hosts[..SERVERS] {
            let path = host.machine.data_dir().join(ENCRYPTION);
            osutil::fs::write_private(&path, config.to_string().as_bytes()).unwrap();
            host.spawn(&["up".to_owned()]);
        }
        for host in &mut self.hosts[..SERVERS] {
            host.machine.wait_until_ready();
        }
    }

    /// No server accepts the client certificate of a kubeconfig.
    fn check_rejected(&self, withdrawn: &Config) {
        for (index, name) in NAMES[..SERVERS].iter().enumerate() {
            let mut config = withdrawn.clone();
            config.root_cert = self.admin(index).unwrap().root_cert;
            let get = async |client: &Client| call::get(client, SECRET).await.map(drop);
            let send = || self.request_as(config.clone(), index, get);
            let response = harness::wait_for("a response", send, |it| {
                it.as_ref()
                    .err()
                    .is_none_or(|error| matches!(error.code(), Some(401 | 403)))
            });
            assert!(
                response.is_err(),
                "{name} accepts a kubeconfig from before the rotation"
            );
        }
    }
}
