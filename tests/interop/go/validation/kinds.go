package main

import (
	"context"
	"embed"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/registry/rest"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	_ "k8s.io/kubernetes/pkg/apis/admissionregistration/install"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	_ "k8s.io/kubernetes/pkg/apis/autoscaling/install"
	_ "k8s.io/kubernetes/pkg/apis/batch/install"
	_ "k8s.io/kubernetes/pkg/apis/certificates/install"
	_ "k8s.io/kubernetes/pkg/apis/coordination/install"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	_ "k8s.io/kubernetes/pkg/apis/discovery/install"
	_ "k8s.io/kubernetes/pkg/apis/events/install"
	_ "k8s.io/kubernetes/pkg/apis/flowcontrol/install"
	_ "k8s.io/kubernetes/pkg/apis/networking/install"
	_ "k8s.io/kubernetes/pkg/apis/node/install"
	_ "k8s.io/kubernetes/pkg/apis/policy/install"
	_ "k8s.io/kubernetes/pkg/apis/rbac/install"
	_ "k8s.io/kubernetes/pkg/apis/resource/install"
	_ "k8s.io/kubernetes/pkg/apis/scheduling/install"
	_ "k8s.io/kubernetes/pkg/apis/storage/install"
	_ "k8s.io/kubernetes/pkg/apis/storagemigration/install"
	mutating "k8s.io/kubernetes/pkg/registry/admissionregistration/mutatingwebhookconfiguration"
	validating "k8s.io/kubernetes/pkg/registry/admissionregistration/validatingwebhookconfiguration"
	"k8s.io/kubernetes/pkg/registry/apps/controllerrevision"
	"k8s.io/kubernetes/pkg/registry/apps/daemonset"
	"k8s.io/kubernetes/pkg/registry/apps/deployment"
	"k8s.io/kubernetes/pkg/registry/apps/replicaset"
	"k8s.io/kubernetes/pkg/registry/apps/statefulset"
	autoscaler "k8s.io/kubernetes/pkg/registry/autoscaling/horizontalpodautoscaler"
	"k8s.io/kubernetes/pkg/registry/batch/cronjob"
	"k8s.io/kubernetes/pkg/registry/batch/job"
	csr "k8s.io/kubernetes/pkg/registry/certificates/certificates"
	"k8s.io/kubernetes/pkg/registry/certificates/clustertrustbundle"
	"k8s.io/kubernetes/pkg/registry/certificates/podcertificaterequest"
	"k8s.io/kubernetes/pkg/registry/coordination/lease"
	"k8s.io/kubernetes/pkg/registry/core/configmap"
	"k8s.io/kubernetes/pkg/registry/core/endpoint"
	"k8s.io/kubernetes/pkg/registry/core/event"
	"k8s.io/kubernetes/pkg/registry/core/limitrange"
	"k8s.io/kubernetes/pkg/registry/core/namespace"
	"k8s.io/kubernetes/pkg/registry/core/node"
	"k8s.io/kubernetes/pkg/registry/core/persistentvolume"
	"k8s.io/kubernetes/pkg/registry/core/persistentvolumeclaim"
	"k8s.io/kubernetes/pkg/registry/core/pod"
	"k8s.io/kubernetes/pkg/registry/core/podtemplate"
	"k8s.io/kubernetes/pkg/registry/core/replicationcontroller"
	"k8s.io/kubernetes/pkg/registry/core/resourcequota"
	"k8s.io/kubernetes/pkg/registry/core/secret"
	"k8s.io/kubernetes/pkg/registry/core/service"
	"k8s.io/kubernetes/pkg/registry/core/serviceaccount"
	"k8s.io/kubernetes/pkg/registry/discovery/endpointslice"
	"k8s.io/kubernetes/pkg/registry/flowcontrol/flowschema"
	prioritylevel "k8s.io/kubernetes/pkg/registry/flowcontrol/prioritylevelconfiguration"
	"k8s.io/kubernetes/pkg/registry/networking/ingress"
	"k8s.io/kubernetes/pkg/registry/networking/ingressclass"
	"k8s.io/kubernetes/pkg/registry/networking/ipaddress"
	"k8s.io/kubernetes/pkg/registry/networking/networkpolicy"
	"k8s.io/kubernetes/pkg/registry/networking/servicecidr"
	"k8s.io/kubernetes/pkg/registry/node/runtimeclass"
	budget "k8s.io/kubernetes/pkg/registry/policy/poddisruptionbudget"
	"k8s.io/kubernetes/pkg/registry/rbac/clusterrole"
	"k8s.io/kubernetes/pkg/registry/rbac/clusterrolebinding"
	"k8s.io/kubernetes/pkg/registry/rbac/role"
	"k8s.io/kubernetes/pkg/registry/rbac/rolebinding"
	"k8s.io/kubernetes/pkg/registry/resource/deviceclass"
	"k8s.io/kubernetes/pkg/registry/resource/devicetaintrule"
	"k8s.io/kubernetes/pkg/registry/resource/resourceclaim"
	"k8s.io/kubernetes/pkg/registry/resource/resourceclaimtemplate"
	"k8s.io/kubernetes/pkg/registry/resource/resourceslice"
	"k8s.io/kubernetes/pkg/registry/scheduling/priorityclass"
	"k8s.io/kubernetes/pkg/registry/storage/csidriver"
	"k8s.io/kubernetes/pkg/registry/storage/csinode"
	"k8s.io/kubernetes/pkg/registry/storage/csistoragecapacity"
	"k8s.io/kubernetes/pkg/registry/storage/storageclass"
	"k8s.io/kubernetes/pkg/registry/storage/volumeattachment"
	"k8s.io/kubernetes/pkg/registry/storage/volumeattributesclass"
	migration "k8s.io/kubernetes/pkg/registry/storagemigration/storagemigration"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/yaml"
)

