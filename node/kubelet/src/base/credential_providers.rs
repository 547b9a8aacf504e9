//! The `CredentialProviderConfig` files.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde::{Deserialize, Deserializer};
use serde_json::Value;
use unenforced::Warnings;

const VERSIONS: [&str; 3] = ["v1", "v1beta1", "v1alpha1"];

/// A credential provider plugin.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Provider {
    pub(crate) name: String,
    #[serde(skip)]
    pub(crate) program: PathBuf,
    pub(crate) match_images: Vec<String>,
    pub(crate) default_cache_duration: GoDuration,
    pub(crate) api_version: String,
    pub(crate) args: Option<Vec<String>>,
    pub(crate) env: Option<Vec<Variable>>,
    token_attributes: Option<Value>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
pub(crate) struct Variable {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) value: String,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct GoDuration(pub(crate) Duration);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    api_version: String,
    kind: String,
    providers: Vec<Provider>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0}: {1}")]
    Read(PathBuf, io::Error),
    #[error("{0}: {1}")]
    Parse(PathBuf, reconcile::config_file::Error),
    #[error("{0}: expected a CredentialProviderConfig of kubelet.config.k8s.io/v1")]
    Kind(PathBuf),
    #[error("{0} has no provider")]
    Empty(PathBuf),
    #[error("provider {0:?}: {1}")]
    Provider(String, &'static str),
    #[error("{0} is not an executable file")]
    Program(PathBuf),
}

/// Reads a file, or the JSON and YAML files of a directory. The plugins must exist in `programs`.
pub(crate) fn load(
    path: &Path,
    programs: &Path,
    warnings: &mut Warnings,
) -> Result<Vec<Provider>, Error> {
    let mut providers = Vec::new();
    for file in files(path).map_err(|error| Error::Read(path.to_owned(), error))? {
        for mut provider in read(file)? {
            provider.program = programs.join(&provider.name);
            provider.check(&providers)?;
            providers.push(provider);
        }
    }
    if providers.is_empty() {
        return Err(Error::Empty(path.to_owned()));
    }
    providers.retain(|provider| {
        let Some(token) = &provider.token_attributes else {
            return true;
        };
        let is_usable = token["requireServiceAccount"] == false;
        let instead = match is_usable {
            true => "the plugin gets no ServiceAccount token",
            false => "the plugin requires a ServiceAccount token, so it is never run",
        };
        warnings.add(
            format_args!(
                "tokenAttributes of the credential provider {}",
                provider.name
            ),
            instead,
        );
        is_usable
    });
    Ok(providers)
}

impl Provider {
    fn check(&self, others: &[Self]) -> Result<(), Error> {
        let fail = |cause| Err(Error::Provider(self.name.clone(), cause));
        if self.name.contains(['/', ' ']) {
            return fail("the name must be a file name without spaces");
        }
        if others.iter().any(|it| it.name == self.name) {
            return fail("the name is used twice");
        }
        if !is_of_group(&self.api_version, "credentialprovider.kubelet.k8s.io") {
            return fail("expected the apiVersion credentialprovider.kubelet.k8s.io/v1");
        }
        if self.match_images.is_empty() || !self.match_images.iter().all(|it| is_pattern(it)) {
            return fail("matchImages must list patterns of the form HOST[:PORT][/PATH]");
        }
        let may_run = rustix::fs::access(&self.program, rustix::fs::Access::EXEC_OK).is_ok();
        if !may_run || !self.program.is_file() {
            return Err(Error::Program(self.program.clone()));
        }
        Ok(())
    }
}

impl<'de> Deserialize<'de> for GoDuration {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let parsed = gocompat::duration::parse_non_negative(&String::deserialize(input)?);
        parsed.map(Self).map_err(serde::de::Error::custom)
    }
}

fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
    let mut files = entries.collect::<io::Result<Vec<_>>>()?;
    files.retain(|it| {
        matches!(
            it.extension().and_then(|it| it.to_str()),
            Some("json" | "yaml" | "yml")
        )
    });
    files.sort();
    Ok(files)
}

fn read(path: PathBuf) -> Result<Vec<Provider>, Error> {
    let bytes = fs::read(&path).map_err(|error| Error::Read(path.clone(), error))?;
    let file = reconcile::config_file::parse::<File>(&bytes)
        .map_err(|error| Error::Parse(path.clone(), error))?
        .file;
    if file.kind != "CredentialProviderConfig"
        || !is_of_group(&file.api_version, "kubelet.config.k8s.io")
    {
        return Err(Error::Kind(path));
    }
    Ok(file.providers)
}

fn is_of_group(api_version: &str, group: &str) -> bool {
    api_version
        .split_once('/')
        .is_some_and(|it| it.0 == group && VERSIONS.contains(&it.1))
}

fn is_pattern(pattern: &str) -> bool {
    let authority = pattern.split('/').next().unwrap_or_default();
    let (host, port) = authority.rsplit_once(':').unwrap_or((authority, "443"));
    !host.is_empty() && port.parse::<u16>().is_ok()
}
