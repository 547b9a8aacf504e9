//! Replicas: pods whose request repeats an earlier one, apart from the name.
//!
//! Decoding, field management, admission and validation would give the same result, as long as the user and the objects
//! that admission has read are the same. So the earlier pod is copied, and gets its own name, UID, times and name of the
//! token volume. Like any [write by section](sections) this is only a first attempt, and debug builds check it.

use api::validate::name;
use api::validate::tree::{items, text};
use api::wire::json::{self, span};
use bytes::Bytes;
use memchr::memmem;
use serde_json::Value;

use super::prototypes::{Prototype, Prototypes, Template};
use super::{set_system_fields, with_managed_fields};
use crate::admission::Operation;
use crate::admission::service_account::VOLUME as TOKEN_VOLUME;
use crate::cache::Cache;
use crate::chain::media::Encoding;
use crate::fault::Result;
use crate::request_context::RequestContext;
use crate::verb::admit::{Admission, Reads};
use crate::verb::decode::{self, Expected};
use crate::verb::sections::{self, Encoded, Version, outlines};
use crate::verb::{managed_fields, store, strategy, unenforced};
use crate::{annotations, excerpt, object};

/// Keeps one pod from displacing many prototypes.
const MAX_BODY_BYTES: usize = 64 << 10;

/// A pod has no replicas if its body contains one of these.
const OBSTACLES: [&str; 5] = [
    // The rules for such a volume involve the name of the pod.
    "\"ephemeral\"",
    // Admission reads the Node, and has rules for mirror pods.
    "\"nodeName\"",
    // The first status has a time.
    "\"schedulingGates\"",
    // A name that the client has chosen must stay.
    TOKEN_VOLUME,
    // An escape could hide any of the others, or the pod's name.
    "\\u",
];

