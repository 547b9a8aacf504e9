# A git server with the repository http://git/cgi-bin/git/site.
apiVersion: apps/v1
kind: Deployment
metadata: {name: git}
spec:
  selector: {matchLabels: {app: git}}
  template:
    metadata: {labels: {app: git}}
    spec:
      containers:
      - name: git
        image: git:test
        workingDir: /srv/site
        command:
        - sh
        - -ec
        - |
          git init --initial-branch=main
          git config user.name test
          git config user.email test@apps.test
          git commit --allow-empty --message=start
          mkdir /srv/cgi-bin
          printf '#!/bin/sh\nexec git http-backend\n' | install /dev/stdin /srv/cgi-bin/git
          GIT_PROJECT_ROOT=/srv GIT_HTTP_EXPORT_ALL=1 exec busybox httpd -f -h /srv
        startupProbe: {tcpSocket: {port: 80}, periodSeconds: 1, failureThreshold: 100}
---
apiVersion: v1
kind: Service
metadata: {name: git}
spec:
  selector: {app: git}
  ports: [{port: 80}]
