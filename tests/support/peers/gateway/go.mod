// The conformance suite is a test binary, so it cannot be a `tool`, and `go mod tidy` would drop it. To update, run
// `go list -mod=mod -test -deps sigs.k8s.io/gateway-api/conformance sigs.k8s.io/gateway-api/conformance/echo-basic`.
module pintle/tests/support/peers/gateway

go 1.26.6

require sigs.k8s.io/gateway-api v1.4.1
