use nftables::Prefix;

use super::Addresses;

fn ranges(text: &str) -> Vec<Prefix> {
    text.split(',')
        .map(|range| range.parse().unwrap())
        .collect()
}

fn allocate(addresses: &mut Addresses, id: &str, of: &str) -> Result<Vec<String>, String> {
    let allocation = addresses.allocate(id, &ranges(of), &[]);
    allocation
        .map(|allocation| {
            allocation
                .addresses
                .iter()
                .map(ToString::to_string)
                .collect()
        })
        .map_err(|error| error.to_string())
}

#[test]
fn allocations_survive_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let mut addresses = Addresses::open(directory.path()).unwrap();
    let both = "10.0.0.0/24,fd00::/64";
    assert_eq!(
        allocate(&mut addresses, "a", both).unwrap(),
        ["10.0.0.2", "fd00::2"]
    );
    assert_eq!(
        allocate(&mut addresses, "b", both).unwrap(),
        ["10.0.0.3", "fd00::3"]
    );

    let mut addresses = Addresses::open(directory.path()).unwrap();
    assert_eq!(
        allocate(&mut addresses, "b", both).unwrap(),
        ["10.0.0.3", "fd00::3"]
    );
    assert!(addresses.release("a").unwrap().is_some());
    assert!(addresses.release("a").unwrap().is_none());
    // A released address is not reused immediately.
    assert_eq!(
        allocate(&mut addresses, "c", both).unwrap(),
        ["10.0.0.4", "fd00::4"]
    );
    assert_eq!(addresses.pods().len(), 2);
}

#[test]
fn an_exhausted_cidr_fails_without_a_partial_allocation() {
    let directory = tempfile::tempdir().unwrap();
    let mut addresses = Addresses::open(directory.path()).unwrap();
    assert!(allocate(&mut addresses, "a", "10.0.0.0/30").is_ok());
    let error = allocate(&mut addresses, "b", "10.1.0.0/24,10.0.0.0/30").unwrap_err();
    assert!(error.contains("10.0.0.0/30"), "{error}");
    assert_eq!(addresses.pods().len(), 1);
    addresses.release("a").unwrap();
    assert_eq!(
        allocate(&mut addresses, "b", "10.0.0.0/30").unwrap(),
        ["10.0.0.2"]
    );
}

#[test]
fn a_truncated_table_is_treated_as_empty() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("addresses.json"), "{").unwrap();
    assert!(Addresses::open(directory.path()).unwrap().pods().is_empty());
}
