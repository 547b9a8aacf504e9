# A StatefulSet with what the charts of databases and queues have in common.
apiVersion: v1
kind: ServiceAccount
metadata: {name: "${NAME}"}
---
apiVersion: v1
kind: Service
metadata: {name: "${NAME}"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: "${NAME}"}
  ports: [{name: main, port: ${PORT}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: "${NAME}"}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: "${NAME}"}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: "${NAME}"}
spec:
  serviceName: ${NAME}
  replicas: ${REPLICAS}
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: "${NAME}"}}
  template:
    metadata: {labels: {app: "${NAME}"}}
    spec:
      serviceAccountName: ${NAME}
      enableServiceLinks: false
      securityContext:
        {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        labelSelector: {matchLabels: {app: "${NAME}"}}
      containers:
      - name: ${NAME}
        image: ${NAME}:test
        command: [bash, -eu, /config/start.sh]
        workingDir: /data
        env:
        - {name: HOME, value: /data}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        readinessProbe: {tcpSocket: {port: ${PORT}}, periodSeconds: 2, timeoutSeconds: 10}
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: data, mountPath: /data}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - {name: config, configMap: {name: "${NAME}"}}
      - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
