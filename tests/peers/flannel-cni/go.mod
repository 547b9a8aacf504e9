// Flannel's CNI plugin, for `cargo xtask test apps`, from the last release of the reference plugins that has it.
// Flannel's daemon requires a later release, so the two cannot share a module.
module pintle/tests/peers/flannel-cni

go 1.26.0

tool github.com/containernetworking/plugins/plugins/meta/flannel

require github.com/containernetworking/plugins v0.9.1

require github.com/containernetworking/cni v0.8.1 // indirect
