package main

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	"k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	devicesv1 "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/kubernetes/pkg/apis/apps"
	"k8s.io/kubernetes/pkg/apis/batch"
	"k8s.io/kubernetes/pkg/apis/certificates"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/flowcontrol"
	"k8s.io/kubernetes/pkg/apis/networking"
	"k8s.io/kubernetes/pkg/apis/policy"
	"k8s.io/kubernetes/pkg/apis/rbac"
	devices "k8s.io/kubernetes/pkg/apis/resource"
	"k8s.io/kubernetes/pkg/apis/storage"
	"k8s.io/kubernetes/pkg/apis/storagemigration"
)

// Upstream's own structs that errors show, beside the types of the API that they are made of.
var shown = [][2]reflect.Type{
	{reflect.TypeFor[core.PodSpec](), reflect.TypeFor[v1.PodSpec]()},
	{reflect.TypeFor[core.EphemeralContainer](), reflect.TypeFor[v1.EphemeralContainer]()},
	{reflect.TypeFor[core.PersistentVolumeSource](), reflect.TypeFor[v1.PersistentVolumeSource]()},
	{reflect.TypeFor[core.PersistentVolumeClaimSpec](), reflect.TypeFor[v1.PersistentVolumeClaimSpec]()},
	{reflect.TypeFor[core.VolumeNodeAffinity](), reflect.TypeFor[v1.VolumeNodeAffinity]()},
	{reflect.TypeFor[core.PodIP](), reflect.TypeFor[v1.PodIP]()},
	{reflect.TypeFor[core.HostIP](), reflect.TypeFor[v1.HostIP]()},
	{reflect.TypeFor[core.PersistentVolumeClaim](), reflect.TypeFor[v1.PersistentVolumeClaim]()},
	{reflect.TypeFor[core.PodTemplateSpec](), reflect.TypeFor[v1.PodTemplateSpec]()},
	{reflect.TypeFor[core.ScopeSelector](), reflect.TypeFor[v1.ScopeSelector]()},
	{reflect.TypeFor[batch.PodFailurePolicy](), reflect.TypeFor[batchv1.PodFailurePolicy]()},
	{reflect.TypeFor[batch.SuccessPolicy](), reflect.TypeFor[batchv1.SuccessPolicy]()},
	{reflect.TypeFor[storage.CSINodeDriver](), reflect.TypeFor[storagev1.CSINodeDriver]()},
	{reflect.TypeFor[apps.DeploymentStrategy](), reflect.TypeFor[appsv1.DeploymentStrategy]()},
	{reflect.TypeFor[apps.DaemonSetUpdateStrategy](), reflect.TypeFor[appsv1.DaemonSetUpdateStrategy]()},
	{reflect.TypeFor[apps.StatefulSetUpdateStrategy](), reflect.TypeFor[appsv1.StatefulSetUpdateStrategy]()},
	{reflect.TypeFor[core.Taint](), reflect.TypeFor[v1.Taint]()},
	{reflect.TypeFor[core.ServicePort](), reflect.TypeFor[v1.ServicePort]()},
	{reflect.TypeFor[core.NodeAddress](), reflect.TypeFor[v1.NodeAddress]()},
	{reflect.TypeFor[core.NodeConfigSource](), reflect.TypeFor[v1.NodeConfigSource]()},
	{reflect.TypeFor[core.EventSource](), reflect.TypeFor[v1.EventSource]()},
	{reflect.TypeFor[batch.UncountedTerminatedPods](), reflect.TypeFor[batchv1.UncountedTerminatedPods]()},
	{reflect.TypeFor[policy.PodDisruptionBudgetSpec](), reflect.TypeFor[policyv1.PodDisruptionBudgetSpec]()},
	{reflect.TypeFor[rbac.RoleRef](), reflect.TypeFor[rbacv1.RoleRef]()},
	{reflect.TypeFor[flowcontrol.FlowSchemaSpec](), reflect.TypeFor[flowcontrolv1.FlowSchemaSpec]()},
	{reflect.TypeFor[flowcontrol.PriorityLevelConfigurationSpec](), reflect.TypeFor[flowcontrolv1.PriorityLevelConfigurationSpec]()},
	{reflect.TypeFor[networking.ServiceCIDRSpec](), reflect.TypeFor[networkingv1.ServiceCIDRSpec]()},
	{reflect.TypeFor[certificates.PodCertificateRequestSpec](), reflect.TypeFor[certificatesv1.PodCertificateRequestSpec]()},
	{reflect.TypeFor[certificates.CertificateSigningRequestCondition](), reflect.TypeFor[certificatesv1.CertificateSigningRequestCondition]()},
	{reflect.TypeFor[devices.ResourceClaimTemplateSpec](), reflect.TypeFor[devicesv1.ResourceClaimTemplateSpec]()},
	{reflect.TypeFor[storagemigration.StorageVersionMigrationSpec](), reflect.TypeFor[storagemigrationv1.StorageVersionMigrationSpec]()},
	{reflect.TypeFor[devicesv1.DeviceRequest](), reflect.TypeFor[devicesv1.DeviceRequest]()},
	{reflect.TypeFor[devicesv1.ResourceClaimConsumerReference](), reflect.TypeFor[devicesv1.ResourceClaimConsumerReference]()},
	{reflect.TypeFor[devicesv1.AllocatedDeviceStatus](), reflect.TypeFor[devicesv1.AllocatedDeviceStatus]()},
	{reflect.TypeFor[devicesv1.DeviceCounterConsumption](), reflect.TypeFor[devicesv1.DeviceCounterConsumption]()},
	{reflect.TypeFor[devicesv1.CounterSet](), reflect.TypeFor[devicesv1.CounterSet]()},
	{reflect.TypeFor[metav1.Condition](), reflect.TypeFor[metav1.Condition]()},
}

