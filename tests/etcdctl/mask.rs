//! Replaces values that differ between runs with placeholders.

use std::fmt::Write;

use prost::Message;
use proto::etcdserverpb::MemberAddResponse;

/// The values that are specific to one side.
pub(crate) struct Mask {
    endpoint: String,
    /// The server-generated IDs of the leases granted so far.
    leases: Vec<i64>,
    /// Ids of members added so far, which depend on the time.
    members: Vec<u64>,
}

impl Mask {
    pub(crate) fn new(endpoint: &str) -> Self {
        Self {
            endpoint: endpoint.to_owned(),
            leases: Vec::new(),
            members: Vec::new(),
        }
    }

    /// The newest lease's id as it is typed.
    pub(crate) fn lease(&self) -> String {
        format!("{:x}", self.leases.last().copied().unwrap_or_default())
    }

    /// The newest member's id as it is typed.
    pub(crate) fn member(&self) -> String {
        format!("{:x}", self.members.last().copied().unwrap_or_default())
    }

    /// Notes the member that `member add` has printed in the simple format, JSON or protobuf, or that
    /// `member list` shows as one that never started.
    fn learn_member(&mut self, stdout: &[u8], text: &str) {
        let hex = |id: &str| u64::from_str_radix(id.trim(), 16).ok();
        let simple = text.strip_prefix("Member ").and_then(|rest| {
            let (id, _) = rest.split_once(" added ")?;
            hex(id)
        });
        let json = || {
            let value: serde_json::Value = serde_json::from_str(text).ok()?;
            let id = value.get("member")?.get("ID")?;
            id.as_u64().or_else(|| hex(id.as_str()?))
        };
        let list = || {
            let line = text.lines().find(|line| line.contains(", unstarted, "))?;
            hex(line.split(',').next()?)
        };
        // The v2 API's message.
        let named = || {
            let rest = text.strip_prefix("Added member named ")?;
            hex(rest.split_once(" with ID ")?.1.split_once(" to ")?.0)
        };
        let protobuf = || {
            let added = MemberAddResponse::decode(stdout).ok()?;
            // Other responses may decode too, but do not contain the member twice.
            let member = added.member.filter(|new| added.members.contains(new))?;
            Some(member.id)
        };
        let id = simple
            .or_else(json)
            .or_else(protobuf)
            .or_else(list)
            .or_else(named);
        self.members
            .extend(id.filter(|id| !self.members.contains(id)));
    }

    /// Notes the lease that `lease grant` has printed in the simple format, or in JSON.
    pub(crate) fn learn(&mut self, stdout: &[u8]) {
        let text = String::from_utf8_lossy(stdout);
        self.learn_member(stdout, &text);
        let simple = text
            .strip_prefix("lease ")
            .filter(|_| text.contains(" granted with TTL(") && !text.contains("remaining"))
            .and_then(|rest| i64::from_str_radix(rest.get(..16)?, 16).ok());
        let json = || {
            let value: serde_json::Value = serde_json::from_str(&text).ok()?;
            value.get("Error")?;
            value.get("ID")?.as_i64()
        };
        let fields = || {
            let id = text
                .lines()
                .find_map(|line| line.strip_prefix("\"ID\" : "))?;
            text.contains("\"TTL\" :").then(|| id.parse().ok())?
        };
        // Small IDs come from the script, not from the server.
        let id = simple.or_else(json).or_else(fields);
        self.leases
            .extend(id.filter(|id| *id > 1 << 32 && !self.leases.contains(id)));
    }

