//! The flags of Kubernetes' controller manager that are accepted without effect.

use unenforced::{Rule, accepted};

#[rustfmt::skip]
pub(crate) const RULES: &[Rule] = &[
    accepted("cluster-name", "only cloud controllers use it").unless("kubernetes"),
    accepted("cloud-provider", "there are no cloud controllers").unless("external"),
    accepted("cloud-config configure-cloud-routes external-cloud-volume-plugin route-reconciliation-period concurrent-service-syncs", "there are no cloud controllers").unless("false"),
    accepted("enable-leader-migration leader-migration-config", "all controllers run under one Lease").unless("false"),
    accepted("cidr-allocator-type", "pod CIDRs come from --cluster-cidr").unless("RangeAllocator"),
    accepted(
        "concurrent-cron-job-syncs concurrent-daemonset-syncs concurrent-deployment-syncs concurrent-endpoint-syncs \
         concurrent-ephemeralvolume-syncs concurrent-gc-syncs concurrent-horizontal-pod-autoscaler-syncs \
         concurrent-job-syncs concurrent-namespace-syncs concurrent-rc-syncs concurrent-replicaset-syncs \
         concurrent-resource-quota-syncs concurrent-service-endpoint-syncs concurrent-serviceaccount-token-syncs \
         concurrent-statefulset-syncs concurrent-ttl-after-finished-syncs \
         concurrent-validating-admission-policy-status-syncs mirroring-concurrent-service-endpoint-syncs",
        "the number of workers is fixed",
    ),
    accepted(
        "attach-detach-reconcile-sync-period controller-start-interval disable-attach-detach-reconcile-sync \
         endpoint-updates-batch-period endpointslice-updates-batch-period min-resync-period \
         mirroring-endpointslice-updates-batch-period namespace-sync-period pvclaimbinder-sync-period \
         resource-quota-sync-period",
        "controllers reconcile when an object changes",
    ),
    accepted(
        "horizontal-pod-autoscaler-cpu-initialization-period horizontal-pod-autoscaler-downscale-stabilization \
         horizontal-pod-autoscaler-initial-readiness-delay horizontal-pod-autoscaler-sync-period \
         horizontal-pod-autoscaler-tolerance max-endpoints-per-slice mirroring-max-endpoints-per-subset",
        "the default of Kubernetes applies",
    ),
    accepted("legacy-service-account-token-clean-up-period", "unused token Secrets are kept"),
    accepted("enable-dynamic-provisioning", "claims are always handed to their provisioner").unless("true"),
    accepted(
        "enable-hostpath-provisioner flex-volume-plugin-dir pv-recycler-increment-timeout-nfs \
         pv-recycler-minimum-timeout-hostpath pv-recycler-minimum-timeout-nfs \
         pv-recycler-pod-template-filepath-hostpath pv-recycler-pod-template-filepath-nfs \
         pv-recycler-timeout-increment-hostpath",
        "there are no in-tree volume plugins",
    ).unless("false"),
];
