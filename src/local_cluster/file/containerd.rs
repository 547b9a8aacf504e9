//! Reads the patches for containerd's configuration. The embedded runtime follows those about registries.

use std::collections::BTreeMap;

use toml::de::{DeTable, DeValue};

use super::flags::{Flags, Role};
use super::patch;
use super::warnings::Warnings;
use crate::state::document::item::{Content, Item};
use crate::state::document::problem::{Problem, Result};

const HOSTS_DIR: &str = "/etc/containerd/certs.d";
const NO_SANDBOX: &str =
    "pods would run without this sandbox: remove it, or set default_runtime_name to runsc";
const NO_CONTAINERD: &str = "the nodes run Pintle's own runtime, not containerd";

/// The URLs of the mirrors, by registry.
type Mirrors = BTreeMap<String, Vec<String>>;

pub(super) fn read(root: &Item, flags: &mut Flags, warnings: &mut Warnings) -> Result<Mirrors> {
    let mut reader = Reader {
        mirrors: Mirrors::new(),
        flags,
        warnings,
    };
    for source in root.list_at("containerdConfigPatches")? {
        reader.visit(&parse(patch::as_text(source)?)?, &[])?;
    }
    for source in root.list_at("containerdConfigPatchesJSON6902")? {
        for patch in patch::operations("containerd", source)? {
            reader.visit(&patch.root, &[])?;
        }
    }
    Ok(reader.mirrors)
}

struct Reader<'a> {
    mirrors: Mirrors,
    flags: &'a mut Flags,
    warnings: &'a mut Warnings,
}

impl Reader<'_> {
    /// The name of the CRI plugin differs among containerd's versions, so any is accepted.
    fn visit(&mut self, item: &Item, path: &[&str]) -> Result<()> {
        match path {
            ["plugins", _, "registry", "mirrors", registry, "endpoint"] => {
                self.add_mirrors(registry, item)?;
            }
            ["plugins", _, "registry", "config_path"] => self.hosts_dir(item)?,
            ["plugins", _, "registry", "configs", _, "auth"] => {
                self.warnings.ignore(
                    item,
                    "the nodes use your `docker login`, or a pod's imagePullSecrets",
                )?;
            }
            ["plugins", _, "registry", "configs", registry, "tls"] => {
                self.warnings.ignore(
                    item,
                    format_args!("put this into {HOSTS_DIR}/{registry}/hosts.toml"),
                )?;
            }
            ["plugins", _, "containerd", "default_runtime_name"]
                if matches!(item.text()?, "crun" | "runsc") =>
            {
                self.flags
                    .set(Role::Pintle, "default-runtime", item.text()?, item);
            }
            [.., "runtimes", "runc", "runtime_type"] | [.., "default_runtime", "runtime_type"]
                if !item.text()?.starts_with("io.containerd.runc.") =>
            {
                return Err(item.mistake(NO_SANDBOX));
            }
            [.., "runtimes", "runc", "options", "BinaryName"] if is_sandbox(item.text()?) => {
                return Err(item.mistake(NO_SANDBOX));
            }
            ["imports"] if !item.children().is_empty() => {
                return Err(item.mistake(
                    "these files are not read, and may hold protections: put their settings into this patch",
                ));
            }
            ["plugins", _, "enable_cdi"] if item.boolean()? => {}
            ["plugins", plugin] if plugin.contains("image-verifier") => {
                self.warnings.ignore(item, NO_CONTAINERD)?
            }
            ["version"] => {}
            _ if item.entries().is_ok() => {
                for entry in item.children() {
                    self.visit(entry, &[path, &[entry.key.as_str()]].concat())?;
                }
            }
            _ => self.warnings.ignore(item, NO_CONTAINERD)?,
        }
        Ok(())
    }

    fn add_mirrors(&mut self, registry: &str, item: &Item) -> Result<()> {
        if registry != "*" && registry.parse::<http::uri::Authority>().is_err() {
            return Err(item.mistake(format_args!(
                "{registry:?} is not a registry's HOST or HOST:PORT"
            )));
        }
        let mut urls: Vec<String> = item.list()?.iter().map(endpoint).collect::<Result<_>>()?;
        let container = urls.iter().map(String::as_str).find_map(docker_name);
        if let Some(name) = container {
            let is_on_host = matches!(registry.split(':').next(), Some("localhost" | "127.0.0.1"));
            let advice = if is_on_host {
                urls.insert(0, format!("http://{registry}"));
                format!("they first try {registry} on this machine")
            } else {
                "publish its port, and write http://localhost:PORT".to_owned()
            };
            let message =
                format!("the nodes cannot reach {name} if only Docker knows that name: {advice}");
            self.warnings.remark(item, message);
        }
        self.mirrors.insert(registry.to_owned(), urls);
        Ok(())
    }

    fn hosts_dir(&mut self, item: &Item) -> Result<()> {
        let mut directories = item.text()?.split(':').map(|it| it.trim_end_matches('/'));
        if let Some(first) = directories
            .next()
            .filter(|it| !matches!(*it, "" | HOSTS_DIR))
        {
            self.flags
                .set(Role::Pintle, "registry-config-dir", first, item);
        }
        for other in directories {
            self.warnings.remark(
                item,
                format_args!("{other} has no effect: only the first directory is read"),
            );
        }
        Ok(())
    }
}