    /// stdout: any bytes.
    pub(crate) fn bytes(&self, bytes: &[u8], dir: &str) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        for (at, lease) in self.leases.iter().enumerate() {
            let mut varint = Vec::new();
            prost::encoding::encode_varint(lease.cast_unsigned(), &mut varint);
            shorten_key_values(&mut bytes, &varint);
            bytes = replace(&bytes, &varint, format!("<lease {at}>").as_bytes());
        }
        for (at, member) in self.members.iter().enumerate() {
            let mut id = vec![ID_FIELD];
            prost::encoding::encode_varint(*member, &mut id);
            // Varint IDs differ in length, and so does the enclosing message's length prefix.
            for start in 1..bytes.len() {
                if bytes[start..].starts_with(&id) {
                    bytes[start - 1] -= id.len() as u8;
                }
            }
            bytes = replace(&bytes, &id, format!("<member {at}>").as_bytes());
        }
        bytes = replace(&bytes, self.endpoint.as_bytes(), b"<endpoint>");
        match String::from_utf8(bytes) {
            Ok(text) if text.contains('│') => {
                durations(&self.common(&squeeze(&text), dir)).into()
            }
            Ok(text) => durations(&self.common(&text, dir)).into(),
            Err(raw) => raw.into_bytes(),
        }
    }

    /// Masks stderr: messages, log lines, and usage texts, which differ between the clients.
    pub(crate) fn text(&self, text: &str, dir: &str) -> String {
        let mut out = String::new();
        let mut in_usage = false;
        for line in text.lines() {
            if line.starts_with("Usage:") {
                in_usage = true;
            }
            if line.starts_with("Error:") {
                in_usage = false;
            }
            // etcdctl runs stty to hide a password, which fails without a terminal.
            if in_usage || line.is_empty() || line.starts_with("stty: ") {
                continue;
            }
            // Go prints its struct here, with memory addresses.
            let opaque = line.starts_with("Error: marshal unsupported for type ");
            let line = line.split(" (&").next().filter(|_| opaque).unwrap_or(line);
            let line = log_line(line).unwrap_or_else(|| line.to_owned());
            writeln!(out, "{}", durations(&self.common(&line, dir))).unwrap();
        }
        out
    }

    /// Masks what is common to stdout and stderr.
    pub(crate) fn common(&self, text: &str, dir: &str) -> String {
        let mut text = text
            .replace(&self.endpoint, "<endpoint>")
            .replace(dir, "<dir>");
        for (at, lease) in self.leases.iter().enumerate() {
            let name = format!("<lease {at}>");
            text = text.replace(&format!("{lease:016x}"), &name);
            text = text.replace(&format!("{lease:x}"), &name);
            text = text.replace(&lease.to_string(), &name);
        }
        for (at, member) in self.members.iter().enumerate() {
            let name = format!("<member {at}>");
            // Padded as in "Member %16x added", else as it is: a blank before a short id is no part of it.
            text = text.replace(&format!("Member {member:16x}"), &format!("Member {name}"));
            text = text.replace(&format!("{member:x}"), &name);
            text = text.replace(&member.to_string(), &name);
        }
        for (start, end) in SIZES {
            text = between(&text, start, end);
        }
        // The remaining TTL of a 1,000-second lease, with a margin for a slow machine.
        for left in LEFT {
            for name in ["\"TTL\" : ", "\"ttl\":"] {
                text = text.replace(&format!("{name}{left}"), &format!("{name}<left>"));
            }
        }
        text
    }
}

/// The first byte of protobuf's field 1, a varint: an id, the first thing in a member.
const ID_FIELD: u8 = 8;

/// Seconds that a TTL of 1,000 may have left when it is read. It is rounded up, so it can still be 1,000.
const LEFT: std::ops::RangeInclusive<u32> = 900..=1000;

/// Disk sizes and the Raft applied index change on their own.
const SIZES: [(&str, &str); 10] = [
    ("\"dbSize\":", ","),
    ("\"dbSizeInUse\":", ","),
    ("\"DBSize\" : ", "\n"),
    ("\"DBSizeInUse\" : ", "\n"),
    (", 3.7.1, 3.7.0, ", "%, "),
    (", 3.7.1, 3.6.0, ", "%, "),
    ("│ 3.7.1 │ 3.7.0 │ ", "% │"),
    ("│ 3.7.1 │ 3.6.0 │ ", "% │"),
    ("remaining(", ")"),
    ("\"size\":\"", "\""),
];

/// Replaces the text between `start` and `end` with `<size>`.
pub(crate) fn between(text: &str, start: &str, end: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(start) {
        let Some((_, after)) = after.split_once(end) else {
            break;
        };
        out += &format!("{before}{start}<size>{end}");
        rest = after;
    }
    out + rest
}