//go:embed objects
var files embed.FS

// A kind, and how upstream's registry treats it.
type kind struct {
	name    string
	version schema.GroupVersion
	create  rest.RESTCreateStrategy
	// How its parts are updated; "" is the whole.
	parts   map[string]rest.RESTUpdateStrategy
	objects []any
}

func (k kind) object(g *generator) any { return pick(g, k.objects...) }

// What both makes and updates objects.
type strategy interface {
	rest.RESTCreateStrategy
	rest.RESTUpdateStrategy
}

// A kind whose objects lie in `objects/`.
func of(group, version, name string, whole strategy) kind {
	parts := map[string]rest.RESTUpdateStrategy{"": whole}
	return kind{name, schema.GroupVersion{Group: group, Version: version}, whole, parts, load(group, name)}
}

func (k kind) part(name string, how rest.RESTUpdateStrategy) kind {
	k.parts[name] = how
	return k
}

// Namespaces that all allow admin access to devices.
type adminNamespaces struct{ typedcorev1.NamespaceInterface }

func (adminNamespaces) Get(context.Context, string, metav1.GetOptions) (*corev1.Namespace, error) {
	labels := map[string]string{"resource.kubernetes.io/admin-access": "true"}
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Labels: labels}}, nil
}

var (
	allowAll        = authorizerfactory.NewAlwaysAllowAuthorizer()
	podCertificates = podcertificaterequest.NewStrategy()
	claims          = resourceclaim.NewStrategy(adminNamespaces{}, allowAll)
)

