//! Keeps a restore from giving back the [grants](super::grants) that were withdrawn after its snapshot.
//!
//! They are read from the stopped store, or else from the copy that the server kept beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use anyhow::{Context as _, bail, ensure};
use apiserver::storage::encoding;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::snapshot::{Digest, Import};

use super::grants::{self, Grants, Objects, PREFIXES, SECRETS, TOKEN_TYPE};
use super::name::cluster_of;
use crate::state::data_dir::PERMISSIONS;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::key_digests::ENCRYPTION;
use crate::state::settings::encryption;

/// The objects of a store that decide on permissions.
pub(crate) struct Permissions {
    objects: Objects,
    pub(crate) revision: i64,
}

/// What a cluster granted when one of its servers last saw it. It holds no secret.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Present {
    /// The ID of the cluster. A directory may have been reset and used for another.
    pub(crate) cluster: String,
    pub(crate) revision: i64,
    pub(crate) grants: Grants,
    /// That of the [`Legacy`], which is lost with the store.
    pub(crate) set_aside: Grants,
}

/// What a restore leaves for the next one, and for its undo.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Legacy {
    /// What the restore has dropped because it is newer than the snapshot. Nobody has withdrawn it.
    pub(crate) set_aside: Grants,
    /// What both the replaced and the restored store grant.
    shared: Grants,
}

/// The changes to a snapshot that keep withdrawals in force.
#[derive(Default)]
pub(crate) struct Restriction {
    /// The keys of the objects that do not return as they were.
    pub(crate) omitted: BTreeSet<String>,
    /// The new values of some of those.
    pub(crate) replacements: BTreeMap<String, Bytes>,
    pub(crate) warnings: Vec<String>,
    pub(crate) legacy: Legacy,
    /// The server's copy after the restore.
    pub(crate) copy: Option<Present>,
}

impl Present {
    /// Reads what a stopped server knows, if that reaches the revision `since`. `scratch` gets a temporary file.
    pub(crate) async fn of_server(
        data_dir: &Path,
        cluster: &str,
        since: i64,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let of_store = Self::of_store(data_dir, cluster, scratch).await;
        let newest = match (of_store, Self::of_copy(data_dir, cluster)) {
            // A store may have lost the end of its log unnoticed.
            (Ok(stored), Some(copy)) if stored.revision < copy.revision => copy,
            (Ok(known), _) | (Err(_), Some(known)) => known,
            (Err(error), None) => bail!("{error:#}, and {PERMISSIONS} is missing or damaged"),
        };
        ensure!(
            since <= newest.revision,
            "the last change that it has seen is older than the snapshot"
        );
        Ok(newest)
    }

    /// Reads a stopped store, which stays unchanged.
    pub(crate) async fn of_store(
        data_dir: &Path,
        cluster: &str,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        ensure!(
            cluster_of(data_dir)?.as_deref() == Some(cluster),
            "it has no store of the cluster"
        );
        let files = ClusterFiles::read(data_dir)?;
        let scratch = tempfile::tempdir_in(scratch)?;
        let file = scratch.path().join("present.db");
        let report = store::salvage::to_backup(&data_dir.join("store"), &file)?;
        ensure!(report.is_complete(), "its store is damaged");
        let read = Permissions::read(&Import::open(&file, Digest::Ignored)?, &files).await?;
        Ok(Self {
            cluster: cluster.to_owned(),
            revision: read.revision,
            grants: Grants::of(&read.objects),
            set_aside: Grants::default(),
        })
    }

    pub(crate) fn of_copy(data_dir: &Path, cluster: &str) -> Option<Self> {
        let copy: Self =
            serde_json::from_slice(&fs::read(data_dir.join(PERMISSIONS)).ok()?).ok()?;
        (copy.cluster == cluster).then_some(copy)
    }

    pub(crate) fn write_copy(&self, data_dir: &Path) -> io::Result<()> {
        osutil::fs::write_private(&data_dir.join(PERMISSIONS), &serde_json::to_vec(self)?)
    }

    /// What has been withdrawn since the restore that left `legacy`.
    pub(crate) fn withdrawn_since(&self, legacy: &Legacy) -> BTreeSet<String> {
        legacy.shared.withdrawn_in(&self.grants)
    }
}

impl Permissions {
    /// `files` have the keys with which the store is encrypted.
    pub(crate) async fn read(database: &Import, files: &ClusterFiles) -> anyhow::Result<Self> {
        // A restored store has no record at its revision before its first write.
        let mut revision = database.description().scheduled_compaction.unwrap_or(0);
        let mut values = BTreeMap::new();
        for record in database.records() {
            let record = record?;
            let pair = record.decode()?;
            let key = String::from_utf8_lossy(&pair.key).into_owned();
            revision = revision.max(record.main);
            if record.tombstone {
                values.remove(&key);
            } else if PREFIXES.iter().any(|it| key.starts_with(it)) {
                values.insert(key, Bytes::copy_from_slice(&pair.value));
            }
        }
        let has_encrypted = values.values().any(|it| it.starts_with(encryption::PREFIX));
        if let Some(config) = files.get(ENCRYPTION).filter(|_| has_encrypted) {
            apiserver::storage::decrypt_all(config, "/registry", &mut values).await;
        }
        let mut objects = Objects::new();
        for (key, value) in values {
            let object = encoding::decode(&value);
            // Most Secrets are no tokens, so one that cannot be read must not end the comparison.
            let is_token = |it: &serde_json::Value| it["type"] == TOKEN_TYPE;
            if !key.starts_with(SECRETS) || object.as_ref().is_ok_and(is_token) {
                let unreadable = || format!("{} cannot be read", grants::name(&key));
                objects.insert(key.clone(), object.ok().with_context(unreadable)?);
            }
        }
        Ok(Self { objects, revision })
    }
}