/// A request to create a pod.
pub(super) struct Request<'a> {
    cache: &'a Cache,
    ctx: &'a RequestContext,
    body: &'a Bytes,
    template: Template,
    /// `None` if the server generates it.
    name: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// Returns `None` for a request that can create neither a replica nor a prototype.
    pub(super) fn new(cache: &'a Cache, ctx: &'a RequestContext, body: &'a Bytes) -> Option<Self> {
        // An audit event has annotations from admission.
        if ctx.endpoint.folder != "pods"
            || body.len() > MAX_BODY_BYTES
            || decode::encoding(ctx) != Ok(Encoding::Json)
            || annotations::is_collecting()
        {
            return None;
        }
        // Admission then reads the store, and would do so twice if the copy fails.
        if cache.is_lagging() {
            return None;
        }
        let mut unnamed = body.to_vec();
        let mut name = None;
        if let Some(span) = span::find(body, &["metadata", "name"]) {
            name = Some(dns_label(&body[span.clone()])?);
            unnamed.splice(span, *b"\"\"");
        }
        let template = Template {
            namespace: ctx.info.namespace.clone(),
            field_manager: managed_fields::manager(ctx),
            body: unnamed,
        };
        Some(Self {
            cache,
            ctx,
            body,
            template,
            name,
        })
    }

    /// Creates the pod from its prototype. `None` means that this has had no effect.
    pub(super) async fn copy(&self, prototypes: &Prototypes) -> Result<Option<Version>> {
        let &Self { cache, ctx, .. } = self;
        let Some(prototype) = prototypes.get(&self.template) else {
            return Ok(None);
        };
        let admission = Admission::begin(cache, ctx, Operation::Create).await?;
        if prototype.user != ctx.user
            || !sections::is_allowed(ctx, &admission)
            || admission.has_quotas()
            || !prototype.reads.are_current(cache)
        {
            return Ok(None);
        }
        let Some(replica) = self.encode(&prototype) else {
            return Ok(None);
        };
        if cfg!(debug_assertions) {
            self.compare(&prototype, &replica);
        }
        let name = object::name(replica.encoded.excerpt());
        let key = store::key(cache, ctx, &ctx.endpoint.rest(&ctx.info.namespace, name));
        let version = replica.encoded.write(cache, ctx, &key, None).await?;
        if version.is_some() {
            ctx.shared.metrics.replica_creates.inc();
        }
        Ok(version)
    }

    pub(super) fn can_have_replicas(&self) -> bool {
        let has_obstacle = OBSTACLES
            .iter()
            .any(|text| memmem::find(self.body, text.as_bytes()).is_some());
        !has_obstacle && !Admission::new(self.cache, self.ctx, Operation::Create).has_quotas()
    }

    /// Keeps the pod that the ordinary path has created, unless that gave a warning.
    pub(super) fn remember(self, prototypes: &Prototypes, pod: &Version, reads: Reads) {
        if self.ctx.warnings.lock().is_empty()
            && let Ok(json) = &pod.entry.bare
            && let Some(message) = pod.message()
        {
            let prototype = Prototype {
                user: self.ctx.user.clone(),
                reads,
                json: json.clone(),
                message,
                token_volume: token_volume(json),
            };
            prototypes.insert(self.template, prototype);
        }
    }

    fn encode(&self, prototype: &Prototype) -> Option<Replica> {
        let ctx = self.ctx;
        let token_volume = object::generate_name(TOKEN_VOLUME);
        let former_volume = prototype.token_volume.as_deref();
        let json = renamed(&prototype.json, former_volume, &token_volume);
        let message = renamed(&prototype.message, former_volume, &token_volume);

        let split = excerpt::split(&json, outlines::REPLICA)?;
        let mut pod = split.shown;
        ctx.endpoint.present(&mut pod);
        let name = match self.name {
            Some(name) => name.to_owned(),
            None => object::generate_name(object::text(&pod, "generateName")),
        };
        object::set(&mut pod, "name", Some(name.into()));
        set_system_fields(ctx, &mut pod);
        *pod.pointer_mut("/metadata/managedFields/0/time")? = object::time(ctx.now).into();
        let encoded = Encoded::new(ctx, pod, &split.omitted, Some(&message))?;
        Some(Replica {
            encoded,
            token_volume,
        })
    }

    /// Panics unless the ordinary steps give the same pod, or read an object that has just changed.
    fn compare(&self, prototype: &Prototype, replica: &Replica) {
        let reads = Reads::default();
        let whole = self.decide(replica.encoded.excerpt(), &reads);
        let warnings = std::mem::take(&mut *self.ctx.warnings.lock());
        if !prototype.reads.includes(&reads) {
            return;
        }
        assert!(warnings.is_empty(), "a replica lacks {warnings:?}");
        let whole = whole
            .expect("a replica is also accepted as a whole")
            .to_string()
            .into_bytes();
        let whole = renamed(
            &whole,
            token_volume(&whole).as_deref(),
            &replica.token_volume,
        );
        let whole = json::parse(&whole).expect("it has just been encoded");
        replica.encoded.assert_same(self.ctx, whole);
    }

    /// The ordinary steps, with the random values of a replica.
    fn decide(&self, replica: &Value, reads: &Reads) -> Result<Value> {
        let &Self { cache, ctx, .. } = self;
        let admission = Admission::new(cache, ctx, Operation::Create).recording(Some(reads));
        let sent = decode::object(ctx, self.body, &Expected::of(ctx)?)?;
        let mut pod = with_managed_fields(ctx, sent)?;
        admission.admit(&mut pod, None)?;
        set_system_fields(ctx, &mut pod);
        object::set(&mut pod, "uid", Some(object::text(replica, "uid").into()));
        if object::name(&pod).is_empty() {
            object::set(&mut pod, "name", Some(object::name(replica).into()));
        }
        strategy::before_create(Some(cache), ctx, &mut pod)?;
        admission.validate(Some(&pod), None)?;
        unenforced::warn(cache, ctx, &pod);
        Ok(pod)
    }
}

struct Replica {
    encoded: Encoded,
    token_volume: String,
}

/// Reads a JSON string if it is a DNS label. Any other name of a pod causes an error or a warning.
fn dns_label(json: &[u8]) -> Option<&str> {
    let text: &str = serde_json::from_slice(json).ok()?;
    name::label(text).is_empty().then_some(text)
}

fn token_volume(pod: &[u8]) -> Option<String> {
    let volumes = json::parse(&pod[span::find(pod, &["spec", "volumes"])?]).ok()?;
    let mut names = items(&volumes).iter().map(|volume| text(&volume["name"]));
    names
        .find(|name| name.starts_with(TOKEN_VOLUME))
        .map(str::to_owned)
}

/// Replaces a generated name by another. Both are equally long, so protobuf stays valid.
fn renamed(encoded: &[u8], former: Option<&str>, name: &str) -> Vec<u8> {
    let mut copy = encoded.to_vec();
    if let Some(former) = former {
        for start in memmem::find_iter(encoded, former) {
            copy[start..start + former.len()].copy_from_slice(name.as_bytes());
        }
    }
    copy
}
