//! Generates episodes from seeds.
//!
//! An episode touches only its own namespace, and cluster-scoped objects with its name or label. No request makes a
//! server connect to anything but its etcd.

mod protocol;
mod read;
mod special;
mod write;

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::edit::{Edit, edited};
use crate::episode::{Body, Episode, JSON, PROTOBUF, Step, YAML, digest};
use crate::mutate::{mutation, pick, word};
use crate::target::{Target, targets, text};

/// The subresources that episodes exercise.
pub(crate) const SUBRESOURCES: [&str; 14] = [
    "approval",
    "attach",
    "binding",
    "ephemeralcontainers",
    "eviction",
    "exec",
    "finalize",
    "log",
    "portforward",
    "proxy",
    "resize",
    "scale",
    "status",
    "token",
];

/// The episodes of a seed for which `wanted(target, scenario)` holds, until they have this many requests.
pub(crate) fn plan(
    seed: u64,
    requests: usize,
    wanted: impl Fn(&Target, &str) -> bool,
) -> Vec<Episode> {
    let mut pairs = Vec::new();
    for target in targets() {
        // Kinds with more behavior get more episodes.
        let copies = match &*target.kind {
            "Pod" => 4,
            "Service" | "Widget" => 2,
            _ => 1,
        };
        for (scenario, _) in scenarios(target)
            .into_iter()
            .filter(|(name, _)| wanted(target, name))
        {
            pairs.extend((0..copies).map(|copy| (target, scenario, copies, copy)));
        }
    }
    pairs.shuffle(&mut StdRng::seed_from_u64(seed));
    let (mut episodes, mut planned) = (Vec::new(), 0);
    for (at, (target, scenario, copies, copy)) in pairs.iter().cycle().enumerate() {
        if planned >= requests {
            break;
        }
        let round = at / pairs.len() * copies + copy;
        let episode = episode(&format!("{}:{scenario}:{seed}:{round}", target.id()));
        planned += episode.as_ref().map_or(0, |episode| episode.steps.len());
        episodes.extend(episode);
    }
    episodes
}

/// The episode with this ID, if its kind and scenario exist.
pub(crate) fn episode(id: &str) -> Option<Episode> {
    let mut parts = id.split(':');
    let (kind, scenario) = (parts.next()?, parts.next()?);
    let target = targets().iter().find(|target| target.id() == kind)?;
    let (_, generate) = scenarios(target)
        .into_iter()
        .find(|(name, _)| *name == scenario)?;
    let name = format!("e{}", digest(id.as_bytes(), 5));
    let mut builder = Builder {
        rng: StdRng::from_seed(Sha256::digest(id).into()),
        target,
        collection: target.collection(&name),
        name,
        steps: Vec::new(),
    };
    generate(&mut builder);
    Some(Episode {
        id: id.to_owned(),
        target,
        name: builder.name,
        steps: builder.steps,
    })
}

