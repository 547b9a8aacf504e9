// Flannel's CNI plugin, from the last release of the reference plugins that has it.
// Flannel's daemon requires a later release, so the two cannot share a module.
module pintle/tests/apps/flannel

go 1.26.0

tool github.com/containernetworking/plugins/plugins/meta/flannel

require github.com/containernetworking/plugins v0.9.1

require github.com/containernetworking/cni v0.8.1 // indirect