impl Restriction {
    /// Compares a snapshot with the present store, which a restore may have made and given a `legacy`. If the flag
    /// `keeps_removals` is false, nothing is taken out.
    pub(crate) fn new(
        both: anyhow::Result<(Permissions, Present)>,
        legacy: &Legacy,
        keeps_removals: Option<bool>,
    ) -> anyhow::Result<Self> {
        let (snapshot, known) = match both {
            Ok(both) => both,
            Err(cause) => {
                let unknown = format!(
                    "this machine does not know which service accounts and permissions were withdrawn after the \
                     snapshot ({cause:#}), so withdraw them again"
                );
                return Ok(Self {
                    warnings: vec![unknown],
                    ..Self::default()
                });
            }
        };
        let present = known.grants;
        let held = present.with(&legacy.set_aside).with(&known.set_aside);
        let mut restored = snapshot.objects.clone();
        held.restrict(&mut restored, &present);
        let mut restriction = Self::default();
        if keeps_removals == Some(false) {
            let returning = Grants::of(&snapshot.objects).withdrawn_in(&Grants::of(&restored));
            restriction.warn("this withdrawn access returns", returning);
            restored = snapshot.objects;
        } else {
            restriction.edit(&snapshot, &restored)?;
        }
        let restored = Grants::of(&restored);
        if keeps_removals != Some(false) {
            restriction.warn(
                "these roles return, because they were lost with their namespace or in an earlier restore, so take \
                 away those that you had withdrawn",
                restored.of_people().withdrawn_in(&present),
            );
        }
        restriction.legacy = Legacy {
            set_aside: held.without(&restored),
            shared: present.shared_with(&restored),
        };
        restriction.copy = Some(Present {
            grants: restored,
            set_aside: restriction.legacy.set_aside.clone(),
            ..known
        });
        Ok(restriction)
    }

    /// Encrypts the replacements as a server with these files would.
    pub(crate) async fn encrypt(&mut self, files: &ClusterFiles) -> anyhow::Result<()> {
        if let Some(config) = files
            .get(ENCRYPTION)
            .filter(|_| !self.replacements.is_empty())
        {
            let plain = std::mem::take(&mut self.replacements);
            self.replacements = apiserver::storage::encrypt_all(config, "/registry", plain).await.context(
                "failed to encrypt the objects that lose withdrawn access: start the KMS plugin, or pass --keep-removals=false",
            )?;
        }
        Ok(())
    }

    fn edit(&mut self, snapshot: &Permissions, restored: &Objects) -> anyhow::Result<()> {
        let (mut accounts, mut others) = (BTreeSet::new(), BTreeSet::new());
        for (key, earlier) in &snapshot.objects {
            let (name, object) = (grants::name(key), restored.get(key));
            if object == Some(earlier) {
                continue;
            }
            self.omitted.insert(key.clone());
            if let Some(object) = object {
                let stored = encoding::encode(&mut object.clone(), true);
                let stored = stored.with_context(|| format!("failed to encode {name}"))?;
                self.replacements.insert(key.clone(), stored);
            }
            if let Some(account) = name.strip_prefix("serviceaccount ") {
                accounts.insert(account.to_owned());
            } else if object.is_none() || !key.starts_with(SECRETS) {
                others.insert(name);
            }
        }
        self.warn(
            "these deleted service accounts return, but their old tokens stay invalid unless you restore with \
             --keep-removals=false",
            accounts,
        );
        self.warn(
            "the access that was withdrawn from these stays withdrawn, unless you restore with --keep-removals=false",
            others,
        );
        Ok(())
    }

    fn warn(&mut self, sentence: &str, names: BTreeSet<String>) {
        if !names.is_empty() {
            let names = Vec::from_iter(names).join(", ");
            self.warnings.push(format!("{sentence}: {names}"));
        }
    }
}

#[tokio::test]
async fn a_copy_of_release_0_1_4_serves_only_its_cluster_and_earlier_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path();
    let sample = r#"{"cluster": "own", "revision": 7, "grants": [{"token": "/registry/secrets/a/b"}], "setAside": []}"#;
    fs::write(data_dir.join(PERMISSIONS), sample).unwrap();
    let read = |cluster, since| Present::of_server(data_dir, cluster, since, data_dir);
    let names = read("own", 7)
        .await
        .unwrap()
        .grants
        .withdrawn_in(&Grants::default());
    assert_eq!(Vec::from_iter(names), ["secret a/b"]);
    assert!(read("own", 8).await.is_err() && read("other", 7).await.is_err());
}