// Prints a type a line: its name, then its fields in the order of the struct. Of a field: the name that is shown,
// the name in the API, what is shown if it is not there (nothing: `null`; `-`: it is left out), and the type of
// the objects in it (after `{}` in a map). The name in the API is a path if the field lies deeper there.
func printTypes(out io.Writer) {
	lines := map[string]string{}
	for _, pair := range shown {
		describe(pair[0], pair[1], lines)
	}
	names := []string{}
	for name := range lines {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		fmt.Fprintln(out, name+lines[name])
	}
}

// Versioned types have the prefix `v1.`.
func typeName(of reflect.Type) string {
	if strings.HasPrefix(of.PkgPath(), "k8s.io/api/") {
		return "v1." + of.Name()
	}
	return of.Name()
}

func describe(own, api reflect.Type, lines map[string]string) {
	if _, known := lines[typeName(own)]; known {
		return
	}
	lines[typeName(own)] = ""
	lines[typeName(own)] = fields(own, api, "", lines)
}

func fields(own, api reflect.Type, under string, lines map[string]string) string {
	line := ""
	for i := range own.NumField() {
		field := own.Field(i)
		of, found := api.FieldByName(field.Name)
		if field.Name == "TypeMeta" {
			continue
		}
		if !found {
			// Only the internal struct has it, so it is always empty.
			if field.Type.Kind() == reflect.Slice {
				line += fmt.Sprintf(" %s,-,,", field.Name)
			}
			continue
		}
		if field.Anonymous {
			inner := under
			if name, _, _ := strings.Cut(of.Tag.Get("json"), ","); name != "" {
				inner += name + "/"
			}
			line += fields(field.Type, of.Type, inner, lines)
			continue
		}
		key, options, _ := strings.Cut(of.Tag.Get("json"), ",")
		name, zero := field.Name, ""
		if tag, ownOptions, tagged := strings.Cut(field.Tag.Get("json"), ","); tag != "" {
			name, options = tag, ownOptions
			if tagged && strings.Contains(options, "omit") {
				zero = "-"
			}
		}
		inner, innerAPI := field.Type, of.Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice || inner.Kind() == reflect.Map {
			inner, innerAPI = inner.Elem(), innerAPI.Elem()
		}
		if zero == "" {
			switch {
			case field.Type == reflect.TypeFor[resource.Quantity]():
				zero = `"0"`
			case field.Type == reflect.TypeFor[intstr.IntOrString]():
				zero = "0"
			case field.Type.Kind() == reflect.String:
				zero = `""`
			case field.Type.Kind() == reflect.Bool:
				zero = "false"
			case field.Type.Kind() == reflect.Int32 || field.Type.Kind() == reflect.Int64:
				zero = "0"
			case field.Type == reflect.TypeFor[metav1.Time]() || field.Type == reflect.TypeFor[runtime.RawExtension]():
			case field.Type.Kind() == reflect.Struct:
				zero = "{}"
			}
		}
		kind := ""
		leaf := inner == reflect.TypeFor[resource.Quantity]() || inner == reflect.TypeFor[intstr.IntOrString]() || inner == reflect.TypeFor[metav1.Time]() ||
			inner == reflect.TypeFor[runtime.RawExtension]()
		if inner.Kind() == reflect.Struct && !leaf {
			kind = typeName(inner)
			if field.Type.Kind() == reflect.Map {
				kind = "{}" + kind
			}
			describe(inner, innerAPI, lines)
		}
		line += fmt.Sprintf(" %s,%s,%s,%s", name, under+key, zero, kind)
	}
	return line
}
