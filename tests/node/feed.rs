//! Who may read the node feed.

use harness::netns;

use crate::up::Up;

const SCRIPT: &str = r#"<<< subscribe
kubectl get --as="$1" --raw "/apis/internal.pintle.io/v1/nodefeed?watch=true&timeoutSeconds=1$2" > frames && test -s frames
>>>
$~ sh subscribe system:kube-proxy
$ kubectl create clusterrole most --verb=watch --resource=services,endpointslices,namespaces
* created
$ kubectl create clusterrole one-node --verb=watch --resource=nodes --resource-name=one
* created
$ kubectl create clusterrole all-nodes --verb=watch --resource=nodes
* created
$ for role in most one-node all-nodes; do kubectl create clusterrolebinding $role --clusterrole=$role --user=reader; done
* created
* created
* created
$~ sh subscribe reader
$ kubectl delete clusterrolebinding all-nodes
* deleted
# The feed has all Nodes, whatever the selector says.
$~ sh subscribe reader '&fieldSelector=metadata.name=one'
* User "reader" cannot watch resource "nodes" *
! 1
# An object from the feed cannot replace the whole one.
<<< projected.json
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default", "resourceVersion": "projected"}}
>>>
$ kubectl replace --raw /api/v1/namespaces/default -f projected.json
*projected*
! 1"#;

mod long {
    use super::*;

    #[test]
    fn the_feed_needs_the_permission_to_watch_each_of_its_kinds() {
        if netns::isolate().unwrap() {
            Up::start(&[]).run(SCRIPT);
        }
    }
}
