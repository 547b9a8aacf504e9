//! What a pod asks for in all: its containers together, or at least what its beginning takes.
//!
//! Source of the rules: k8s.io/component-helpers, `resource`. Where a pod is being resized, the largest of
//! what is wanted, granted and in force counts.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use api::quantity::{Format, Quantity};
use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Written;

use super::resources::{Amounts, Resources};

/// What a container without a request for CPU is taken to use when nodes are ranked: thousandths of a CPU.
const USUAL_CPU: i64 = 100;
/// The same for memory, in bytes.
const USUAL_MEMORY: i64 = 200 * 1024 * 1024;

/// What a pod asks for, as the different users of it count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// What has to be free on a node.
    pub total: Resources,
    /// CPU and memory with the usual amounts where nothing is asked for: what the pod adds to the load of
    /// its node.
    pub load: (i64, i64),
    /// The same for a pod whose node is sought. Requests of the pod as a whole do not count here, as upstream
    /// has it.
    pub expected: Resources,
}

/// Which rules apply.
#[derive(Clone, Copy, Default)]
struct Rules<'a> {
    /// For containers that do not ask.
    usual: Option<&'a Amounts>,
    /// Requests of the pod as a whole replace those of its containers.
    whole: bool,
    /// What is granted and in force counts, too.
    status: bool,
}

/// Counts the requests of a pod.
#[must_use]
pub fn of(pod: &Pod) -> Requests {
    let rules = Rules {
        whole: true,
        status: true,
        usual: None,
    };
    let total = sum(pod, rules);
    let usual = usual();
    let mut missing = usual.clone();
    if is_whole(pod) {
        missing.retain(|name, _| !total.contains_key(name));
    }
    let usual_where_missing = Rules {
        usual: Some(&missing),
        ..rules
    };
    let load = Resources::of(&sum(pod, usual_where_missing));
    let expected = Rules {
        usual: Some(&usual),
        ..Rules::default()
    };
    Requests {
        total: Resources::of(&total),
        load: (load.cpu, load.memory),
        expected: Resources::of(&sum(pod, expected)),
    }
}

fn usual() -> Amounts {
    BTreeMap::from([
        (
            "cpu".to_owned(),
            Quantity::milli(USUAL_CPU, Format::DecimalSi),
        ),
        (
            "memory".to_owned(),
            Quantity::new(USUAL_MEMORY, Format::DecimalSi),
        ),
    ])
}

fn sum(pod: &Pod, rules: Rules<'_>) -> Amounts {
    let mut all = containers(pod, rules);
    if rules.whole && is_whole(pod) {
        for (name, amount) in whole(pod, rules.status) {
            if is_for_pods(&name) {
                all.insert(name, amount);
            }
        }
    }
    let overhead = pod.spec.as_ref().and_then(|spec| spec.overhead.as_ref());
    add(&mut all, &read(overhead));
    all
}

/// Whether a pod asks for something as a whole.
fn is_whole(pod: &Pod) -> bool {
    let resources = pod.spec.as_ref().and_then(|spec| spec.resources.as_ref());
    let requests = resources.and_then(|resources| resources.requests.as_ref());
    requests.is_some_and(|requests| requests.keys().any(|name| is_for_pods(name)))
}

