//! The released functions and types that take whole pods. Each summarizes the pods and calls what the controller uses.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{
    ControllerRevision, DaemonSetSpec, DaemonSetStatus, ReplicaSet, ReplicaSetStatus, StatefulSet,
    StatefulSetStatus,
};
use k8s_openapi::api::batch::v1::{Job, JobSpec, JobStatus};
use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetStatus};
use kube::ResourceExt as _;

use crate::intern::Interner;
use crate::object::Object as _;
use crate::pod_summary::PodSummary;

fn summarize(pod: &Pod) -> PodSummary {
    let summary =
        serde_json::to_string(pod).and_then(|json| PodSummary::decode(&json, &Interner::default()));
    summary.expect("the fields of a typed pod have the types that a summary reads")
}

fn summarize_all(pods: &[Arc<Pod>]) -> Vec<Arc<PodSummary>> {
    pods.iter().map(|pod| Arc::new(summarize(pod))).collect()
}

/// Pods and their summaries, in the same order.
#[derive(Debug)]
struct Summarized<'a> {
    pods: &'a [Arc<Pod>],
    summaries: Vec<Arc<PodSummary>>,
}

impl<'a> Summarized<'a> {
    fn new(pods: &'a [Arc<Pod>]) -> Self {
        let summaries = summarize_all(pods);
        Self { pods, summaries }
    }

    fn original(&self, summary: &Arc<PodSummary>) -> Arc<Pod> {
        let index = self
            .summaries
            .iter()
            .position(|it| Arc::ptr_eq(it, summary));
        self.pods[index.expect("a plan names only pods that it was given")].clone()
    }

    fn originals(&self, summaries: &[Arc<PodSummary>]) -> Vec<Arc<Pod>> {
        summaries.iter().map(|it| self.original(it)).collect()
    }
}

pub(crate) mod in_replica_set_status {
    use super::*;
    use crate::replica_set::status::compute;

    /// The status of a ReplicaSet; `failure` is the error of creating or deleting pods.
    #[must_use]
    pub fn status(
        set: &ReplicaSet,
        active: &[Arc<Pod>],
        terminating: Option<usize>,
        failure: Option<&str>,
        now: Timestamp,
    ) -> ReplicaSetStatus {
        compute(set, &summarize_all(active), terminating, failure, now)
    }
}

pub(crate) mod in_replica_set_victims {
    use super::*;
    use crate::replica_set::victims::select;

    /// The first `count` pods to delete. `related` are all active pods of the same workload.
    #[must_use]
    pub fn choose(
        pods: &[Arc<Pod>],
        related: &[Arc<Pod>],
        count: usize,
        now: Timestamp,
    ) -> Vec<Arc<Pod>> {
        let pods = Summarized::new(pods);
        pods.originals(&select(
            &pods.summaries,
            &summarize_all(related),
            count,
            now,
        ))
    }
}

pub(crate) mod in_disruption_budget {
    use super::*;
    use crate::disruption::budget::compute_status;

    /// The status of a PDB with these pods out of `expected`, and when to requeue it.
    #[must_use]
    pub fn status(
        budget: &PodDisruptionBudget,
        pods: &[Arc<Pod>],
        expected: i32,
        now: Timestamp,
    ) -> (PodDisruptionBudgetStatus, Option<Duration>) {
        compute_status(budget, &summarize_all(pods), expected, now)
    }
}

pub(crate) mod in_endpoints_subsets {
    use super::*;
    use crate::endpoints::subsets::{Subsets, build};

    /// The subsets of the pods that a Service selects.
    #[must_use]
    pub fn of(service: &Service, pods: &[Arc<Pod>]) -> Subsets {
        build(service, &summarize_all(pods))
    }
}

pub(crate) mod in_daemon_set_plan {
    use super::*;
    use crate::daemon_set::plan::{DaemonSetView, PodActions, target_node};

    /// The pods that a reconcile creates and deletes.
    #[derive(Clone, Debug, Default, PartialEq)]
    pub struct Plan {
        /// The names of the nodes that need a pod.
        pub create: Vec<String>,
        /// The pods to delete.
        pub delete: Vec<Arc<Pod>>,
    }

    impl Plan {
        /// Whether there is nothing to do.
        #[must_use]
        pub fn is_empty(&self) -> bool {
            self.create.is_empty() && self.delete.is_empty()
        }
    }

