//! Digests of the keys that all servers of a cluster share, by which servers, tokens and snapshots are compared.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::data_dir::cluster_files::ClusterFiles;

/// The name of the EncryptionConfiguration among the cluster's files.
pub(crate) const ENCRYPTION: &str = "encryption.yaml";
const SIGNING_KEYS: [&str; 4] = ["ca.key", "etcd/ca.key", "front-proxy-ca.key", "sa.key"];

/// The digests of one set of the cluster's files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KeyDigests {
    /// By the path below `pki/`.
    signing: BTreeMap<String, String>,
    /// The keys that new data is encrypted with.
    encrypting: Vec<String>,
    /// All keys that can decrypt.
    decrypting: Vec<String>,
}

impl KeyDigests {
    pub(crate) fn of(files: &ClusterFiles) -> Self {
        let signing = SIGNING_KEYS
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), digest(files.get(name)?))));
        let mut this = Self {
            signing: signing.collect(),
            ..Self::default()
        };
        let config = parse(files.get(ENCRYPTION).unwrap_or_default());
        for resource in array(&config["resources"]) {
            let providers = array(&resource["providers"]);
            this.encrypting.extend(
                providers
                    .first()
                    .map(keys)
                    .unwrap_or_default()
                    .into_iter()
                    .take(1),
            );
            this.decrypting.extend(providers.iter().flat_map(keys));
        }
        this
    }

    /// One digest of all.
    pub(crate) fn summary(&self) -> String {
        digest(&serde_json::json!(self).to_string())
    }

    /// The files of the CAs' and service accounts' keys that differ.
    pub(crate) fn other_signing_keys(&self, other: &Self) -> Vec<&str> {
        let differs =
            |it: &(&String, &String)| other.signing.get(it.0).is_some_and(|theirs| theirs != it.1);
        self.signing
            .iter()
            .filter(differs)
            .map(|it| it.0.as_str())
            .collect()
    }

    /// Whether a key with which `earlier` signs or encrypts is gone from these.
    pub(crate) fn has_replaced(&self, earlier: &Self) -> bool {
        !self.other_signing_keys(earlier).is_empty() || !self.reads(earlier)
    }

    /// Whether these keys decrypt what `writer` encrypts now.
    pub(crate) fn reads(&self, writer: &Self) -> bool {
        writer
            .encrypting
            .iter()
            .all(|key| self.decrypting.contains(key))
    }

    /// Whether both encrypt with the same keys.
    pub(crate) fn writes_like(&self, other: &Self) -> bool {
        self.encrypting == other.encrypting
    }

    /// Whether these keys decrypt all that `other` can.
    pub(crate) fn reads_all_of(&self, other: &Self) -> bool {
        other
            .decrypting
            .iter()
            .all(|key| self.decrypting.contains(key))
    }
}

/// The EncryptionConfiguration `present`, which also decrypts with the providers of `earlier`. A provider may repeat
/// a key's name: the API server tries each one that fits.
pub(crate) fn with_earlier_keys(present: &str, earlier: &str) -> anyhow::Result<String> {
    let mut config = parse(present);
    if !config["resources"].is_array() {
        return Ok(earlier.to_owned());
    }
    for old in array(&parse(earlier)["resources"]) {
        let entries = config["resources"]
            .as_array_mut()
            .expect("it was checked above");
        let mut same = entries
            .iter_mut()
            .filter(|it| it["resources"] == old["resources"]);
        match same.next().and_then(|it| it["providers"].as_array_mut()) {
            Some(providers) => {
                let missing = array(&old["providers"])
                    .iter()
                    .filter(|it| !providers.contains(it));
                providers.extend(Vec::from_iter(missing.cloned()));
            }
            None => entries.push(old.clone()),
        }
    }
    Ok(gocompat::yaml::write(&config))
}

/// The digests of a provider's keys. A stored value names its provider and its key.
fn keys(provider: &Value) -> Vec<String> {
    let kinds = provider.as_object().into_iter().flatten();
    let keys = kinds
        .flat_map(|(kind, settings)| array(&settings["keys"]).iter().map(move |key| (kind, key)));
    keys.map(|(kind, key)| digest(&format!("{kind}:{}:{}", key["name"], key["secret"])))
        .collect()
}

/// The API server reports a file that is invalid.
fn parse(yaml: &str) -> Value {
    gocompat::yaml::read(yaml.as_bytes())
        .map(|it| it.value)
        .unwrap_or_default()
}

fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn digest(text: &str) -> String {
    format!("{:.16x}", Sha256::digest(text.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(names: &[&str]) -> String {
        let keys = Vec::from_iter(
            names
                .iter()
                .map(|it| format!("{{name: {it}, secret: of-{it}}}")),
        );
        let keys = keys.join(", ");
        format!(
            "resources: [{{resources: [secrets], providers: [{{secretbox: {{keys: [{keys}]}}}}, {{identity: {{}}}}]}}]"
        )
    }

    fn digests(config: String) -> KeyDigests {
        KeyDigests::of(&[(ENCRYPTION.to_owned(), config)].into_iter().collect())
    }

    #[test]
    fn neighbouring_steps_of_a_key_change_read_each_other_and_its_ends_do_not() {
        let steps = [&["old"][..], &["old", "new"], &["new", "old"], &["new"]]
            .map(|it| digests(config(it)));
        for pair in steps.windows(2) {
            assert!(pair[0].reads(&pair[1]) && pair[1].reads(&pair[0]));
        }
        assert!(!steps[0].reads(&steps[2]) && !steps[3].reads(&steps[0]));
    }

    #[test]
    fn earlier_keys_decrypt_and_do_not_encrypt() {
        let merged = digests(with_earlier_keys(&config(&["new"]), &config(&["old"])).unwrap());
        assert!(merged.reads_all_of(&digests(config(&["new", "old"]))));
        assert_eq!(merged.encrypting, digests(config(&["new"])).encrypting);
    }
}