fn is_sandbox(program: &str) -> bool {
    ["kata", "krun", "runsc", "sysbox"]
        .iter()
        .any(|name| program.contains(name))
}

/// Without a scheme, a mirror on this machine is reached by HTTP, and any other by HTTPS.
fn endpoint(item: &Item) -> Result<String> {
    item.parse_with(|text| {
        let url = match text.split([':', '/']).next() {
            _ if text.contains("://") => text.to_owned(),
            Some("localhost" | "127.0.0.1") => format!("http://{text}"),
            _ => format!("https://{text}"),
        };
        let is_http = url::Url::parse(&url).is_ok_and(|it| matches!(it.scheme(), "http" | "https"));
        let is_valid = is_http && !url.contains('$');
        is_valid
            .then_some(url)
            .ok_or("expected a URL such as https://mirror.example.com")
    })
}

/// The host of a URL, if it looks like a name on a Docker network. It may also be one on the local network.
fn docker_name(endpoint: &str) -> Option<String> {
    let url = url::Url::parse(endpoint).ok()?;
    let name = url.domain().filter(|it| *it != "localhost")?;
    let is_of_docker = !name.contains('.') || name.ends_with(".docker.internal");
    is_of_docker.then(|| name.to_owned())
}

fn parse(source: &Item) -> Result<Item> {
    let text = source.text()?;
    let line_at = |offset: usize| {
        source.line_within(text.get(..offset).unwrap_or(text).matches('\n').count())
    };
    let table = DeTable::parse(text).map_err(|error| {
        let line = line_at(error.span().map_or(0, |it| it.start));
        Problem::new(line, format_args!("invalid TOML: {}", error.message()))
    })?;
    Ok(convert(
        "",
        source.line,
        &DeValue::Table(table.into_inner()),
        &line_at,
    ))
}

fn convert(key: &str, line: usize, value: &DeValue<'_>, line_at: &dyn Fn(usize) -> usize) -> Item {
    let content = match value {
        DeValue::Table(table) => {
            let entries = table.iter().map(|(name, it)| {
                convert(
                    name.get_ref(),
                    line_at(name.span().start),
                    it.get_ref(),
                    line_at,
                )
            });
            Content::Map(entries.collect())
        }
        DeValue::Array(array) => {
            let items = array
                .iter()
                .map(|it| convert(key, line_at(it.span().start), it.get_ref(), line_at));
            Content::List(items.collect())
        }
        DeValue::String(text) => Content::Text(text.to_string()),
        DeValue::Boolean(is_on) => Content::Text(is_on.to_string()),
        DeValue::Integer(number) => Content::Text(number.as_str().to_owned()),
        DeValue::Float(number) => Content::Text(number.as_str().to_owned()),
        DeValue::Datetime(time) => Content::Text(time.to_string()),
    };
    Item::new(key, line, content)
}
