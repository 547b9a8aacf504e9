//! The ConfigMap `kube-dns` in `kube-system`: stub domains, upstream servers and extra hosts.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use hickory_server::proto::op::{Query, ResponseCode};
use hickory_server::proto::rr::{Name, RData, Record};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use reconcile::events::{EventType, Recorder};
use reconcile::informer::{self, Change, Store};

use crate::model::{NAME, NAMESPACE};
use crate::reply::Reply;

const DNS_PORT: u16 = 53;
/// The TTL of extra hosts, in seconds.
const TTL: u32 = 30;

/// The data of the ConfigMap.
pub(crate) type Data = BTreeMap<String, String>;

/// How names outside the cluster domain are resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Config {
    stub_domains: Vec<(Name, Vec<SocketAddr>)>,
    upstreams: Vec<SocketAddr>,
    hosts: BTreeMap<Name, Vec<IpAddr>>,
    /// By the domain after the `*`.
    wildcards: BTreeMap<Name, Vec<IpAddr>>,
}

#[derive(Debug, thiserror::Error)]
#[error("{0}: {1}")]
pub(crate) struct InvalidKey(String, Cause);

#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error("unknown key; expected stubDomains, upstreamNameservers or hosts")]
    UnknownKey,
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("{0:?} has no server")]
    NoServer(String),
    /// A text, and what it should be.
    #[error("{0:?} is not {1}")]
    IsNot(String, &'static str),
}

impl Config {
    pub(crate) fn parse(data: &Data) -> Result<Self, InvalidKey> {
        let mut config = Self::default();
        for (key, text) in data.iter().filter(|(_, text)| !text.trim().is_empty()) {
            let parsed = config.parse_key(key, text);
            parsed.map_err(|cause| InvalidKey(key.clone(), cause))?;
        }
        Ok(config)
    }

    fn parse_key(&mut self, key: &str, text: &str) -> Result<(), Cause> {
        match key {
            "stubDomains" => {
                let domains: BTreeMap<String, Vec<String>> = serde_json::from_str(text)?;
                for (domain, servers) in domains {
                    if servers.is_empty() {
                        return Err(Cause::NoServer(domain));
                    }
                    let entry = (parse_name(&domain)?, parse_servers(&servers)?);
                    self.stub_domains.push(entry);
                }
            }
            "upstreamNameservers" => {
                let servers: Vec<String> = serde_json::from_str(text)?;
                self.upstreams = parse_servers(&servers)?;
            }
            "hosts" => {
                for line in text.lines() {
                    let mut words = line
                        .split('#')
                        .next()
                        .unwrap_or_default()
                        .split_whitespace();
                    let Some(address) = words.next() else {
                        continue;
                    };
                    let invalid = |_| Cause::IsNot(address.to_owned(), "an IP address");
                    let address: IpAddr = address.parse().map_err(invalid)?;
                    for name in words {
                        let (hosts, plain) = match name.strip_prefix("*.") {
                            Some(domain) => (&mut self.wildcards, domain),
                            None => (&mut self.hosts, name),
                        };
                        if plain.is_empty() || plain.contains('*') {
                            return Err(Cause::IsNot(
                                name.to_owned(),
                                "a wildcard like *.home.example",
                            ));
                        }
                        hosts.entry(parse_name(plain)?).or_default().push(address);
                    }
                }
            }
            _ => return Err(Cause::UnknownKey),
        }
        Ok(())
    }

    /// The servers for a name, or `None` for those of the node.
    pub(crate) fn servers(&self, name: &Name) -> Option<Vec<SocketAddr>> {
        let stubs = self.stub_domains.iter();
        let stubs = stubs.filter(|(domain, _)| domain.zone_of(name));
        let closest = stubs.max_by_key(|(domain, _)| domain.num_labels());
        let servers = closest.map_or(&self.upstreams, |(_, servers)| servers);
        (!servers.is_empty()).then(|| servers.clone())
    }

    /// The response for an extra host. `*.DOMAIN` stands for the names at any depth below it, and the closest one wins.
    pub(crate) fn host(&self, query: &Query) -> Option<Reply> {
        let by_wildcard = || {
            let mut domains = (0..query.name.iter().len())
                .rev()
                .map(|it| query.name.trim_to(it));
            domains.find_map(|it| self.wildcards.get(&it))
        };
        let addresses = self.hosts.get(&query.name).or_else(by_wildcard)?.iter();
        let data = addresses.map(|address| RData::from(*address));
        let answers = data
            .filter(|data| data.record_type() == query.query_type)
            .map(|data| Record::from_rdata(query.name.clone(), TTL, data));
        Some(Reply {
            answers: answers.collect(),
            ..Reply::of(ResponseCode::NoError)
        })
    }
}

fn parse_name(text: &str) -> Result<Name, Cause> {
    let name =
        Name::from_ascii(text).map_err(|_| Cause::IsNot(text.to_owned(), "a domain name"))?;
    let mut name = name.to_lowercase();
    name.set_fqdn(true);
    Ok(name)
}

fn parse_servers(texts: &[String]) -> Result<Vec<SocketAddr>, Cause> {
    let parse = |text: &String| {
        let bare = text.parse().map(|ip| SocketAddr::new(ip, DNS_PORT));
        bare.or_else(|_| text.parse())
            .map_err(|_| Cause::IsNot(text.to_owned(), "an IP address with an optional port"))
    };
    texts.iter().map(parse).collect()
}

