package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// inflated serves tests/inflate: for each line of JSON on stdin, it lists a collection, or creates the object of a file
// in a dry run, and prints `ok` or why it could not decode the response.
func inflated(_ context.Context, config *rest.Config) error {
	config.WarningHandler = rest.NoWarnings{}
	config.Timeout = 2 * time.Minute
	clients, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var order struct{ Collection, File string }
		if err := json.Unmarshal(lines.Bytes(), &order); err != nil {
			return err
		}
		request := clients.CoreV1().RESTClient().Get()
		if order.File != "" {
			request = clients.CoreV1().RESTClient().Post().Param("dryRun", "All").
				SetHeader("Content-Type", runtime.ContentTypeJSON).Body(order.File)
		}
		_, err := request.AbsPath(order.Collection).SetHeader("Accept", runtime.ContentTypeProtobuf).
			Do(context.Background()).Get()
		var status apierrors.APIStatus
		isRefusal := order.File != "" && errors.As(err, &status) && !apierrors.IsUnexpectedServerError(err)
		if err == nil || isRefusal {
			fmt.Println("ok")
		} else {
			fmt.Printf("%.300q\n", err.Error())
		}
	}
	return nil
}
