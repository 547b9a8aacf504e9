# shellcheck shell=bash
go_module=$recipe/src
conda seaweedfs=4.18
go_program github.com/vmware-tanzu/velero/cmd/velero /velero '-X github.com/vmware-tanzu/velero/pkg/buildinfo.Version=v1.18.3'
go_program github.com/vmware-tanzu/velero/cmd/velero-restore-helper /velero-restore-helper
go_program github.com/vmware-tanzu/velero-plugin-for-aws/velero-plugin-for-aws /opt/velero-plugin-for-aws
in_image sh -c 'echo cnb:x:1002:1000::/tmp: >>/etc/passwd'
image velero/velero:v1.18.3 1002:1000 /velero
image velero/velero-plugin-for-aws:v1.14.3 65532:65532 cp /opt/velero-plugin-for-aws /target
image library/notes:test
