// critest is a test binary, so it cannot be a `tool`, and `go mod tidy` would drop it. To update, run
// `go list -mod=mod -test -deps sigs.k8s.io/cri-tools/cmd/critest`.
module pintle/tests/support/peers/critest

go 1.26.6

require sigs.k8s.io/cri-tools v1.37.0