/// Whether pods can ask for it as a whole.
fn is_for_pods(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

fn whole(pod: &Pod, with_status: bool) -> Amounts {
    let resources = pod.spec.as_ref().and_then(|spec| spec.resources.as_ref());
    let mut wanted = read(resources.and_then(|resources| resources.requests.as_ref()));
    let Some(status) = pod.status.as_ref().filter(|_| with_status) else {
        return wanted;
    };
    let Some(actual) = &status.resources else {
        return wanted;
    };
    if is_infeasible(pod) {
        wanted.clear();
    }
    raise(&mut wanted, &read(actual.requests.as_ref()));
    raise(&mut wanted, &read(status.allocated_resources.as_ref()));
    wanted
}

fn containers(pod: &Pod, rules: Rules<'_>) -> Amounts {
    let mut all = together(pod, rules.usual, |container, _| requested(container));
    let status = pod.status.as_ref();
    let statuses = || {
        let lists = [
            status.and_then(|status| status.container_statuses.as_ref()),
            status.and_then(|status| status.init_container_statuses.as_ref()),
        ];
        lists.into_iter().flatten().flatten()
    };
    let is_told =
        |one: &ContainerStatus| one.allocated_resources.is_some() || one.resources.is_some();
    let infeasible = is_infeasible(pod);
    if !rules.status || (!infeasible && !statuses().any(is_told)) {
        return all;
    }
    let fallback = |container: &Container| match infeasible {
        true => Amounts::new(),
        false => requested(container),
    };
    let of_pod = status.and_then(|status| {
        let actual = status.resources.as_ref()?.requests.as_ref()?;
        Some((status.allocated_resources.as_ref()?, actual))
    });
    let (allocated, actuated) = match of_pod {
        Some((allocated, actuated)) => (read(Some(allocated)), read(Some(actuated))),
        None => (
            together(pod, rules.usual, |container, one| match granted(one) {
                Some(list) => read(Some(list)),
                None => fallback(container),
            }),
            together(pod, rules.usual, |container, one| {
                match actual(one).or_else(|| granted(one)) {
                    Some(list) => read(Some(list)),
                    None => fallback(container),
                }
            }),
        ),
    };
    if infeasible {
        all.clear();
    }
    raise(&mut all, &actuated);
    raise(&mut all, &allocated);
    all
}

/// What a container has been promised.
fn granted(status: Option<&ContainerStatus>) -> Option<&BTreeMap<String, Written>> {
    status?.allocated_resources.as_ref()
}

/// What is in force for it.
fn actual(status: Option<&ContainerStatus>) -> Option<&BTreeMap<String, Written>> {
    status?.resources.as_ref()?.requests.as_ref()
}

/// Whether the pod wants a size that its node cannot give.
fn is_infeasible(pod: &Pod) -> bool {
    let conditions = pod
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_ref());
    let mut conditions = conditions.into_iter().flatten();
    conditions
        .find(|condition| condition.type_ == "PodResizePending")
        .is_some_and(|condition| condition.reason.as_deref() == Some("Infeasible"))
}

fn requested(container: &Container) -> Amounts {
    let resources = container.resources.as_ref();
    read(resources.and_then(|resources| resources.requests.as_ref()))
}

/// The most that containers take at a time: those that go on all together, or one that runs before them,
/// beside the ones that were started earlier and stay.
fn together(
    pod: &Pod,
    usual: Option<&Amounts>,
    ask: impl Fn(&Container, Option<&ContainerStatus>) -> Amounts,
) -> Amounts {
    let Some(spec) = &pod.spec else {
        return Amounts::new();
    };
    let of = |container: &Container| {
        let mut asked = ask(container, status_of(pod, &container.name));
        for (name, amount) in usual.into_iter().flatten() {
            asked.entry(name.clone()).or_insert_with(|| amount.clone());
        }
        asked
    };
    let mut all = Amounts::new();
    for container in &spec.containers {
        add(&mut all, &of(container));
    }
    let (mut staying, mut first) = (Amounts::new(), Amounts::new());
    for container in spec.init_containers.iter().flatten() {
        let asked = of(container);
        if container.restart_policy.as_deref() == Some("Always") {
            add(&mut all, &asked);
            add(&mut staying, &asked);
            raise(&mut first, &staying);
        } else {
            let mut now = asked;
            add(&mut now, &staying);
            raise(&mut first, &now);
        }
    }
    raise(&mut all, &first);
    all
}

fn status_of<'a>(pod: &'a Pod, name: &str) -> Option<&'a ContainerStatus> {
    let status = pod.status.as_ref()?;
    let lists = [&status.container_statuses, &status.init_container_statuses];
    let mut all = lists.into_iter().flatten().flatten();
    all.find(|one| one.name == name)
}

/// Reads a list of amounts; the API server has seen to it that each is one.
#[must_use]
pub fn read(list: Option<&BTreeMap<String, Written>>) -> Amounts {
    let amounts = list.into_iter().flatten();
    let parsed =
        amounts.filter_map(|(name, text)| Some((name.clone(), Quantity::parse(&text.0).ok()?)));
    parsed.collect()
}

fn add(all: &mut Amounts, more: &Amounts) {
    for (name, amount) in more {
        match all.get_mut(name) {
            Some(known) => known.add(amount),
            None => drop(all.insert(name.clone(), amount.clone())),
        }
    }
}

/// Makes each amount at least as large as the other.
fn raise(all: &mut Amounts, least: &Amounts) {
    for (name, amount) in least {
        let is_larger = all.get(name).is_none_or(|known| {
            let mut rest = amount.clone();
            rest.sub(known);
            rest.sign().is_gt()
        });
        if is_larger {
            all.insert(name.clone(), amount.clone());
        }
    }
}
