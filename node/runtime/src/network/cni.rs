//! CNI (Container Network Interface) plugin support, up to specification version 1.1.
//!
//! The configuration and result of a pod's ADD are kept on disk until its DEL: by then the configuration may have
//! changed, and the runtime may have restarted.

mod call;
pub(super) mod capabilities;
mod config;
#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use osutil::fs::Durability;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Error, Mode, NO_CNI, PluginPod, Pod, Settings, netns};
use config::{List, kind};

/// The directory, in the state, with a file for each attached pod.
const ATTACHMENTS: &str = "cni";
/// The CNI version that introduced `STATUS` and `GC`.
const STATUS_SINCE: &str = "1.1.0";
/// How long the result of CNI `STATUS` is cached.
const STATUS_TTL: Duration = Duration::from_secs(5);

/// The CNI network: runs plugins and records pod attachments.
#[derive(Debug)]
pub(super) struct Cni {
    configuration: PathBuf,
    mode: Mode,
    programs: Vec<PathBuf>,
    /// The directory with a file for each attached pod.
    pods: PathBuf,
    status: Mutex<Option<(Instant, Readiness)>>,
}

/// The result of the plugins' `STATUS`.
type Readiness = Result<(), Arc<Error>>;

/// The cached config and result of a pod's `ADD`.
#[derive(Debug, Serialize, Deserialize)]
struct Attachment {
    list: List,
    result: Option<Value>,
}

/// The attached pods, without those whose plugins are chained to the built-in bridge.
pub(super) fn plugin_pods(settings: &Settings) -> Vec<PluginPod> {
    let files = fs::read_dir(settings.state.join(ATTACHMENTS));
    let read = |file: fs::DirEntry| {
        let Attachment { list, result } =
            serde_json::from_slice(&fs::read(file.path()).ok()?).ok()?;
        (!list.starts_with_bridge()).then(|| PluginPod {
            network: list.name,
            addresses: result.as_ref().map(call::addresses).unwrap_or_default(),
        })
    };
    files
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(read)
        .collect()
}

impl Cni {
    pub(super) fn open(settings: &Settings) -> Result<Self, Error> {
        let pods = settings.state.join(ATTACHMENTS);
        fs::create_dir_all(&pods).map_err(Error::io("create", &pods))?;
        Ok(Self {
            configuration: settings.cni_conf_dir.clone(),
            programs: settings.cni_bin_dirs.clone(),
            pods,
            mode: settings.mode,
            status: Mutex::default(),
        })
    }

    /// The active CNI config, if any.
    pub(super) fn list(&self) -> Result<Option<List>, Error> {
        match config::find(&self.configuration, self.mode) {
            Ok(None) if self.mode == Mode::Cni => Err(Error::Configuration(NO_CNI.to_owned())),
            found => found,
        }
    }

    /// Runs `ADD` on each plugin in order, passing on `prevResult`. `result` is that of the built-in bridge, if they
    /// are chained to it.
    pub(super) async fn add(
        &self,
        list: List,
        pod: &Pod,
        mut result: Option<Value>,
    ) -> Result<Vec<IpAddr>, Error> {
        let mut attachment = Attachment { list, result: None };
        // Persisted first, so that a partial setup can be torn down.
        self.save_attachment(&pod.id, &attachment)?;
        if let Some(result) = &mut result {
            result["cniVersion"] = attachment.list.cni_version.clone().into();
        }
        for plugin in attachment.list.programs() {
            let input = attachment
                .list
                .plugin_input(plugin, Some(pod), result.as_ref(), None);
            let kind = kind(plugin).unwrap_or_default();
            result = call::call(&self.programs, kind, "ADD", Some(pod), &input).await?;
        }
        let addresses = result.as_ref().map(call::addresses).unwrap_or_default();
        attachment.result = result;
        self.save_attachment(&pod.id, &attachment)?;
        if addresses.is_empty() {
            return Err(Error::NoAddress(attachment.list.name));
        }
        Ok(addresses)
    }

