use serde_json::json;

use super::*;

fn numbered(names: std::ops::Range<usize>) -> Vec<Endpoint> {
    let endpoint = |number| Endpoint {
        addresses: vec![format!("10.0.{}.{}", number / 250, number % 250)],
        ..Endpoint::default()
    };
    names.map(endpoint).collect()
}

fn port(number: i32) -> Vec<EndpointPort> {
    serde_json::from_value(json!([{"name": "p", "port": number, "protocol": "TCP"}])).unwrap()
}

fn packing(wanted: Vec<Wanted>) -> Packing<'static> {
    let template = json!({"metadata": {"labels": {SERVICE: "s"}, "ownerReferences": [
        {"apiVersion": "v1", "kind": "Service", "name": "s", "uid": "x"}]}, "addressType": "IPv4"});
    Packing {
        kind: "IPv4",
        wanted,
        template: serde_json::from_value(template).unwrap(),
        keeps_empty: true,
    }
}

fn wanted(number: i32, names: std::ops::Range<usize>) -> Wanted {
    Wanted {
        ports: port(number),
        endpoints: numbered(names),
    }
}

/// Applies the plan to `existing`, and returns the number of writes.
fn apply(wanted: Vec<Wanted>, existing: &mut Vec<Arc<EndpointSlice>>) -> (Vec<usize>, usize) {
    let plan = packing(wanted).plan(existing);
    let writes = plan.create.len() + plan.update.len() + plan.delete.len();
    let is_kept = |slice: &Arc<EndpointSlice>| {
        let is_match = |name: String| name == slice.name_any();
        !plan.delete.iter().any(|gone| is_match(gone.name_any()))
            && !plan.update.iter().any(|new| is_match(new.name_any()))
    };
    existing.retain(is_kept);
    existing.extend(plan.update.into_iter().map(Arc::new));
    for mut slice in plan.create {
        slice.metadata.name = Some(rand::random::<u64>().to_string());
        existing.push(Arc::new(slice));
    }
    let mut sizes: Vec<_> = existing
        .iter()
        .map(|slice| super::endpoints(slice).len())
        .collect();
    sizes.sort_unstable();
    (sizes, writes)
}

#[test]
fn a_small_change_needs_few_writes() {
    let mut slices = Vec::new();
    for (names, sizes, writes) in [
        (0..0, vec![0], 1),
        (0..0, vec![0], 0),
        (0..250, vec![50, 100, 100], 4),
        (0..250, vec![50, 100, 100], 0),
        // An added endpoint is put into the slice with free capacity.
        (0..251, vec![51, 100, 100], 1),
        // Two are removed from the same slice.
        (2..251, vec![51, 98, 100], 1),
        // Added endpoints fill the only slice that can hold them all.
        (2..260, vec![60, 98, 100], 1),
        (0..0, vec![0], 4),
    ] {
        let wanted: Vec<_> = [wanted(1, names.clone())]
            .into_iter()
            .filter(|it| !it.endpoints.is_empty())
            .collect();
        assert_eq!(apply(wanted, &mut slices), (sizes, writes), "{names:?}");
    }
}

#[test]
fn different_ports_need_different_slices() {
    let mut slices = Vec::new();
    assert_eq!(
        apply(vec![wanted(1, 0..3), wanted(2, 3..5)], &mut slices),
        (vec![2, 3], 2)
    );
    assert_eq!(apply(vec![wanted(1, 0..5)], &mut slices), (vec![5], 2));
}
