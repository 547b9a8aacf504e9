# The tests that do not pass, each with its reason. docs/releasing.md describes the fields.

- suites: [gate, drills, guest]
  outcome: skipped
  message: PINTLE_RELEASED_BINARY is not set
  reason: The suite `upgrade` runs these tests, with each release's binary.

- suites: [gate]
  outcome: skipped
  message: the kernel's NFS server is not available
  without: nfs-server
  reason: The machine has no NFS server. The suite `guest` has one.

- suites: [gate]
  outcome: skipped
  message: no cgroup v2 to apply a unified setting to
  without: cgroup-v2
  reason: The machine has cgroup v1. The suite `guest` has v2.

- suites: [gate]
  outcome: skipped
  message: no cgroup v1 device controller to take away
  without: cgroup-v1
  reason: The machine has cgroup v2.

- suites: [guest]
  outcome: skipped
  message: no cgroup v1 device controller to take away
  reason: The guest has cgroup v2.

- suites: [critest]
  outcome: skipped
  message: containerd does not pass it either
  reason: These need real images, or a feature that the machine lacks.

- suites: [conformance-others]
  outcome: failed
  test: Mount propagation should propagate mounts within defined scopes
  reason: It looks for a process named `kubelet`, and `pintle up` has none.

- suites: [conformance-others]
  outcome: failed
  test: PrivilegedPod*should enable privileged commands
  without: dummy
  reason: It creates a `dummy` network device, which the machine's kernel lacks.

- suites: [conformance-netpol]
  outcome: omitted
  test: SCTPConnectivity
  without: sctp
  reason: The machine's kernel lacks SCTP.

- suites: [conformance-slow]
  outcome: omitted
  test: Kubelet*resource usage tracking
  reason: The tests' collector never requests `/stats/summary`, and they fail for lack of samples.

- suites: [conformance-slow]
  outcome: omitted
  test: guaranteed qos - 1 container with resize policy*mem restart
  without: cap-sys-resource
  reason: &oom Most of these check for a negative OOM score, which needs `CAP_SYS_RESOURCE`. The machine lacks it.

- suites: [conformance-slow]
  outcome: omitted
  test: guaranteed qos - 1 container with resize policy*cpu restart
  without: cap-sys-resource
  reason: *oom

- suites: [conformance-slow]
  outcome: skipped
  message: not supported on cgroupv1
  without: cgroup-v2
  reason: The tests of pod-level resources need cgroup v2.

- suites: [conformance-slow, conformance-network, conformance-storage]
  outcome: skipped
  message: Only supported for providers
  reason: These need a cloud provider.

- suites: [conformance-network]
  outcome: skipped
  test: Traffic Distribution
  message: nodes
  reason: Three of these need six nodes, and the cluster has three.

- suites: [conformance-storage]
  outcome: skipped
  message: does not support getting controller-manager metrics
  reason: These look for a pod of the controller manager, which runs within `pintle up`.

- suites: [conformance-storage]
  outcome: skipped
  test: '[Testpattern:'
  message: Driver * does*support
  reason: Every storage test is generated for every driver, and skips itself unless the driver declares what it needs.

- suites: [conformance-gateway]
  outcome: skipped
  message: suite does not support
  reason: The GatewayClass does not declare these optional features.