/// Passes the ConfigMap's data to `apply` for as long as it is polled. An invalid one gets an Event instead.
pub(crate) async fn follow(
    client: &Client,
    node: &str,
    store: &Store<ConfigMap>,
    apply: impl Fn(Data) + Sync,
) {
    let api: Api<ConfigMap> = Api::namespaced(client.clone(), NAMESPACE);
    let config = informer::config().fields(&format!("metadata.name={NAME}"));
    let check = |change: Change<ConfigMap>| match change {
        Change::Applied(_, map) => {
            let data = map.data.clone().unwrap_or_default();
            match Config::parse(&data) {
                Ok(_) => apply(data),
                Err(cause) => {
                    let cause = cause.to_string();
                    tracing::warn!(cause, "failed to apply ConfigMap {NAMESPACE}/{NAME}");
                    let events = Recorder::on_node(client, "dns", node);
                    events.record(&*map, EventType::Warning, "InvalidConfiguration", cause);
                }
            }
        }
        Change::Synced if !store.is_empty() => {}
        Change::Deleted(..) | Change::Synced => apply(Data::new()),
    };
    informer::follow(api, config, store.clone(), |map| map, check).await;
}

#[cfg(test)]
mod tests {
    use hickory_server::proto::rr::RecordType;

    use super::*;

    fn parse(entries: &[(&str, &str)]) -> Result<Config, InvalidKey> {
        let data = entries
            .iter()
            .map(|(key, text)| ((*key).into(), (*text).into()));
        Config::parse(&data.collect())
    }

    #[test]
    fn the_closest_stub_domain_wins_over_upstreams() {
        let stubs = r#"{"Corp.example": ["10.0.0.1"], "lab.corp.example.": ["10.0.0.2:5353"]}"#;
        let upstreams = r#"["192.0.2.9"]"#;
        let config = parse(&[("stubDomains", stubs), ("upstreamNameservers", upstreams)]).unwrap();
        let server = |name| config.servers(&parse_name(name).unwrap()).unwrap()[0].to_string();
        assert_eq!(server("a.corp.example"), "10.0.0.1:53");
        assert_eq!(server("a.lab.corp.example"), "10.0.0.2:5353");
        assert_eq!(server("notcorp.example"), "192.0.2.9:53");
        assert_eq!(Config::default().servers(&Name::root()), None);
    }

    #[test]
    fn a_host_has_only_the_records_of_its_family() {
        let config =
            parse(&[("hosts", "# office\r\n192.0.2.7 NAS nas.example # disk\r\n")]).unwrap();
        let query = |name, kind| {
            let mut query = Query::default();
            (query.name, query.query_type) = (parse_name(name).unwrap(), kind);
            config.host(&query).map(|reply| reply.answers.len())
        };
        assert_eq!(query("nas", RecordType::A), Some(1));
        assert_eq!(query("nas.example", RecordType::AAAA), Some(0));
        assert_eq!(query("disk", RecordType::A), None);
    }

    #[test]
    fn the_closest_wildcard_answers_for_a_name_without_a_line() {
        let lines = "192.0.2.1 *.home.test\n192.0.2.2 *.Lab.home.test\n192.0.2.3 nas.home.test";
        let config = parse(&[("hosts", lines)]).unwrap();
        let address = |name| {
            let mut query = Query::default();
            (query.name, query.query_type) = (parse_name(name).unwrap(), RecordType::A);
            Some(config.host(&query)?.answers[0].data.to_string())
        };
        assert_eq!(address("a.b.home.test").unwrap(), "192.0.2.1");
        assert_eq!(address("lab.home.test").unwrap(), "192.0.2.1");
        assert_eq!(address("a.lab.home.test").unwrap(), "192.0.2.2");
        assert_eq!(address("nas.home.test").unwrap(), "192.0.2.3");
        assert_eq!(address("home.test"), None);
        assert!(parse(&[("hosts", "192.0.2.1 a.*.test")]).is_err());
    }

    #[test]
    fn errors_name_the_key_and_the_value() {
        for (key, text, cause) in [
            (
                "hosts",
                "nas 192.0.2.7",
                "hosts: \"nas\" is not an IP address",
            ),
            (
                "upstreamNameservers",
                r#"["dns.example"]"#,
                "\"dns.example\"",
            ),
            ("stubDomains", r#"{"corp": []}"#, "has no server"),
            ("Corefile", ".:53 {}", "Corefile: unknown key"),
        ] {
            let error = parse(&[(key, text)]).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn mutated_entries_answer_for_the_names_that_they_list() {
        let keys = ["hosts", "stubDomains", "upstreamNameservers"];
        let seeds = [
            "192.0.2.7 NAS nas.example # disk\n2001:db8::7 *.lab.example\n",
            r#"{"corp.example": ["192.0.2.1", "[2001:db8::1]:5353"]}"#,
            r#"["192.0.2.9:53", "2001:db8::9"]"#,
        ];
        assert!(keys.into_iter().zip(seeds).all(|it| parse(&[it]).is_ok()));
        harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
            let text = String::from_utf8_lossy(bytes);
            let results = keys.map(|key| parse(&[(key, &*text)]));
            for config in results.into_iter().flatten() {
                for (domain, _) in &config.stub_domains {
                    assert!(config.servers(domain).is_some(), "{domain}");
                }
                for name in config.hosts.keys() {
                    let query = Query::query(name.clone(), RecordType::A);
                    assert!(config.host(&query).is_some(), "{name}");
                }
            }
        });
    }
}
