//! Mutated query strings and headers.

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

/// Edge-case numbers.
const NUMBERS: [&str; 14] = [
    "0",
    "1",
    "2",
    "-1",
    "500",
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "18446744073709551616",
    "1e3",
    "0x10",
    "NaN",
    "",
    "1.5",
];
const FLAGS: [&str; 7] = ["true", "false", "1", "0", "", "maybe", "TRUE"];
const LABELS: [&str; 12] = [
    "a=b",
    "a!=b",
    "a",
    "!a",
    "a in (b,c)",
    "a notin (b)",
    "a>1",
    "a<x",
    "a=b,,c",
    "a in (",
    "/x=y",
    "a==b==c",
];
const FIELDS: [&str; 12] = [
    "metadata.name=x",
    "metadata.name!=x",
    "metadata.namespace=fuzz",
    "spec.nodeName=n",
    "status.phase=Running",
    "type=Opaque",
    "involvedObject.name=x",
    "metadata.uid=1",
    "a=b",
    "metadata.name=a\\,b\\=c",
    "x",
    "metadata.name=a/b",
];
const MEDIA: [&str; 16] = [
    "application/json",
    "application/yaml",
    "application/vnd.kubernetes.protobuf",
    "application/json;as=Table;v=v1;g=meta.k8s.io",
    "application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json",
    "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
    "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io",
    "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io",
    "application/vnd.kubernetes.protobuf;stream=watch",
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
    "application/cbor",
    "text/html,*/*;q=0.1",
    "application/json;q=2,application/yaml;q=-1;;",
    "*/*",
    "",
    "application/json;as=Table;as=Nothing;v=;g",
];

/// Content types, including the four patch types.
pub(super) const CONTENT: [&str; 10] = [
    "application/json",
    "application/yaml",
    "application/vnd.kubernetes.protobuf",
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
    "application/apply-patch+cbor",
    "application/json; charset=utf-16",
    "nonsense",
];

/// A random element.
pub(super) fn of<'a>(random: &mut StdRng, all: &[&'a str]) -> &'a str {
    all.choose(random).copied().unwrap_or_default()
}

/// A query for a request of this method; with the `?`, or empty.
pub(super) fn query(random: &mut StdRng, method: &str, tokens: &[String]) -> String {
    let mut pairs: Vec<(&str, String)> = Vec::new();
    let count = random.random_range(0..4);
    for _ in 0..count {
        let pair = match method {
            "GET" | "HEAD" | "DELETE" if random.random_bool(0.8) => of_list(random, tokens),
            _ => of_write(random),
        };
        pairs.push(pair);
    }
    let mut text = String::new();
    for (at, (name, value)) in pairs.iter().enumerate() {
        text.push(if at == 0 { '?' } else { '&' });
        text += name;
        text.push('=');
        for byte in value.bytes() {
            match byte {
                b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'.' | b'-' => text.push(byte.into()),
                byte => text += &format!("%{byte:02X}"),
            }
        }
    }
    if random.random_bool(0.02) {
        text += "&%zz=%&=;&&a";
    }
    text
}

fn of_list(random: &mut StdRng, tokens: &[String]) -> (&'static str, String) {
    let value = |text: &str| text.to_owned();
    match random.random_range(0..11) {
        0 => ("labelSelector", mutated(random, &LABELS)),
        1 => ("fieldSelector", mutated(random, &FIELDS)),
        2 => ("limit", value(of(random, &NUMBERS))),
        3 => ("continue", token(random, tokens)),
        // Rare, because each future resourceVersion blocks for some seconds.
        4 if random.random_bool(0.1) => ("resourceVersion", value(of(random, &NUMBERS))),
        4 => (
            "resourceVersion",
            value(of(random, &["0", "1", "", "x", "-1"])),
        ),
        5 => {
            let matches = ["Exact", "NotOlderThan", "Unset", ""];
            ("resourceVersionMatch", value(of(random, &matches)))
        }
        6 => ("watch", value(of(random, &FLAGS))),
        7 => ("allowWatchBookmarks", value(of(random, &FLAGS))),
        8 => ("sendInitialEvents", value(of(random, &FLAGS))),
        9 => ("timeoutSeconds", value(of(random, &["1", "0", "-1", "x"]))),
        _ => (
            "includeObject",
            value(of(random, &["None", "Metadata", "Object", "x"])),
        ),
    }
}

fn of_write(random: &mut StdRng) -> (&'static str, String) {
    let value = |text: &str| text.to_owned();
    match random.random_range(0..7) {
        0 => ("dryRun", value(of(random, &["All", "all", "", "None"]))),
        1 => (
            "fieldManager",
            value(of(random, &["me", "", "kubectl", "\u{7}", "a b"])),
        ),
        2 => {
            let all = ["Strict", "Warn", "Ignore", "x", ""];
            ("fieldValidation", value(of(random, &all)))
        }
        3 => ("force", value(of(random, &FLAGS))),
        4 => ("gracePeriodSeconds", value(of(random, &NUMBERS))),
        5 => {
            let all = ["Orphan", "Background", "Foreground", "x"];
            ("propagationPolicy", value(of(random, &all)))
        }
        _ => ("pretty", value(of(random, &FLAGS))),
    }
}

/// A random element, sometimes with one byte mutated.
fn mutated(random: &mut StdRng, all: &[&str]) -> String {
    let mut bytes = of(random, all).as_bytes().to_vec();
    if random.random_bool(0.4) {
        let seeds: Vec<Vec<u8>> = all.iter().map(|text| text.as_bytes().to_vec()).collect();
        harness::change(&mut bytes, &seeds, random);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn token(random: &mut StdRng, tokens: &[String]) -> String {
    use base64::Engine as _;
    use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
    let known = tokens.choose(random).cloned();
    let mut json = match &known {
        Some(token) if random.random_bool(0.3) => return token.clone(),
        Some(token) => BASE64.decode(token).unwrap_or_default(),
        None => br#"{"v":"meta.k8s.io/v1","rv":5,"start":"x"}"#.to_vec(),
    };
    let more = br#"{"v":"meta.k8s.io/v1","rv":-1,"start":"../x/0"}"#.to_vec();
    harness::change(&mut json, &[more], random);
    BASE64.encode(json)
}

/// Headers besides those that every request has.
pub(super) fn headers(random: &mut StdRng) -> Vec<String> {
    let mut headers = Vec::new();
    if random.random_bool(0.7) {
        headers.push(format!("Accept: {}", of(random, &MEDIA)));
    }
    if random.random_bool(0.05) {
        let all = [
            "Impersonate-User: x",
            "Impersonate-Group: y",
            "Impersonate-User: system:serviceaccount:fuzz:default",
            "Impersonate-User: system:node:n\r\nImpersonate-Group: system:nodes",
            "Impersonate-User: \r\nImpersonate-Extra-%zz: z",
            "Impersonate-Uid: 1",
            "Authorization: Bearer a.b.c",
            "Authorization: Bearer eyJhbGciOiJub25lIn0.eyJpc3MiOiJ4In0.",
            "X-Remote-User: root",
            "User-Agent: ",
            "Content-Encoding: gzip",
            "Expect: 100-continue",
            "Upgrade: websocket\r\nConnection: upgrade\r\nSec-WebSocket-Protocol: base64url.bearer.authorization.k8s.io.eA, v5",
            "Upgrade: SPDY/3.1\r\nConnection: upgrade",
            "If-None-Match: \"x\"",
            "Accept-Encoding: gzip",
        ];
        headers.push(of(random, &all).to_owned());
    }
    headers
}