    /// Runs CNI DEL in reverse plugin order if the pod was attached here, and returns whether it was.
    pub(super) async fn delete(&self, pod: &Pod) -> Result<bool, Error> {
        let path = self.path(&pod.id);
        let attachment: Attachment = match fs::read(&path) {
            Ok(bytes) => match serde_json::from_slice(&bytes) {
                Ok(attachment) => attachment,
                // Truncated by a power loss, which has also destroyed the pod.
                Err(_) => return self.remove_attachment(&pod.id).map(|()| true),
            },
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return self.remove_attachment(&pod.id).map(|()| false);
            }
            Err(error) => return Err(Error::io("read", &path)(error)),
        };
        let netns = netns::find(&pod.id).unwrap_or_else(|| pod.netns.clone());
        let pod = &Pod {
            netns,
            ..pod.clone()
        };
        for plugin in attachment.list.programs().iter().rev() {
            let previous = attachment
                .result
                .as_ref()
                .filter(|_| attachment.list.supports_version("0.4.0"));
            let input = attachment
                .list
                .plugin_input(plugin, Some(pod), previous, None);
            let kind = kind(plugin).unwrap_or_default();
            call::call(&self.programs, kind, "DEL", Some(pod), &input).await?;
        }
        self.remove_attachment(&pod.id)?;
        Ok(true)
    }

    /// Makes the plugins release the resources of all other pods.
    pub(super) async fn collect(&self, alive: &[String]) -> Result<(), Error> {
        let Ok(Some(list)) = self.list() else {
            return Ok(());
        };
        if list.disable_gc || !list.supports_version(STATUS_SINCE) {
            return Ok(());
        }
        let valid: Vec<Value> = alive
            .iter()
            .map(|id| json!({"containerID": id, "ifname": call::INTERFACE}))
            .collect();
        for plugin in list.programs() {
            let valid = ("cni.dev/valid-attachments", Value::from(valid.clone()));
            let input = list.plugin_input(plugin, None, None, Some(valid));
            let kind = kind(plugin).unwrap_or_default();
            call::call(&self.programs, kind, "GC", None, &input).await?;
        }
        Ok(())
    }

    /// The IDs of all attached pods.
    pub(super) fn pods(&self) -> Vec<String> {
        let files = fs::read_dir(&self.pods).into_iter().flatten();
        let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
        names
            .filter_map(|name| name.strip_suffix(".json").map(str::to_owned))
            .collect()
    }

    /// Whether this configuration is ready for pods, according to the latest `STATUS` result.
    pub(super) fn ready(&self, list: &List) -> Result<(), Error> {
        for kind in list.programs().iter().filter_map(kind) {
            if call::program(&self.programs, kind).is_none() {
                return Err(Error::NotInstalled(kind.to_owned()));
            }
        }
        match &*self.status.lock() {
            Some((_, outcome)) if list.supports_version(STATUS_SINCE) => {
                outcome.clone().map_err(Error::Status)
            }
            _ => Ok(()),
        }
    }

    /// Runs CNI `STATUS` if the cached result has expired.
    pub(super) async fn refresh_status(&self, list: &List) {
        let fresh = |status: &Option<(Instant, _)>| {
            status
                .as_ref()
                .is_some_and(|(checked_at, _)| checked_at.elapsed() < STATUS_TTL)
        };
        if !list.supports_version(STATUS_SINCE) || fresh(&self.status.lock()) {
            return;
        }
        let mut outcome = Ok(());
        for plugin in list.programs() {
            let input = list.plugin_input(plugin, None, None, None);
            let kind = kind(plugin).unwrap_or_default();
            if let Err(error) = call::call(&self.programs, kind, "STATUS", None, &input).await {
                outcome = Err(Arc::new(error));
                break;
            }
        }
        *self.status.lock() = Some((Instant::now(), outcome));
    }

    fn path(&self, id: &str) -> PathBuf {
        self.pods.join(format!("{id}.json"))
    }

    fn save_attachment(&self, id: &str, attachment: &Attachment) -> Result<(), Error> {
        let path = self.path(id);
        let bytes = serde_json::to_vec(attachment).expect("it was read as JSON");
        osutil::fs::replace(&path, &bytes, 0o644, Durability::Cached)
            .map_err(Error::io("write", &path))
    }

    /// Removes the record of a sandbox, and the name of its namespace.
    pub(super) fn remove_attachment(&self, id: &str) -> Result<(), Error> {
        let path = &self.path(id);
        netns::remove(id).map_err(Error::io("remove the network namespace of", path))?;
        match fs::remove_file(path) {
            Err(error) if path.exists() => Err(Error::io("remove", path)(error)),
            _ => Ok(()),
        }
    }
}