    /// A DaemonSet with the nodes and its pods, as one reconcile sees them.
    #[derive(Debug)]
    pub struct DaemonSetState<'a> {
        spec: &'a DaemonSetSpec,
        nodes: &'a [Arc<Node>],
        pods: Summarized<'a>,
        hash: &'a str,
        now: Timestamp,
    }

    impl<'a> DaemonSetState<'a> {
        /// `hash` is that of the current revision.
        #[must_use]
        pub fn new(
            spec: &'a DaemonSetSpec,
            nodes: &'a [Arc<Node>],
            pods: &'a [Arc<Pod>],
            hash: &'a str,
            now: Timestamp,
        ) -> Self {
            Self {
                spec,
                nodes,
                pods: Summarized::new(pods),
                hash,
                now,
            }
        }

        /// The pods to create and delete regardless of their revision.
        #[must_use]
        pub fn missing_and_surplus(&self) -> Plan {
            self.plan(self.view().missing_and_surplus())
        }

        /// The next step of a rolling update.
        #[must_use]
        pub fn rolling(&self) -> Plan {
            self.plan(self.view().rolling())
        }

        /// The status of the DaemonSet.
        #[must_use]
        pub fn status(
            &self,
            old: Option<&DaemonSetStatus>,
            generation: Option<i64>,
        ) -> DaemonSetStatus {
            self.view().status(old, generation)
        }

        fn view(&self) -> DaemonSetView<'_> {
            let pods = &self.pods.summaries;
            DaemonSetView::new(self.spec, self.nodes, pods, self.hash, self.now)
        }

        fn plan(&self, actions: PodActions) -> Plan {
            Plan {
                create: actions.create,
                delete: self.pods.originals(&actions.delete),
            }
        }
    }

    /// The node that a pod is bound to, or was created for.
    #[must_use]
    pub fn target(pod: &Pod) -> Option<String> {
        target_node(&summarize(pod))
    }
}

pub(crate) mod in_job_pod {
    use super::*;
    use crate::job::pod::{finish_time, has_tracking_finalizer, is_failed};

    /// Whether a pod has the tracking finalizer.
    #[must_use]
    pub fn is_tracked(pod: &Pod) -> bool {
        has_tracking_finalizer(&summarize(pod))
    }

    /// The completion index of a pod.
    #[must_use]
    pub fn index(pod: &Pod) -> Option<i32> {
        summarize(pod).annotations.completion_index
    }

    /// Whether a pod counts as failed under the Job's `podReplacementPolicy`.
    #[must_use]
    pub fn has_failed(spec: &JobSpec, pod: &Pod) -> bool {
        is_failed(spec, &summarize(pod))
    }

    /// The earlier failures of a pod's index: those that count, and the ignored ones.
    #[must_use]
    pub fn failures(pod: &Pod) -> (i32, i32) {
        summarize(pod).annotations.index_failures
    }

    /// When a pod finished, or the closest time that is known.
    #[must_use]
    pub fn ended(pod: &Pod) -> Option<Timestamp> {
        pod.status
            .as_ref()
            .and_then(|_| finish_time(&summarize(pod)))
    }
}

pub(crate) mod in_job_policy {
    use super::*;
    use crate::job::policy::{Failure, evaluate};

    /// The action of the first `podFailurePolicy` rule that a failed pod matches.
    #[must_use]
    pub fn judge(spec: &JobSpec, pod: &Pod) -> Failure {
        evaluate(spec, &summarize(pod))
    }
}

pub(crate) mod in_job_state {
    use super::*;
    use crate::job::state::{JobView, Verdict};

    /// The pods that a reconcile creates and deletes.
    #[derive(Clone, Debug, Default, PartialEq)]
    pub struct Actions {
        /// Pods to create.
        pub create: Vec<Pod>,
        /// Pods to delete.
        pub delete: Vec<Arc<Pod>>,
        /// Whether the deleted pods do not count as failed.
        pub is_uncounted: bool,
        /// When to requeue the Job.
        pub next: Option<Duration>,
    }

    /// A Job and its pods, as one reconcile sees them.
    #[derive(Debug)]
    pub struct JobState<'a> {
        job: &'a Job,
        pods: Summarized<'a>,
        now: Timestamp,
    }

    impl<'a> JobState<'a> {
        /// `pods` are all that the Job controls.
        #[must_use]
        pub fn new(job: &'a Job, pods: &'a [Arc<Pod>], now: Timestamp) -> Self {
            let pods = Summarized::new(pods);
            Self { job, pods, now }
        }

        /// The pods to create and delete now.
        #[must_use]
        pub fn actions(&self) -> Actions {
            let actions = self.view().actions();
            Actions {
                create: actions.create,
                delete: self.pods.originals(&actions.delete),
                is_uncounted: actions.is_uncounted,
                next: actions.next,
            }
        }

        /// The status, and the pods whose finalizer can be removed once it is written.
        #[must_use]
        pub fn status(&self) -> (JobStatus, Vec<Arc<Pod>>) {
            let (status, counted) = self.view().status();
            (status, self.pods.originals(&counted))
        }

        /// The outcome of the Job; `None` while it is running.
        #[must_use]
        pub fn verdict(&self) -> Option<Verdict> {
            self.view().verdict()
        }

        fn view(&self) -> JobView<'_> {
            JobView::new(self.job, &self.pods.summaries, self.now)
        }
    }
}

