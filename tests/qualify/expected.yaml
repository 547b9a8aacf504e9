# The tests that do not pass, each with its reason. docs/contribute/releasing.md describes the fields.

- suites: [gate, drills]
  outcome: skipped
  test: the_last_release
  message: PINTLE_RELEASED_BINARY is not set
  reason: &released The suite `upgrade` runs these tests, with each release's binary.

- suites: [drills]
  outcome: skipped
  test: 'upgrade::'
  message: PINTLE_RELEASED_BINARY is not set
  reason: *released

- suites: [long]
  outcome: skipped
  test: pods_use_nfs_volumes
  message: the kernel's NFS server is not available
  without: nfs-server
  reason: The machine has no NFS server. The suite `guest` has one.

- suites: [gate]
  outcome: skipped
  test: a_cgroup_v2_setting_is_applied_or_refused
  message: no cgroup v2 to apply a unified setting to
  without: cgroup-v2
  reason: The machine has cgroup v1. The suite `guest` has v2.

- suites: [gate]
  outcome: skipped
  test: without_a_device_controller_only_the_nodes_in_dev_work
  message: no cgroup v1 device controller to take away
  without: cgroup-v1
  reason: The machine has cgroup v2.

- suites: [guest]
  outcome: skipped
  test: without_a_device_controller_only_the_nodes_in_dev_work
  message: no cgroup v1 device controller to take away
  reason: The guest has cgroup v2.

- suites: [guest]
  outcome: skipped
  test: images_scheduling_and_streams
  message: 'not installed: kubectl.1.27'
  reason: The guest has only the current kubectl. The suite `long` runs this test with older ones too.

- suites: [critest]
  outcome: skipped
  test: NRI
  message: skipped, and containerd does not pass it either
  reason: Pintle deliberately lacks NRI.

- suites: [critest]
  outcome: skipped
  test: AppArmor
  message: skipped, and containerd does not pass it either
  reason: The machine has no AppArmor. The suite `guest` runs Pintle's own tests of it.

- suites: [critest]
  outcome: skipped
  test: benchmark about
  message: skipped, and containerd does not pass it either
  reason: These are benchmarks, which critest runs only on request.

- suites: [critest]
  outcome: skipped
  test: should fail when subPath does not exist in the image
  message: skipped, and containerd does not pass it either
  reason: Pintle deliberately mounts an image volume when the container starts, so it fails then, and not at its creation.

- suites: [critest]
  outcome: skipped
  test: public image with digest
  message: failed, and containerd does not pass it either
  reason: It needs a real image's digest.

- suites: [critest]
  outcome: skipped
  test: should support MaskedPaths
  message: failed, and containerd does not pass it either
  reason: It expects the error text of a real image's shell.

- suites: [conformance-others]
  outcome: failed
  test: Mount propagation should propagate mounts within defined scopes
  message: kubelet pid
  reason: It looks for a process named `kubelet`, and `pintle up` is deliberately one process.

- suites: [conformance-others]
  outcome: failed
  test: PrivilegedPod*should enable privileged commands
  message: Operation not supported
  without: dummy
  reason: It creates a `dummy` network device, which the machine's kernel lacks.

- suites: [conformance-others]
  outcome: skipped
  test: requests can't be drowned out
  message: until flakiness is resolved
  reason: Upstream has turned these two off.

- suites: [conformance-others]
  outcome: skipped
  test: SSR in different API groups authentication/v1alpha1
  message: expected SelfSubjectReview API
  reason: Kubernetes does not serve this version by default either.

- suites: [conformance-others]
  outcome: skipped
  test: SSR in different API groups authentication/v1beta1
  message: expected SelfSubjectReview API
  reason: Kubernetes does not serve this version by default either.

- suites: [conformance-others]
  outcome: skipped
  test: AppArmor
  message: Only supported for node OS distro
  reason: The machine has no AppArmor, and upstream runs these only on Ubuntu and Container-Optimized OS. The suite `guest` runs Pintle's own tests of it.

- suites: [conformance-others]
  outcome: skipped
  test: RuntimeClass with scheduling without taints
  message: runtime class handler preconfigured
  reason: It looks for its handler in the configuration file of containerd or CRI-O. The built-in runtime deliberately has no such file.

- suites: [conformance-netpol]
  outcome: omitted
  test: SCTPConnectivity
  without: sctp
  reason: The machine's kernel lacks SCTP.

- suites: [conformance-slow]
  outcome: omitted
  test: Kubelet*resource usage tracking
  reason: Upstream starts their collector with the context of `BeforeEach`, which ends before the test, so it takes no samples.

- suites: [conformance-slow]
  outcome: omitted
  test: guaranteed qos - 1 container with resize policy*mem restart
  without: cap-sys-resource
  reason: &oom Most tests of this group check for a negative OOM score, which needs `CAP_SYS_RESOURCE`. The machine lacks it, so the whole group is left out.

