// An operator on controller-runtime against servers that its envtest starts.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

const (
	hold  = "gardens.example.com/hold"
	limit = 90 * time.Second
)

var kind = schema.GroupVersionKind{Group: "gardens.example.com", Version: "v1", Kind: "Garden"}

// definition is that of the operator's own kind.
func definition() *apiextensionsv1.CustomResourceDefinition {
	of := func(kind string) apiextensionsv1.JSONSchemaProps {
		return apiextensionsv1.JSONSchemaProps{Type: kind}
	}
	spec, status := of("object"), of("object")
	spec.Properties = map[string]apiextensionsv1.JSONSchemaProps{"plants": of("integer")}
	status.Properties = map[string]apiextensionsv1.JSONSchemaProps{"planted": of("integer")}
	whole := of("object")
	whole.Properties = map[string]apiextensionsv1.JSONSchemaProps{"spec": spec, "status": status}
	return &apiextensionsv1.CustomResourceDefinition{
		ObjectMeta: metav1.ObjectMeta{Name: "gardens.gardens.example.com"},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: kind.Group,
			Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "gardens", Kind: kind.Kind},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: kind.Version, Served: true, Storage: true,
				Schema:       &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &whole},
				Subresources: &apiextensionsv1.CustomResourceSubresources{Status: &apiextensionsv1.CustomResourceSubresourceStatus{}},
			}},
		},
	}
}

func garden() *unstructured.Unstructured {
	made := &unstructured.Unstructured{}
	made.SetGroupVersionKind(kind)
	return made
}

// gardener keeps a config map for each garden and says in its status how many plants it has.
type gardener struct {
	client.Client
}

func (g gardener) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	found := garden()
	if err := g.Get(ctx, request.NamespacedName, found); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !found.GetDeletionTimestamp().IsZero() {
		if controllerutil.RemoveFinalizer(found, hold) {
			return ctrl.Result{}, g.Update(ctx, found)
		}
		return ctrl.Result{}, nil
	}
	if controllerutil.AddFinalizer(found, hold) {
		return ctrl.Result{}, g.Update(ctx, found)
	}
	plants, _, err := unstructured.NestedInt64(found.Object, "spec", "plants")
	if err != nil {
		return ctrl.Result{}, err
	}
	bed := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: found.GetName(), Namespace: found.GetNamespace()}}
	if _, err := controllerutil.CreateOrUpdate(ctx, g.Client, bed, func() error {
		bed.Data = map[string]string{"plants": fmt.Sprint(plants)}
		return controllerutil.SetControllerReference(found, bed, g.Scheme())
	}); err != nil {
		return ctrl.Result{}, err
	}
	before := found.DeepCopy()
	if err := unstructured.SetNestedField(found.Object, plants, "status", "planted"); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{}, g.Status().Patch(ctx, found, client.MergeFrom(before))
}

func eventually(ctx context.Context, what string, holds func(context.Context) (bool, error)) error {
	if err := wait.PollUntilContextTimeout(ctx, 20*time.Millisecond, limit, true, holds); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func run(ctx context.Context) error {
	environment := &envtest.Environment{CRDs: []*apiextensionsv1.CustomResourceDefinition{definition()}}
	environment.ControlPlaneStartTimeout = limit
	environment.ControlPlaneStopTimeout = limit
	environment.CRDInstallOptions.MaxTime = limit
	began := time.Now()
	config, err := environment.Start()
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	fmt.Printf("started in %v\n", time.Since(began))
	defer func() {
		if err := environment.Stop(); err != nil {
			fmt.Fprintln(os.Stderr, "stop:", err)
			os.Exit(1)
		}
		fmt.Println("ok stop")
	}()
	ctx, end := context.WithCancel(ctx)
	defer end()
	leaseDuration, renewDeadline := 2*limit, limit
	operator, err := ctrl.NewManager(config, manager.Options{
		Metrics:                 server.Options{BindAddress: "0"},
		LeaderElection:          true,
		LeaderElectionID:        "gardener",
		LeaderElectionNamespace: "default",
		LeaseDuration:           &leaseDuration,
		RenewDeadline:           &renewDeadline,
	})
	if err != nil {
		return err
	}
	if err := ctrl.NewControllerManagedBy(operator).For(garden()).Owns(&corev1.ConfigMap{}).
		Complete(gardener{operator.GetClient()}); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- operator.Start(ctx) }()
	direct, err := client.New(config, client.Options{Scheme: operator.GetScheme()})
	if err != nil {
		return err
	}
	rose := garden()
	rose.SetName("rose")
	rose.SetNamespace("default")
	if err := unstructured.SetNestedField(rose.Object, int64(3), "spec", "plants"); err != nil {
		return err
	}
	if err := direct.Create(ctx, rose); err != nil {
		return fmt.Errorf("create: %w", err)
	}
	key := client.ObjectKeyFromObject(rose)
	planted := func(wanted int64) func(context.Context) (bool, error) {
		return func(ctx context.Context) (bool, error) {
			found, bed := garden(), &corev1.ConfigMap{}
			if err := direct.Get(ctx, key, found); err != nil {
				return false, err
			}
			if err := direct.Get(ctx, key, bed); err != nil {
				return false, client.IgnoreNotFound(err)
			}
			count, _, _ := unstructured.NestedInt64(found.Object, "status", "planted")
			return count == wanted && bed.Data["plants"] == fmt.Sprint(wanted) && metav1.IsControlledBy(bed, found), nil
		}
	}
	if err := eventually(ctx, "planted", planted(3)); err != nil {
		return err
	}
	fmt.Println("ok reconciled")
	if err := direct.Get(ctx, key, rose); err != nil {
		return err
	}
	before := rose.DeepCopy()
	if err := unstructured.SetNestedField(rose.Object, int64(8), "spec", "plants"); err != nil {
		return err
	}
	if err := direct.Patch(ctx, rose, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("patch: %w", err)
	}
	if err := eventually(ctx, "planted again", planted(8)); err != nil {
		return err
	}
	fmt.Println("ok changed")
	if err := direct.Delete(ctx, rose); err != nil {
		return err
	}
	if err := eventually(ctx, "gone", func(ctx context.Context) (bool, error) {
		return apierrors.IsNotFound(direct.Get(ctx, key, garden())), nil
	}); err != nil {
		return err
	}
	fmt.Println("ok deleted")
	end()
	return <-ended
}

func main() {
	log.SetLogger(zap.New(zap.UseDevMode(true)))
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
