apiVersion: v1
kind: ConfigMap
metadata: {name: rsyslog}
data:
  shipper.conf: |
    global(workDirectory="/tmp")
    module(load="imfile")
    input(type="imfile" file="/var/log/containers/*.log" tag="container" addMetadata="on" ruleset="ship")
    template(name="line" type="string" string="%$!metadata!filename% %msg%\n")
    ruleset(name="ship") {
      action(type="omfwd" target="collector" port="514" protocol="tcp" template="line"
             action.resumeRetryCount="-1" action.resumeInterval="1")
    }
  collector.conf: |
    module(load="imtcp")
    input(type="imtcp" port="514")
    template(name="line" type="string" string="%rawmsg%\n")
    action(type="omfile" file="/tmp/collected" template="line")
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: shipper}
spec:
  selector: {matchLabels: {app: shipper}}
  template:
    metadata: {labels: {app: shipper}}
    spec:
      containers:
      - name: rsyslog
        image: apps.test/rsyslog:1
        command: [rsyslogd, -n, -iNONE, -f/config/shipper.conf]
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: logs, mountPath: /var/log, readOnly: true}
      volumes:
      - {name: config, configMap: {name: rsyslog}}
      - {name: logs, hostPath: {path: /var/log}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: collector}
spec:
  selector: {matchLabels: {app: collector}}
  template:
    metadata: {labels: {app: collector}}
    spec:
      containers:
      - name: rsyslog
        image: apps.test/rsyslog:1
        command: [rsyslogd, -n, -iNONE, -f/config/collector.conf]
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: rsyslog}}]
---
apiVersion: v1
kind: Service
metadata: {name: collector}
spec:
  selector: {app: collector}
  ports: [{port: 514}]
