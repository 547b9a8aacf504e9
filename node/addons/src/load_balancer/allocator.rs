//! Gathers what [`allocate`] needs, and probes each address before a Service gets it.
//!
//! As soon as an address is in a Service's status, every node diverts its ports. That must not happen to the router's.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use floating::keeper::Report;
use floating::neighbor::Mac;
use floating::probe;
use reconcile::FailureLog;
use reconcile::informer::Key;

use super::Balancer;
use super::allocate::{Network, UNAVAILABLE, allocate};
use super::assign::Assignment;
use crate::address_settings::{REPORT_ANNOTATION, Settings};
use crate::nodes::NodeInfo;

/// How long the answer to a probe holds.
const PROBE_VALIDITY: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct Allocator {
    /// The last outcome by UID, which the informer may not show yet.
    given: BTreeMap<Option<String>, Given>,
    answers: BTreeMap<IpAddr, Mac>,
    answers_expire: Option<Instant>,
    failures: FailureLog,
}

/// A Service as of the last outcome.
struct Given {
    /// With the addresses that it has got.
    service: Balancer,
    /// See [`Allocator::defers_request`].
    is_request_deferred: bool,
}

/// The pool as the cluster's objects show it.
pub(super) struct View {
    network: Network,
    /// The addresses that the cluster's own nodes answer for.
    held: BTreeSet<IpAddr>,
    has_reports: bool,
}

impl View {
    pub(super) fn new(settings: &Settings, last_gateways: BTreeMap<IpAddr, String>) -> Self {
        let network = Network {
            pool: settings.pool.clone(),
            api: settings.api.clone(),
            last_gateways,
            ..Network::default()
        };
        Self {
            network,
            held: BTreeSet::new(),
            has_reports: false,
        }
    }

    pub(super) fn add_node(&mut self, name: &str, node: &NodeInfo, addresses: &[String]) {
        for address in addresses.iter().filter_map(|it| it.parse().ok()) {
            self.network.nodes.insert(address, name.to_owned());
        }
        let Some(report) = node.report::<Report>(REPORT_ANNOTATION) else {
            return;
        };
        self.has_reports = true;
        self.network.links.extend(report.links);
        self.network.floating.extend(&report.held);
        if node.is_ready {
            self.network.occupied.extend(report.conflicts);
            self.held.extend(report.held);
        }
    }
}

impl Allocator {
    pub(super) async fn assign<'a>(
        &mut self,
        services: &[(&'a Key, &Balancer)],
        mut view: View,
    ) -> BTreeMap<&'a Key, Assignment> {
        if self
            .answers_expire
            .take_if(|it| Instant::now() >= *it)
            .is_some()
        {
            self.answers.clear();
        }
        let originals = services;
        let mut services = Vec::new();
        for &(key, original) in originals {
            let mut service = original.clone();
            if let Some(Given {
                service: before, ..
            }) = self.given.get(&service.reference.uid)
            {
                service.addresses.clone_from(&before.addresses);
                if (&before.ports, &before.selector, before.is_local)
                    != (&service.ports, &service.selector, service.is_local)
                {
                    view.network.changed.insert(key.clone());
                }
            }
            if self.defers_request(&service, &view.network) {
                service.foreign_request = None;
            }
            services.push((key, service));
        }
        let given = self.given.values().flat_map(|it| it.service.ips());
        view.network.floating.extend(given);
        let mut checked = view.held;
        checked.extend(services.iter().flat_map(|(_, it)| it.ips()));
        let mut assignments = loop {
            view.network.occupied.extend(&self.answers);
            let assignments = allocate(&services, &view.network);
            let all = assignments.values().flat_map(|it| &it.addresses);
            let new: Vec<IpAddr> = all
                .filter_map(|it| it.parse().ok())
                .filter(|it| checked.insert(*it))
                .collect();
            if new.is_empty() {
                break assignments;
            }
            self.probe(new).await;
        };
        self.given.clear();
        for ((key, used), (_, original)) in services.into_iter().zip(originals) {
            let assignment = assignments.entry(key).or_default();
            let deferred = original
                .foreign_request
                .as_ref()
                .filter(|_| used.foreign_request.is_none());
            if let Some((annotation, _)) = deferred {
                let message = format!(
                    "The Service keeps its address, which is not that of {annotation}. To move it, remove the annotation and set it again"
                );
                assignment.problems.push((UNAVAILABLE, message));
            }
            let given = Given {
                service: Balancer {
                    addresses: assignment.addresses.clone(),
                    ..(*original).clone()
                },
                is_request_deferred: deferred.is_some(),
            };
            self.given.insert(used.reference.uid, given);
            // The nodes have yet to learn of the pool, and to name their links.
            if !view.has_reports {
                assignment.problems.clear();
            }
        }
        assignments
    }

    /// The time after which an address that was occupied may be free.
    pub(super) fn recheck_after(&self) -> Option<Duration> {
        self.answers_expire.map(|_| PROBE_VALIDITY)
    }

    /// Whether a Service had both another controller's annotation and a different address when it was first seen. Release
    /// 0.1.3 ignored those annotations, and an upgrade must not move an address that a router forwards to.
    fn defers_request(&self, service: &Balancer, network: &Network) -> bool {
        let Some((_, requested)) = &service.foreign_request else {
            return false;
        };
        let is_unchanged = |it: &Given| {
            it.is_request_deferred && it.service.foreign_request == service.foreign_request
        };
        let mut own = service
            .ips()
            .filter(|it| network.pool.contains(*it))
            .peekable();
        self.given
            .get(&service.reference.uid)
            .is_none_or(is_unchanged)
            && own.peek().is_some()
            && !own.any(|ip| requested.iter().any(|it| it.parse() == Ok(ip)))
    }

    /// A leader that is on another link, or is not root, finds nothing. The nodes then report the conflict.
    async fn probe(&mut self, addresses: Vec<IpAddr>) {
        let found = crate::blocking(move || probe::occupants(&addresses)).await;
        self.failures
            .track("probe the addresses of", "the pool", &found);
        for (address, occupant) in found.unwrap_or_default() {
            self.answers.insert(address, occupant.mac);
            self.answers_expire
                .get_or_insert_with(|| Instant::now() + PROBE_VALIDITY);
        }
    }
}

#[tokio::test]
async fn a_foreign_annotation_moves_an_address_only_when_it_changes() {
    let (key, mut allocator) = (Key::default(), Allocator::default());
    let mut assign = async |requested: &str| {
        let service = Balancer {
            families: vec!["IPv4".to_owned()],
            addresses: vec!["192.0.2.1".to_owned()],
            foreign_request: Some(("metallb.io/loadBalancerIPs", vec![requested.to_owned()])),
            ..Balancer::default()
        };
        let pool: floating::pool::Pool = "192.0.2.1-192.0.2.3".parse().unwrap();
        let link = floating::host::Link {
            name: "eth0".to_owned(),
            network: "192.0.2.0".parse().unwrap(),
            prefix_length: 24,
        };
        let view = View {
            // Nothing is probed then.
            held: pool.addresses(3).collect(),
            network: Network {
                pool,
                links: [link].into(),
                ..Network::default()
            },
            has_reports: true,
        };
        let assignment = allocator
            .assign(&[(&key, &service)], view)
            .await
            .remove(&key)
            .unwrap();
        (assignment.addresses.join(" "), assignment.problems.len())
    };
    for _ in 0..2 {
        assert_eq!(assign("192.0.2.2").await, ("192.0.2.1".to_owned(), 1));
    }
    assert_eq!(assign("192.0.2.3").await, ("192.0.2.3".to_owned(), 0));
}