type Scenario = (&'static str, fn(&mut Builder));

fn scenarios(target: &Target) -> Vec<Scenario> {
    let mut scenarios: Vec<Scenario> = Vec::new();
    if target.stored {
        scenarios.push(("create", write::creates));
        scenarios.push(("write", write::lifecycle));
        scenarios.push(("read", read::reads));
        scenarios.push(("protocol", protocol::resource));
    } else if target.kind == "ComponentStatus" {
        scenarios.push(("read", special::component_status));
    } else {
        scenarios.push(("create", special::reviews));
    }
    if target.has("proxy") {
        scenarios.push(("connect", special::connect));
    }
    if matches!(&*target.kind, "Namespace" | "Deployment" | "Widget") {
        scenarios.push(("discovery", protocol::discovery));
    }
    scenarios
}

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
const METADATA: &str = ";as=PartialObjectMetadata;v=v1;g=meta.k8s.io";

/// An episode under construction.
struct Builder {
    rng: StdRng,
    target: &'static Target,
    name: String,
    collection: String,
    steps: Vec<Step>,
}

impl Builder {
    fn one_in(&mut self, times: u32) -> bool {
        self.rng.random_ratio(1, times)
    }

    fn below(&mut self, limit: usize) -> usize {
        self.rng.random_range(0..limit)
    }

    fn word<'a>(&mut self, words: &[&'a str]) -> &'a str {
        word(&mut self.rng, words)
    }

    /// One of the words, once in so many times; otherwise "".
    fn sometimes<'a>(&mut self, times: u32, words: &[&'a str]) -> &'a str {
        if self.one_in(times) {
            self.word(words)
        } else {
            ""
        }
    }

    /// A random sample, with a name that ends in `suffix`.
    fn sample(&mut self, suffix: &str) -> Value {
        let sample = pick(&mut self.rng, &self.target.samples);
        self.instantiate(sample, suffix)
    }

    fn instantiate(&self, sample: &Value, suffix: &str) -> Value {
        let name = format!("{}-{suffix}", self.name);
        let hash = digest(self.name.as_bytes(), 3);
        let last = suffix.bytes().fold(0_u16, |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(byte.into())
        });
        let address = format!("2001:db8::a{}:a{}:{last:x}", &hash[..3], &hash[3..]);
        let json = (sample.to_string().replace("$namespace", &self.name))
            .replace("$name", &name)
            .replace("$address", &address);
        let mut object: Value = serde_json::from_str(&json).expect("names need no escaping");
        if object["metadata"]["name"].is_null() {
            object["metadata"]["name"] = name.into();
        }
        object["metadata"]["labels"]["episode"] = self.name.clone().into();
        object
    }

    fn path_of(&self, object: &Value) -> String {
        format!("{}/{}", self.collection, text(&object["metadata"]["name"]))
    }

    /// A plain create request.
    fn create(&self, object: &Value) -> Step {
        let step = Step::new("create", "POST", &self.collection);
        step.about(&self.path_of(object)).json(object.clone())
    }

    /// A request for the episode's objects that also match `selector`.
    fn select(&self, verb: &str, method: &'static str, selector: &str) -> Step {
        let step = Step::new(verb, method, &self.collection);
        match (self.target.namespaced, selector) {
            (true, "") => step,
            (true, _) => step.param(&format!("labelSelector={selector}")),
            (false, "") => step.param(&format!("labelSelector=episode={}", self.name)),
            (false, _) => step.param(&format!("labelSelector=episode={},{selector}", self.name)),
        }
    }

    /// Random edits that keep the object's identity, and its isolation from other episodes.
    fn mutations(&mut self, object: &Value, within: Option<&str>, count: usize) -> Vec<Edit> {
        let mut edits = Vec::new();
        let mut object = object.clone();
        for _ in 0..count * 20 {
            if edits.len() == count {
                break;
            }
            let edit = mutation(&mut self.rng, &object, within);
            let path: Vec<&str> = edit.path.iter().map(String::as_str).collect();
            let allowed = match path[..] {
                [] | ["apiVersion" | "kind" | "metadata"] => false,
                [
                    "metadata",
                    "name" | "generateName" | "namespace" | "resourceVersion",
                ] => false,
                // Metadata is the same for all kinds, and would otherwise get most edits of small objects.
                ["metadata", ..] => within.is_some() || self.one_in(4),
                ["status", ..] => within.is_some() || self.one_in(4),
                _ => true,
            };
            let after = edited(&object, std::slice::from_ref(&edit));
            if allowed && self.target.is_isolated(&after) {
                object = after;
                edits.push(edit);
            }
        }
        edits
    }

    /// Gives the request a body in a random encoding.
    fn encode(&mut self, step: Step, body: Body) -> Step {
        let content_type = match self.below(10) {
            0 => YAML,
            1 | 2 if self.target.type_id.is_some() => PROTOBUF,
            _ => JSON,
        };
        step.body(content_type, body)
    }

    /// Requests a random representation of one object, usually JSON.
    fn accept(&mut self, step: Step) -> Step {
        match self.below(24) {
            0 => step.header("accept", YAML),
            1..4 => step.header("accept", &format!("{PROTOBUF},{JSON}")),
            4 => step.header("accept", TABLE),
            5 => step.header("accept", &format!("{JSON}{METADATA}")),
            _ => step,
        }
    }

    fn push(&mut self, step: Step) {
        self.steps.push(step);
    }
}
