//! Which gRPC calls are audited, and how their requests are shown.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, MethodDescriptor, ReflectMessage as _, Value,
};
use proto::etcdserverpb::PutRequest;
use serde::ser::{Serialize, SerializeMap as _, Serializer};

/// The methods that change nothing and export no more than a range. Any other is audited, and so would be a new one.
pub(super) const READS: [&str; 19] = [
    "AuthStatus",
    "Check",
    "Hash",
    "HashKV",
    "Leader",
    "LeaseKeepAlive",
    "LeaseLeases",
    "LeaseTimeToLive",
    "List",
    "MemberList",
    "Observe",
    "Range",
    "RangeStream",
    "RoleGet",
    "RoleList",
    "Status",
    "UserGet",
    "UserList",
    "Watch",
];
/// The fields that are never shown.
const SECRETS: [&str; 3] = ["value", "password", "hashedPassword"];

/// The audited methods by their paths.
pub(crate) struct Methods(pub(super) HashMap<String, MethodDescriptor>);

impl Methods {
    pub(super) fn new() -> Self {
        let pool =
            DescriptorPool::decode(proto::DESCRIPTORS).expect("the compiled descriptors are valid");
        let mut methods = HashMap::new();
        // The container runtime's services are described there too.
        for service in pool
            .services()
            .filter(|it| !it.package_name().contains("runtime"))
        {
            for method in service.methods().filter(|it| !READS.contains(&it.name())) {
                let path = format!("/{}/{}", service.full_name(), method.name());
                methods.insert(path, method);
            }
        }
        Self(methods)
    }

    pub(crate) fn find(&self, path: &str) -> Option<&MethodDescriptor> {
        self.0.get(path)
    }
}

/// A request, which serializes without its secrets.
pub(crate) struct Decoded(DynamicMessage);

/// A put that has nothing to show but its key. Most calls are such, and reflection would double their line's cost.
#[derive(serde::Serialize)]
pub(crate) struct PlainPut<'a> {
    key: &'a str,
}

impl Decoded {
    pub(crate) fn of(method: &MethodDescriptor, message: Bytes) -> Option<Self> {
        if method.name() == "Txn" && proto::txn_size::is_inflated(&message) {
            return None;
        }
        DynamicMessage::decode(method.input(), message)
            .ok()
            .map(Self)
    }

    pub(crate) fn only_reads(&self) -> bool {
        only_reads(&self.0)
    }
}

impl<'a> PlainPut<'a> {
    pub(crate) fn of(put: &'a PutRequest) -> Option<Self> {
        let PutRequest {
            key,
            value: _,
            lease: 0,
            prev_kv: false,
            ignore_value: false,
            ignore_lease: false,
        } = put
        else {
            return None;
        };
        Some(Self {
            key: str::from_utf8(key).ok()?,
        })
    }
}

impl Serialize for Decoded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Shown(&self.0).serialize(serializer)
    }
}

/// Whether a request of an audited method only reads: a list of alarms, or a transaction without writes.
fn only_reads(request: &DynamicMessage) -> bool {
    let mut nested = request.fields().flat_map(|(_, value)| {
        let items = value.as_list().unwrap_or(std::slice::from_ref(value));
        items.iter().filter_map(Value::as_message)
    });
    match request.descriptor().name() {
        "AlarmRequest" => !request.has_field_by_name("action"),
        "TxnRequest" | "RequestOp" => nested.all(only_reads),
        name => matches!(name, "Compare" | "RangeRequest"),
    }
}

/// A message as JSON, without its secrets. Bytes are text, or else base64 in a field whose name says so.
struct Shown<'a>(&'a DynamicMessage);

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for (field, value) in self.0.fields() {
            match (field.name(), value) {
                (name, _) if SECRETS.contains(&name) => {}
                (name, Value::Bytes(bytes)) => match str::from_utf8(bytes) {
                    Ok(text) => map.serialize_entry(name, text)?,
                    Err(_) => {
                        map.serialize_entry(&format!("{name}_base64"), &STANDARD.encode(bytes))?
                    }
                },
                (name, value) => map.serialize_entry(name, &Field(&field, value))?,
            }
        }
        map.end()
    }
}

struct Field<'a>(&'a FieldDescriptor, &'a Value);

impl Serialize for Field<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(field, value) = *self;
        // Members and leases, as etcdctl takes them. Many JSON parsers would round such numbers.
        let is_id = field.name().ends_with("ID") || field.name() == "lease";
        match value {
            Value::I64(id) if is_id => serializer.collect_str(&format_args!("{id:x}")),
            Value::U64(id) if is_id => serializer.collect_str(&format_args!("{id:x}")),
            Value::I64(number) => number.serialize(serializer),
            Value::Bool(flag) => flag.serialize(serializer),
            Value::String(url) if field.name() == "peerURLs" => {
                without_credentials(url).serialize(serializer)
            }
            Value::String(text) => text.serialize(serializer),
            Value::EnumNumber(number) => {
                match field.kind().as_enum().and_then(|it| it.get_value(*number)) {
                    Some(known) => known.name().serialize(serializer),
                    None => number.serialize(serializer),
                }
            }
            Value::Message(message) => Shown(message).serialize(serializer),
            Value::List(items) => serializer.collect_seq(items.iter().map(|it| Field(field, it))),
            // No request has such a field.
            _ => serializer.serialize_none(),
        }
    }
}

/// A URL, which need not be valid, without anything between its scheme and its last `@`.
fn without_credentials(url: &str) -> String {
    let Some((before, after)) = url.rsplit_once('@') else {
        return url.to_owned();
    };
    let scheme = before.find("://").map_or("", |at| &before[..at + 3]);
    format!("{scheme}{after}")
}