fn replace(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut rest = bytes;
    while let Some((first, tail)) = rest.split_first() {
        match rest.strip_prefix(from) {
            Some(after) => {
                out.extend_from_slice(to);
                rest = after;
            }
            None => {
                out.push(*first);
                rest = tail;
            }
        }
    }
    out
}

/// Tables are as wide as their widest cell.
fn squeeze(table: &str) -> String {
    let mut out = String::new();
    for letter in table.chars() {
        if !(matches!(letter, ' ' | '─') && out.ends_with(letter)) {
            out.push(letter);
        }
    }
    out
}

/// A log line without its run-specific fields; `None` for other lines.
fn log_line(line: &str) -> Option<String> {
    let mut value: serde_json::Value = serde_json::from_str(line).ok()?;
    let fields = value.as_object_mut()?;
    for key in ["ts", "caller", "stacktrace", "target"] {
        fields.remove(key);
    }
    if let Some(peer) = fields.get_mut("peer") {
        let text = peer.as_str()?.to_owned();
        let (start, end) = ("LocalAddr: '", "'");
        *peer = between(&text, start, end).into();
    }
    Some(value.to_string())
}

/// Durations such as `1.856347ms` become `<time>`.
fn durations(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(|c: char| c.is_ascii_digit()) {
        let starts_word =
            !rest[..at].ends_with(|c: char| c.is_alphanumeric() || c == '.' || c == '(');
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        let end = rest
            .find(|c: char| !(c.is_ascii_digit() || c == '.'))
            .unwrap_or(rest.len());
        let (number, after) = rest.split_at(end);
        let unit = ["ms", "µs", "ns", "s"]
            .into_iter()
            .find_map(|unit| after.strip_prefix(unit));
        match unit.filter(|tail| starts_word && !tail.starts_with(char::is_alphanumeric)) {
            Some(tail) => {
                out.push_str("<time>");
                rest = tail
                    .strip_prefix('.')
                    .filter(|t| t.starts_with(" ("))
                    .unwrap_or(tail);
            }
            None => {
                out.push_str(number);
                rest = after;
            }
        }
    }
    out.push_str(rest);
    out
}

/// Two servers generate the same member ID only within the same second.
#[test]
fn different_member_ids_are_masked_alike() {
    let masked = |id: u64| {
        let member = proto::etcdserverpb::Member {
            id,
            ..Default::default()
        };
        let added = MemberAddResponse {
            header: None,
            member: Some(member.clone()),
            members: vec![member],
        };
        let mut mask = Mask::new("127.0.0.1:1");
        mask.learn(&added.encode_to_vec());
        let text = format!("Member {id:16x} removed\n\"ID\" : {id:x}\n");
        [added.encode_to_vec(), text.into()].map(|printed| mask.bytes(&printed, "/dir"))
    };
    assert_eq!(masked(0xfedc_ba98_7654_3210), masked(0x0123_4567_89ab_cdef));
}

/// Takes a lease's ID, whose length is random, out of the length of each protobuf `KeyValue` that ends with it.
fn shorten_key_values(bytes: &mut [u8], lease: &[u8]) {
    const KEY_FIELD: u8 = 0x0a;
    for end in 0..=bytes.len() {
        if !bytes[..end].ends_with(lease) {
            continue;
        }
        let is_length =
            |at: &usize| usize::from(bytes[*at]) == end - at - 1 && bytes[at + 1] == KEY_FIELD;
        if let Some(at) = (0..end - lease.len()).rfind(is_length) {
            bytes[at] -= lease.len() as u8;
        }
    }
}

#[test]
fn leases_of_different_lengths_are_masked_alike() {
    let masked = |lease: i64| {
        let kvs = vec![proto::mvccpb::KeyValue {
            key: "leased".into(),
            lease,
            ..Default::default()
        }];
        let response = proto::etcdserverpb::RangeResponse {
            kvs,
            count: 1,
            ..Default::default()
        };
        let mut mask = Mask::new("127.0.0.1:1");
        mask.leases.push(lease);
        mask.bytes(&response.encode_to_vec(), "/none")
    };
    assert_eq!(masked(1 << 55), masked(1 << 62));
}