var kinds = []kind{
	of("", "v1", "Pod", pod.Strategy).part("status", pod.StatusStrategy).
		part("ephemeralcontainers", pod.EphemeralContainersStrategy).part("resize", pod.ResizeStrategy),
	of("", "v1", "PodTemplate", podtemplate.Strategy),
	of("", "v1", "ReplicationController", replicationcontroller.Strategy).part("status", replicationcontroller.StatusStrategy),
	of("", "v1", "PersistentVolume", persistentvolume.Strategy).part("status", persistentvolume.StatusStrategy),
	of("", "v1", "PersistentVolumeClaim", persistentvolumeclaim.Strategy).part("status", persistentvolumeclaim.StatusStrategy),
	of("", "v1", "LimitRange", limitrange.Strategy),
	of("", "v1", "ResourceQuota", resourcequota.Strategy).part("status", resourcequota.StatusStrategy),
	of("admissionregistration.k8s.io", "v1", "MutatingWebhookConfiguration", mutating.Strategy),
	of("admissionregistration.k8s.io", "v1", "ValidatingWebhookConfiguration", validating.Strategy),
	of("apps", "v1", "DaemonSet", daemonset.Strategy).part("status", daemonset.StatusStrategy),
	of("apps", "v1", "Deployment", deployment.Strategy).part("status", deployment.StatusStrategy),
	of("apps", "v1", "ReplicaSet", replicaset.Strategy).part("status", replicaset.StatusStrategy),
	of("apps", "v1", "StatefulSet", statefulset.Strategy).part("status", statefulset.StatusStrategy),
	of("autoscaling", "v2", "HorizontalPodAutoscaler", autoscaler.Strategy).part("status", autoscaler.StatusStrategy),
	of("batch", "v1", "CronJob", cronjob.Strategy).part("status", cronjob.StatusStrategy),
	of("batch", "v1", "Job", job.Strategy).part("status", job.StatusStrategy),
	of("storage.k8s.io", "v1", "CSIDriver", csidriver.Strategy),
	of("storage.k8s.io", "v1", "CSINode", csinode.Strategy).part("status", csinode.StatusStrategy),
	of("storage.k8s.io", "v1", "CSIStorageCapacity", csistoragecapacity.Strategy),
	of("storage.k8s.io", "v1", "StorageClass", storageclass.Strategy),
	of("storage.k8s.io", "v1", "VolumeAttachment", volumeattachment.Strategy).part("status", volumeattachment.StatusStrategy),
	of("storage.k8s.io", "v1", "VolumeAttributesClass", volumeattributesclass.Strategy),
	of("", "v1", "ConfigMap", configmap.Strategy),
	of("", "v1", "Endpoints", endpoint.Strategy),
	of("", "v1", "Event", event.Strategy),
	of("", "v1", "Namespace", namespace.Strategy).part("status", namespace.StatusStrategy).part("finalize", namespace.FinalizeStrategy),
	of("", "v1", "Node", node.Strategy).part("status", node.StatusStrategy),
	of("", "v1", "Secret", secret.Strategy),
	of("", "v1", "Service", service.Strategy).part("status", service.StatusStrategy),
	of("", "v1", "ServiceAccount", serviceaccount.Strategy),
	of("apps", "v1", "ControllerRevision", controllerrevision.Strategy),
	of("certificates.k8s.io", "v1", "CertificateSigningRequest", csr.Strategy).part("status", csr.StatusStrategy).part("approval", csr.ApprovalStrategy),
	of("certificates.k8s.io", "v1", "ClusterTrustBundle", clustertrustbundle.Strategy),
	of("certificates.k8s.io", "v1", "PodCertificateRequest", podCertificates).part("status", podcertificaterequest.NewStatusStrategy(podCertificates, allowAll, clocktesting.NewFakePassiveClock(now))),
	of("coordination.k8s.io", "v1", "Lease", lease.Strategy),
	of("discovery.k8s.io", "v1", "EndpointSlice", endpointslice.Strategy),
	of("events.k8s.io", "v1", "Event", event.Strategy),
	of("flowcontrol.apiserver.k8s.io", "v1", "FlowSchema", flowschema.Strategy).part("status", flowschema.StatusStrategy),
	of("flowcontrol.apiserver.k8s.io", "v1", "PriorityLevelConfiguration", prioritylevel.Strategy).part("status", prioritylevel.StatusStrategy),
	of("networking.k8s.io", "v1", "Ingress", ingress.Strategy).part("status", ingress.StatusStrategy),
	of("networking.k8s.io", "v1", "IngressClass", ingressclass.Strategy),
	of("networking.k8s.io", "v1", "IPAddress", ipaddress.Strategy),
	of("networking.k8s.io", "v1", "NetworkPolicy", networkpolicy.Strategy),
	of("networking.k8s.io", "v1", "ServiceCIDR", servicecidr.Strategy).part("status", servicecidr.StatusStrategy),
	of("node.k8s.io", "v1", "RuntimeClass", runtimeclass.Strategy),
	of("policy", "v1", "PodDisruptionBudget", budget.Strategy).part("status", budget.StatusStrategy),
	of("rbac.authorization.k8s.io", "v1", "ClusterRole", clusterrole.Strategy),
	of("rbac.authorization.k8s.io", "v1", "ClusterRoleBinding", clusterrolebinding.Strategy),
	of("rbac.authorization.k8s.io", "v1", "Role", role.Strategy),
	of("rbac.authorization.k8s.io", "v1", "RoleBinding", rolebinding.Strategy),
	of("resource.k8s.io", "v1", "DeviceClass", deviceclass.Strategy),
	of("resource.k8s.io", "v1", "DeviceTaintRule", devicetaintrule.Strategy).part("status", devicetaintrule.StatusStrategy),
	of("resource.k8s.io", "v1", "ResourceClaim", claims).part("status", resourceclaim.NewStatusStrategy(claims)),
	of("resource.k8s.io", "v1", "ResourceClaimTemplate", resourceclaimtemplate.NewStrategy(adminNamespaces{})),
	of("resource.k8s.io", "v1", "ResourceSlice", resourceslice.Strategy),
	of("scheduling.k8s.io", "v1", "PriorityClass", priorityclass.Strategy),
	of("storagemigration.k8s.io", "v1", "StorageVersionMigration", migration.Strategy).part("status", migration.StatusStrategy),
}

// The objects of a kind.
func load(group, name string) []any {
	if group == "events.k8s.io" {
		name = "events." + name
	}
	content, err := files.ReadFile("objects/" + name + ".yaml")
	if err != nil {
		fail(err)
	}
	var objects []any
	if err := yaml.Unmarshal(withCertificates(content), &objects); err != nil {
		fail(err)
	}
	return objects
}
