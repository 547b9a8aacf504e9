// Command cert-manager runs those of cert-manager's controllers that get a certificate for an Ingress from an ACME
// server. With --token, it is the HTTP-01 solver that they start as a pod.
//
// cert-manager's own commands are not part of its Go module. The build tag "apps" keeps the gate's `go vet` from
// compiling the cloud SDKs that the controllers import.
package main
