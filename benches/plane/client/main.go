// The benchmarks' client of a control plane, and their admission webhook.
//
//	client send KUBECONFIG MEDIA-TYPE WORKERS   sends the requests on standard input, a JSON object each
//	client await KUBECONFIG NAMESPACE           returns once all replicas of its Deployments are ready
//	client webhook                              prints its client configuration, and then serves
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

type request struct {
	Method string          `json:"method"`
	Path   string          `json:"path"`
	Body   json.RawMessage `json:"body"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 4 && args[0] == "send":
		workers, err := strconv.Atoi(args[3])
		if err != nil {
			return err
		}
		return send(args[1], args[2], workers)
	case len(args) == 3 && args[0] == "await":
		return await(args[1], args[2])
	case len(args) == 1 && args[0] == "webhook":
		return serveWebhook()
	}
	return errors.New("expected send, await or webhook, with its arguments")
}

func connect(kubeconfig, mediaType string) (*kubernetes.Clientset, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.ContentType, config.AcceptContentTypes = mediaType, mediaType
	// No rate limit, and no compression, which only one side would spend time on.
	config.QPS, config.DisableCompression = -1, true
	return kubernetes.NewForConfig(config)
}

func send(kubeconfig, mediaType string, workers int) error {
	client, err := connect(kubeconfig, mediaType)
	if err != nil {
		return err
	}
	clients := map[string]rest.Interface{
		"":                  client.CoreV1().RESTClient(),
		"apps":              client.AppsV1().RESTClient(),
		"networking.k8s.io": client.NetworkingV1().RESTClient(),
	}
	var calls errgroup.Group
	calls.SetLimit(workers)
	for input := json.NewDecoder(os.Stdin); ; {
		var next request
		if err := input.Decode(&next); err == io.EOF {
			return calls.Wait()
		} else if err != nil {
			return err
		}
		calls.Go(func() error { return call(clients, next) })
	}
}

// call sends one request, and decodes its response.
func call(clients map[string]rest.Interface, it request) error {
	pending := clients[""].Verb(it.Method)
	switch it.Method {
	case http.MethodPost:
		object, kind, err := scheme.Codecs.UniversalDeserializer().Decode(it.Body, nil, nil)
		if err != nil {
			return err
		}
		pending = clients[kind.Group].Post().Body(object)
	case http.MethodPatch:
		pending = clients[""].Patch(types.StrategicMergePatchType).Body([]byte(it.Body))
	}
	_, err := pending.AbsPath(it.Path).Do(context.Background()).Get()
	return err
}

func await(kubeconfig, namespace string) error {
	client, err := connect(kubeconfig, runtime.ContentTypeProtobuf)
	if err != nil {
		return err
	}
	isWaiting := func(it appsv1.Deployment) bool { return it.Status.ReadyReplicas != *it.Spec.Replicas }
	areReady := func(ctx context.Context) (bool, error) {
		list, err := client.AppsV1().Deployments(namespace).List(ctx, metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(list.Items, isWaiting), err
	}
	return wait.PollUntilContextTimeout(context.Background(), time.Second/2, 30*time.Minute, true, areReady)
}