- suites: [conformance-slow]
  outcome: omitted
  test: guaranteed qos - 1 container with resize policy*cpu restart
  without: cap-sys-resource
  reason: *oom

- suites: [conformance-slow]
  outcome: skipped
  message: not supported on cgroupv1
  without: cgroup-v2
  reason: The tests of pod-level resources need cgroup v2, which the machine lacks. The emulated guest has it, but does not run Kubernetes' e2e suite.

- suites: [conformance-others, conformance-slow, conformance-network, conformance-storage]
  outcome: skipped
  message: Only supported for providers
  reason: These need a cloud provider or SSH to the nodes. One also needs FlexVolume, which Pintle deliberately lacks.

- suites: [conformance-network]
  outcome: skipped
  test: Traffic Distribution
  message: nodes
  reason: Three of these need six nodes. The suite `conformance-zones` runs them.

- suites: [conformance-storage]
  outcome: skipped
  message: does not support getting controller-manager metrics
  reason: These look for a pod of the controller manager, which deliberately runs within `pintle up`.

- suites: [conformance-storage]
  outcome: skipped
  test: '[Testpattern:'
  message: Driver * does*support
  reason: Every storage test is generated for every driver, and skips itself unless the driver declares what it needs.

- suites: [conformance-storage]
  outcome: omitted
  test: pintle-local*Dynamic PV (immediate binding)*topology
  reason: The built-in provisioner deliberately lacks `Immediate` binding. A volume is created on the node of its first pod.

- suites: [conformance-storage]
  outcome: skipped
  test: multiple PV pointing to the same storage
  message: this driver does not support
  reason: Each volume of the built-in provisioner deliberately belongs to one PersistentVolume.

- suites: [conformance-storage]
  outcome: skipped
  test: Generic Ephemeral-volume*immediate-binding
  message: topology
  reason: With immediate binding, these run only for drivers whose volumes every node can reach.

- suites: [conformance-storage]
  outcome: skipped
  test: Set fsGroup for local volume
  message: fsGroup on block device
  reason: The test is also generated for raw block devices, which have no files.

- suites: [conformance-gateway]
  outcome: skipped
  message: suite does not support
  reason: Pintle deliberately lacks these optional features, and its GatewayClass does not declare them.

- suites: [apiextensions]
  outcome: failed
  test: TestCBORServingEnablement/enabled
  message: unexpected error on status write
  reason: &cbor Pintle deliberately does not serve CBOR, which Kubernetes has off by default.

- suites: [apiextensions]
  outcome: failed
  test: TestCBORStorageEnablement
  message: self-described CBOR
  reason: *cbor

- suites: [apiextensions]
  outcome: failed
  test: TestRatchetingDropFields
  message: is invalid
  reason: It switches a feature gate in its own process, where it expects the Go server.

- suites: [apiextensions]
  outcome: failed
  test: TestFieldSelectorDisablement
  message: kube-apiserver exited
  reason: &emulation It turns a feature off by `--emulated-version=1.31`. Pintle serves the API of one release.

- suites: [apiextensions]
  outcome: failed
  test: TestFieldSelectorDropFields
  message: kube-apiserver exited
  reason: *emulation

- suites: [apiextensions]
  outcome: failed
  test: TestChangeCRD
  message: unexpected watch event
  reason: Watches deliberately end with 410 when their CRD changes, so that every client lists again.

- suites: [apiextensions]
  outcome: failed
  test: TestFieldSelectorOpenAPI/OpenAPIv2
  message: Expected [{"fieldPath":"spec.color"}
  reason: It compares YAML as text. Pintle deliberately writes the same value in flow style.

- suites: [apiextensions]
  outcome: failed
  test: TestEtcdStorage
  message: apiextensions.k8s.io/v1beta1
  reason: Pintle deliberately stores CRDs as `v1`, which Kubernetes also reads.

- suites: [apiextensions]
  outcome: failed
  test: TestLimits/create_JSON_doc_under_limit
  message: status code 413
  reason: &items Pintle deliberately limits a request's number of items. A million nested lists get 413 for that, before they can get 400 for their depth.

- suites: [apiextensions]
  outcome: failed
  test: TestLimits/JSONPatchType_nested_patch_under_limit
  message: its lists have
  reason: *items

- suites: [apiextensions]
  outcome: failed
  test: TestLimits/MergePatchType_nested_patch_under_limit
  message: its lists have
  reason: *items

- suites: [apiextensions]
  outcome: failed
  test: TestWebhookConverter*/check-0/delete
  message: but got no error
  reason: Pintle deliberately deletes objects while their conversion webhook fails, so that namespaces and CRDs can be deleted too.

- suites: [apiextensions]
  outcome: failed
  test: TestWebhookConverter*/check-0/status-
  message: not found
  reason: &deleted These use the object whose deletion the test expected to fail.

- suites: [apiextensions]
  outcome: failed
  test: TestWebhookConverter*/check-0/scale-
  message: not found
  reason: *deleted
