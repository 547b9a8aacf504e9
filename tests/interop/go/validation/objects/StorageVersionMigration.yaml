- apiVersion: storagemigration.k8s.io/v1
  kind: StorageVersionMigration
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {resource: {group: apps, resource: deployments}}
- apiVersion: storagemigration.k8s.io/v1
  kind: StorageVersionMigration
  metadata: {name: a, resourceVersion: "1"}
  spec: {resource: {group: apps, resource: deployments}}
  status: {resourceVersion: "1", conditions: [{type: Running, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Succeeded, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
- apiVersion: storagemigration.k8s.io/v1
  kind: StorageVersionMigration
  metadata: {name: a, resourceVersion: "1"}
  spec: {resource: {group: apps, resource: deployments}}
  status: {resourceVersion: "2", conditions: [{type: Failed, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Succeeded, status: "False", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
