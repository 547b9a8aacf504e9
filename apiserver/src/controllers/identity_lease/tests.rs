#[test]
fn a_host_has_the_name_that_kubernetes_gives_it() {
    let name = super::lease_name("vm");
    assert_eq!(name, "apiserver-wlv32tlttr4jl3gtroqexyxapa");
}
