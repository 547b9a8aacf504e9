use super::*;

#[test]
fn parses_cidrs() {
    let cidr = Cidr::read("10.96.0.7/12").unwrap();
    assert_eq!(cidr.to_string(), "10.96.0.0/12");
    assert_eq!(cidr.at(0).to_string(), "10.96.0.1");
    assert_eq!(cidr.size(), (1 << 20) - 2);
    assert_eq!(cidr.band(), 256);
    assert!(cidr.is_allocatable("10.111.255.254".parse().unwrap()));
    for invalid in ["10.96.0.0", "10.111.255.255", "10.112.0.1", "::1"] {
        assert!(!cidr.is_allocatable(invalid.parse().unwrap()), "{invalid}");
    }
    assert_eq!(Cidr::read("10.0.0.0/24").unwrap().band(), 16);
    let six = Cidr::read("fd00::/108").unwrap();
    assert_eq!(
        (six.family(), six.at(0).to_string()),
        ("IPv6", "fd00::1".to_owned())
    );
    assert_eq!(
        Cidr::read("fd00::/64").unwrap().size(),
        u128::from(u64::MAX)
    );
    for invalid in ["", "10.0.0.0", "10.0.0.0/33", "x/8"] {
        assert_eq!(Cidr::read(invalid), None, "{invalid}");
    }
}

#[test]
fn flags() {
    let texts = |all: &[&str]| all.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
    let ranges = Ranges::read(&texts(&["10.0.0.0/24", "fd00::/112"]), "30000-32767").unwrap();
    assert_eq!(ranges.ports, 30000..=32767);
    assert!(ranges.of_family("IPv6").is_some());
    assert!(Ranges::read(&texts(&["10.0.0.0/24", "10.1.0.0/24"]), "1-2").is_err());
    assert!(Ranges::read(&texts(&["10.0.0.0/24"]), "2-1").is_err());
    assert!(Ranges::read(&texts(&["10.0.0.0/24"]), "x").is_err());
}
