//! Puts [the cluster's protections](crate::state::settings::protections) into effect on a server.

use apiserver::storage::Route;

use super::{UpFlags, arguments};
use crate::operations::cluster_record::{self, Error, member_key};
use crate::state::cluster_record::{LocalCopy, ServerRecord};
use crate::state::config::{self, unparsed};
use crate::state::settings::addons::Addon;
use crate::state::settings::protections::{Lost, Protections, gives_up};

impl UpFlags {
    /// As [`UpFlags::keep`], with what this server's own store remembers.
    pub(crate) async fn keep_recorded(&self, store: Route) -> anyhow::Result<()> {
        let copy = LocalCopy::of_present_cluster(&self.data_dir);
        let recorded = match (cluster_record::read(store).await, copy) {
            (Ok(stored), copy) => {
                let member = member_key(stored.member);
                // `pintle upgrade --finalize` takes the entries out of the store for a moment.
                let copied = copy.as_ref().and_then(|it| it.record.servers.get(&member));
                let own = stored.record.servers.get(&member).or(copied);
                let own =
                    own.map_or_else(|| stored.record.protections(), ServerRecord::protections);
                // `snapshot restore --undo` brings back a store that knows nothing of the time in between.
                match copy.filter(|it| !stored.record.has_had(it.record.epoch)) {
                    Some(later) => later.record.protections().or(own),
                    None => own,
                }
            }
            (Err(_), Some(copy)) => copy.record.protections(),
            // Its remedy needs a running server.
            (Err(Error::Damaged(_)), None) => Protections::default(),
            (Err(error), None) => return Err(error.into()),
        };
        let protections = self.keep(recorded)?;
        self.protections.get_or_init(|| protections);
        Ok(())
    }

    /// Adds the `recorded` protections that the flags omit, and returns those that the server has with them.
    pub(crate) fn keep(&self, recorded: Protections) -> anyhow::Result<Protections> {
        let arguments = arguments::of_up(std::env::args_os().skip(1));
        let has_config = !unparsed::given(&arguments, "config").is_empty()
            || std::env::var_os(config::VARIABLE).is_some_and(|it| !it.is_empty());
        let mut recorded = recorded.with_configs(has_config)?;
        let (roles, addons) = (&self.server.roles, &self.server.addons);
        if recorded.has_plugin_policies {
            let is_built_in = addons
                .choice(Addon::PodNetwork)
                .ok_or(Lost::PluginPolicies)?;
            recorded.has_plugin_policies = !is_built_in;
        }
        let given = &roles.kube_apiserver_arg;
        let kept = recorded.kept(given)?;
        let names = Vec::from_iter(kept.iter().map(|it| format!("--{}", it.name))).join(", ");
        let flags = given.iter().filter(|it| !gives_up(it)).cloned();
        roles.put_into_effect(kept.into_iter().chain(flags).collect());
        if !names.is_empty() {
            let kept = format!(
                "the API server keeps the cluster's {names}; an empty --kube-apiserver-arg=NAME= gives one up"
            );
            tracing::warn!("{kept}");
            roles
                .api_server(Vec::new())
                .map_err(|error| error.context(kept))?;
        }
        Ok(recorded.with(given))
    }
}
