// Command client does the task that `client` in steps.sh describes. go.mod has the old release, and new.mod the newest.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	applied "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	for _, path := range os.Args[1:] {
		client := typed.NewForConfigOrDie(must(clientcmd.BuildConfigFromFlags("", path)))
		fmt.Print("nodes")
		for _, node := range must(client.Nodes().List(ctx, meta.ListOptions{})).Items {
			fmt.Print(" ", node.Name)
		}
		fmt.Println()
	}
	config := must(clientcmd.BuildConfigFromFlags("", os.Args[1]))
	config.ContentType = "application/vnd.kubernetes.protobuf"
	applyAndWatch(typed.NewForConfigOrDie(config).ConfigMaps("default"))

	var stdout, stderr, received bytes.Buffer
	var exit exec.CodeExitError
	errors.As(execute(config, "printf out; printf err >&2; exit 3", remotecommand.StreamOptions{Stdout: &stdout, Stderr: &stderr}), &exit)
	fmt.Println("exec", &stdout, &stderr, exit.Code)
	check(execute(config, "cat > copy", remotecommand.StreamOptions{Stdin: must(os.Open("sent")), Stdout: io.Discard}))
	check(execute(config, "cat copy", remotecommand.StreamOptions{Stdout: &received}))
	check(os.WriteFile("received", received.Bytes(), 0o600))
	forward(config)
}

func applyAndWatch(maps typed.ConfigMapInterface) {
	since := must(maps.List(ctx, meta.ListOptions{})).ResourceVersion
	events := must(maps.Watch(ctx, meta.ListOptions{ResourceVersion: since})).ResultChan()
	for _, value := range []string{"1", "2"} {
		note := applied.ConfigMap("note", "default").WithData(map[string]string{"value": value})
		must(maps.Apply(ctx, note, meta.ApplyOptions{FieldManager: "client"}))
		event := <-events
		fmt.Println(event.Type, event.Object.(*core.ConfigMap).Data["value"])
	}
}

func pod(config *rest.Config, subresource string) *rest.Request {
	request := typed.NewForConfigOrDie(config).RESTClient().Post()
	return request.Namespace("default").Resource("pods").Name(os.Getenv("POD")).SubResource(subresource)
}

// execute uses SPDY, as most programs do, and WebSocket for a command with input.
func execute(config *rest.Config, script string, streams remotecommand.StreamOptions) error {
	options := core.PodExecOptions{Command: []string{"sh", "-c", script}, Stdin: streams.Stdin != nil, Stdout: true, Stderr: streams.Stderr != nil}
	url := pod(config, "exec").VersionedParams(&options, scheme.ParameterCodec).URL()
	if options.Stdin {
		return must(remotecommand.NewWebSocketExecutor(config, "GET", url.String())).StreamWithContext(ctx, streams)
	}
	return must(remotecommand.NewSPDYExecutor(config, "POST", url)).StreamWithContext(ctx, streams)
}

func forward(config *rest.Config) {
	dialer := must(portforward.NewSPDYOverWebsocketDialer(pod(config, "portforward").URL(), config))
	ready := make(chan struct{})
	forwarder := must(portforward.NewOnAddresses(dialer, []string{"127.0.0.1"}, []string{":8080"}, nil, ready, io.Discard, os.Stderr))
	go func() { check(forwarder.ForwardPorts()) }()
	<-ready
	response := must(http.Get(fmt.Sprint("http://127.0.0.1:", must(forwarder.GetPorts())[0].Local)))
	fmt.Printf("forward %s", must(io.ReadAll(response.Body)))
}
