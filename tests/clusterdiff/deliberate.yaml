# Facts in which Pintle may differ from the recording. docs/reference/differences.md lists them for users.

# containerd 1.6 does not report a container's user; 2.0 does.
- scenarios: ['*']
  facts: [Pod/*.containers.*.user]

# InPlacePodLevelResourcesVerticalScaling, which Kubernetes 1.34 lacks, adds the pod's own resources to its status.
- scenarios: ['*']
  facts: [Pod/a.allocatedResources.*, Pod/a.resources.*]

# Kubernetes 1.34 warns of a missing pull secret although it pulls nothing (kubernetes/kubernetes#138432).
- scenarios: [environment/read-only-root-and-missing-pull-secret]
  facts: [events.Pod/a.FailedToRetrieveImagePullSecret]

# Kubernetes 1.34 gives an HPA no generation (kubernetes/kubernetes#138228).
- scenarios: [autoscaler]
  facts: [HorizontalPodAutoscaler/*.metadata.generation, HorizontalPodAutoscaler/*.observedGeneration]

# Kubernetes 1.34 keeps the start time of a suspended Job (kubernetes/kubernetes#135104).
- scenarios: [job/suspend-*, random]
  facts: [Job/work.startTime]

# Kubernetes 1.34 never completes an OnDelete update (kubernetes/kubernetes#136833).
- scenarios: [stateful-set/on-delete]
  facts: [StatefulSet/db.currentReplicas=2, StatefulSet/db.currentRevision=db-rev2]

# After a NoSchedule taint, Kubernetes leaves a DaemonSet's status stale until something else changes.
- scenarios: [daemon-set/cordoned-and-tainted-nodes]
  facts: [DaemonSet/agent.*Scheduled=2, DaemonSet/agent.number*=2, DaemonSet/agent.numberMisscheduled=0]

# Kubernetes forgets the previous run of a finished container when it removes that run.
- scenarios: [init/retried, lifecycle/on-failure-retries, termination/deleted-in-a-crash-loop]
  facts: [Pod/a.containers.*.lastState, logs.a.*.previous]

# Kubernetes 1.34 reports nothing of a pod's sandbox until its postStart hooks have returned (kubernetes/kubernetes#134660).
- scenarios: [termination/post-start-blocks-later-containers]
  facts: [Pod/a.conditions.PodReadyToStartContainers, Pod/a.podIP*]

# A pod that fails before its containers were created is unready because of PodFailed, like any other failed pod.
- scenarios: [init/deleted-midway, termination/deleted-before-it-starts, volumes/deleted-while-waiting]
  facts: [Pod/a.conditions.*Ready=False PodFailed]

# A deletion does not wait for a postStart hook, which may never return.
- scenarios: [termination/deleted-during-post-start]
  facts: [files.log=start | hook | TERM]

# With containerd 1.6, an exec probe does not time out while a child of it lives.
- scenarios: [probes/timed-out-ones-do-not-pile-up]
  facts: [events.Pod/a.Unhealthy]

# Kubernetes does not observe the generation that the deletion of a finished pod makes.
- scenarios: [termination/no-pre-stop-after-an-exit]
  facts: [Pod/a.observedGeneration=2]

# A restarted kubelet neither repeats a startup probe that has passed, nor drops the IPs of finished pods.
- scenarios: [node-faults/kubelet-restarts-with-startup-probes, node-faults/kubelet-keeps-finished-pods]
  facts: [files.repeated, Pod/*.podIP*]

# A static pod that refers to an API object does not run either, but an Event says why.
- scenarios: [lifecycle/static-pod-refers-to-a-secret]
  facts: [events.Pod/a-node.FailedMount]

# containerd ends a session with its first stream, or blocks on one that is not read. Pintle treats each on its own.
- scenarios: [streams/ends]
  instead:
    files.attach-client-s*: complete, exit 0
    files.attach-program-stalled.*: complete, exit 0
    files.cp-upload-to-a-missing-directory.*: exit 1
    files.exec-client-gone-with-unread-output.*: connection closed, command finishes
    files.exec-command-closes-its-input.*: complete, exit 0
    files.exec-command-closes-its-output.*: complete, exit 3
    files.exec-command-gone-from-a-full-terminal.*: close 1000
    files.exec-command-gone-with-unread-input.*: complete, exit 3
    files.exec-command-leaves-a-daemon.*: complete, exit 0

# Pintle probes a client whose input stalls, which shows its departure.
- scenarios: [streams/ends]
  instead:
    files.*-client-gone-with-unread-input.*: connection closed
    files.forward-kubectl-gone-with-unread-input.*: connection closed, pod released
    files.leftovers: none

# kubectl reports a half close and a full one alike. containerd cuts the response off, and Pintle waits for the pod.
- scenarios: [streams/ends]
  instead:
    files.forward-client-gone-from-a-silent-server.*: pod held, forwards on
    files.forward-client-half-closed.*: complete

# Kubernetes ends a broken stream as if it were complete.
- scenarios: [streams/outages]
  instead:
    files.*-killed-in-attach.websocket: truncated, exit 1
    files.*-killed-in-exec.websocket: truncated, exit 1
    files.kubelet-killed-in-logs.http: truncated, exit 1
    files.runtime-killed-in-logs.http: complete, exit 0

# On both sides, kubectl reports the short archive or the killed tar, whichever it sees first.
- scenarios: [streams/ends]
  facts: [files.cp-client-stalled-and-pod-gone.*=exit 1]

# A node that has just started may be reached through its tunnel, which has pings of its own.
- scenarios: [streams/outages]
  facts: ['files.*-keepalives=API server to client, kubelet to API server']
