//! How soon nodes need a change.

use serde_json::Value;

use crate::kind::Kind;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Until a node has it, the node only lacks some endpoints.
    #[default]
    Low,
    /// Until then, the node may send traffic to the wrong place.
    Normal,
    /// A pod may need it at its start: its environment names the Services that the node knows by then.
    High,
}

impl Urgency {
    /// Of the change from one projection to the next; `None` is an object that does not exist.
    pub(crate) fn of(kind: Kind, before: Option<&str>, after: Option<&str>) -> Self {
        match kind {
            Kind::Namespace => Self::High,
            Kind::Service if before.is_none() => Self::High,
            Kind::EndpointSlice if keeps_endpoints(&parse(before), &parse(after)) => Self::Low,
            _ => Self::Normal,
        }
    }
}

fn parse(projection: Option<&str>) -> Value {
    let parsed = projection.and_then(|json| serde_json::from_str(json).ok());
    parsed.unwrap_or_default()
}

/// Whether each endpoint that could get traffic is still there, for the same Service and ports.
fn keeps_endpoints(before: &Value, after: &Value) -> bool {
    let endpoints = |slice| Value::as_array(slice).map_or(&[][..], Vec::as_slice);
    let is_unused = |endpoint: &Value| {
        let conditions = &endpoint["conditions"];
        conditions["ready"] == false && conditions["serving"] == false
    };
    let has_same_service = before["ports"] == after["ports"]
        && before["metadata"]["labels"] == after["metadata"]["labels"];
    let kept = endpoints(&after["endpoints"]);
    endpoints(&before["endpoints"])
        .iter()
        .all(|it| is_unused(it) || (has_same_service && kept.contains(it)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_change_that_keeps_all_usable_endpoints_can_wait() {
        let ready = |address| json!({"addresses": [address]});
        let unready = json!({"addresses": ["b"], "conditions": {"ready": false, "serving": false}});
        let draining = json!({"addresses": ["a"], "conditions": {"ready": false, "serving": true}});
        let slice = |port, endpoints| json!({"ports": [port], "endpoints": endpoints}).to_string();
        let before = slice(80, json!([ready("a"), unready]));
        for (port, endpoints, expected) in [
            (80, json!([ready("c"), ready("a"), unready]), Urgency::Low),
            (80, json!([ready("a"), ready("b")]), Urgency::Low),
            (80, json!([ready("c"), ready("b")]), Urgency::Normal),
            (80, json!([draining, unready]), Urgency::Normal),
            (81, json!([ready("a"), unready]), Urgency::Normal),
        ] {
            let after = slice(port, endpoints);
            let urgency = Urgency::of(Kind::EndpointSlice, Some(&before), Some(&after));
            assert_eq!(urgency, expected, "{after}");
        }
        let deleted = Urgency::of(Kind::EndpointSlice, Some(&before), None);
        assert_eq!(deleted, Urgency::Normal);
    }
}
