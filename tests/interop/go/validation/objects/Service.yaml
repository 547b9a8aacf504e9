- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    type: ClusterIP
    clusterIP: 10.0.0.1
    clusterIPs: [10.0.0.1, "fd00::1"]
    ipFamilies: [IPv4, IPv6]
    ipFamilyPolicy: RequireDualStack
    selector: {app: a}
    ports: [{name: a, port: 80, protocol: TCP, targetPort: http, appProtocol: http}, {name: b, port: 81, targetPort: 8080}]
    externalIPs: [192.0.2.1]
    sessionAffinity: ClientIP
    sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
    internalTrafficPolicy: Local
    trafficDistribution: PreferClose
- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec:
    type: LoadBalancer
    clusterIP: 10.0.0.1
    clusterIPs: [10.0.0.1]
    ipFamilies: [IPv4]
    ipFamilyPolicy: SingleStack
    ports: [{name: a, port: 10250, nodePort: 30000}, {name: b, port: 81, protocol: UDP, nodePort: 30001}]
    externalTrafficPolicy: Local
    healthCheckNodePort: 30002
    allocateLoadBalancerNodePorts: true
    loadBalancerClass: example.com/a
    loadBalancerIP: 192.0.2.1
    loadBalancerSourceRanges: [" 10.0.0.0/8", "fd00::/64"]
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1, ipMode: VIP, ports: [{port: 80, protocol: TCP}]}, {hostname: a.example.com}]}}
- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1", annotations: {service.kubernetes.io/topology-mode: Auto, service.kubernetes.io/topology-aware-hints: Auto}}
  spec: {clusterIP: None, clusterIPs: [None], ipFamilies: [IPv4], sessionAffinity: ClientIP, externalIPs: [192.0.2.1], loadBalancerIP: 192.0.2.1, externalName: a}
- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1", annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: "10.0.0.0/8, 10.1.0.0/16"}}
  spec: {type: LoadBalancer, ports: [{port: 80}]}
- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {type: ExternalName, externalName: a.example.com., externalIPs: [192.0.2.1]}
- apiVersion: v1
  kind: Service
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {type: NodePort, ports: [{port: 80, nodePort: 30000}], trafficDistribution: PreferSameNode}