pub(crate) mod in_stateful_set_claims {
    use super::*;
    use crate::stateful_set::claims::{for_pod, with_retention_owner};

    /// The PVCs that a pod needs.
    #[must_use]
    pub fn of(set: &StatefulSet, pod: &Pod) -> Vec<PersistentVolumeClaim> {
        for_pod(set, pod.metadata())
    }

    /// The PVC with the owner that the retention policy requires; `None` if it is unchanged.
    #[must_use]
    pub fn owned(
        set: &StatefulSet,
        pod: &Pod,
        claim: &PersistentVolumeClaim,
    ) -> Option<PersistentVolumeClaim> {
        with_retention_owner(set, pod.metadata(), claim)
    }
}

pub(crate) mod in_stateful_set_pod {
    use super::*;
    use crate::history;
    use crate::stateful_set::pod::{has_identity, is_healthy, parse_ordinal};

    /// The ordinal in a pod's name, if the name belongs to this StatefulSet.
    #[must_use]
    pub fn ordinal(set: &StatefulSet, pod: &Pod) -> Option<i32> {
        parse_ordinal(set, &pod.name_any())
    }

    /// Whether a pod's name belongs to this StatefulSet.
    #[must_use]
    pub fn is_member(set: &StatefulSet, pod: &Pod) -> bool {
        ordinal(set, pod).is_some()
    }

    /// The name of the revision that a pod was created from.
    #[must_use]
    pub fn revision(pod: &Pod) -> &str {
        pod.labels().get(history::HASH).map_or("", String::as_str)
    }

    /// Whether a pod is available and not terminating.
    #[must_use]
    pub fn is_available(set: &StatefulSet, pod: &Pod, now: Timestamp) -> bool {
        is_healthy(set, &summarize(pod), now)
    }

    /// Whether a pod has the name label and the PVCs of its ordinal.
    #[must_use]
    pub fn is_correct(set: &StatefulSet, pod: &Pod) -> bool {
        has_identity(set, &summarize(pod))
    }
}

pub(crate) mod in_stateful_set_plan {
    use super::*;
    use crate::stateful_set::plan::{PodAction, StatefulSetView};
    use crate::stateful_set::pod::correct;

    /// One step of a StatefulSet reconcile.
    #[derive(Clone, Debug, PartialEq)]
    pub enum Step {
        /// Create this pod and its PVCs.
        Create(Pod),
        /// Delete this pod.
        Delete(Arc<Pod>),
        /// Update the pod's identity labels and volumes.
        Correct(Pod),
        /// Create the pod's missing PVCs.
        Claims(Arc<Pod>),
    }

    /// A StatefulSet with its pods and its current and update revisions, as one reconcile sees them.
    #[derive(Debug)]
    pub struct StatefulSetState<'a> {
        set: &'a StatefulSet,
        revisions: [&'a ControllerRevision; 2],
        pods: Summarized<'a>,
        now: Timestamp,
    }

    impl<'a> StatefulSetState<'a> {
        /// `revisions` are the current and the update revision.
        #[must_use]
        pub fn new(
            set: &'a StatefulSet,
            revisions: [&'a ControllerRevision; 2],
            pods: &'a [Arc<Pod>],
            now: Timestamp,
        ) -> Self {
            Self {
                set,
                revisions,
                pods: Summarized::new(pods),
                now,
            }
        }

        /// The next steps, as the `podManagementPolicy` allows.
        #[must_use]
        pub fn steps(&self) -> Vec<Step> {
            let steps = self.view().steps().into_iter().map(|action| match action {
                PodAction::Create(pod) => Step::Create(*pod),
                PodAction::Delete(pod) => Step::Delete(self.pods.original(&pod)),
                PodAction::Claims(pod) => Step::Claims(self.pods.original(&pod)),
                PodAction::Correct(pod) => {
                    let mut pod = Pod::clone(&self.pods.original(&pod));
                    correct(self.set, &mut pod);
                    Step::Correct(pod)
                }
            });
            steps.collect()
        }

        /// The status of the StatefulSet.
        #[must_use]
        pub fn status(&self) -> StatefulSetStatus {
            self.view().status()
        }

        fn view(&self) -> StatefulSetView<'_> {
            StatefulSetView::new(self.set, self.revisions, &self.pods.summaries, self.now)
        }
    }
}
