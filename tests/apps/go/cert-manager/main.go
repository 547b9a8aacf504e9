//go:build apps

package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	"github.com/cert-manager/cert-manager/pkg/issuer/acme/http/solver"
	"k8s.io/klog/v2"

	// Each of these registers itself.
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmechallenges"
	_ "github.com/cert-manager/cert-manager/pkg/controller/acmeorders"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificate-shim/ingresses"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/acme"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/acme"
)

func main() {
	var challenge solver.HTTP01Solver
	flag.IntVar(&challenge.ListenPort, "listen-port", 0, "solver: TCP port")
	flag.StringVar(&challenge.Domain, "domain", "", "solver: host of the challenge")
	flag.StringVar(&challenge.Token, "token", "", "solver: last segment of its path")
	flag.StringVar(&challenge.Key, "key", "", "solver: body of the response")
	image := flag.String("solver-image", "", "controllers: an image with this program as its entry point")
	klog.InitFlags(nil)
	flag.Parse()
	if challenge.Token != "" {
		log.Fatal(challenge.Listen(klog.Background()))
	}
	log.Fatal(runControllers(context.Background(), *image))
}

// runControllers returns when the first controller stops.
func runControllers(ctx context.Context, solverImage string) error {
	var options controller.ContextOptions
	options.HTTP01SolverImage = solverImage
	options.ACMEHTTP01SolverRunAsNonRoot = true
	options.MaxConcurrentChallenges = 2
	options.DNS01CheckRetryPeriod = 2 * time.Second // also applies to HTTP-01
	// A failed order must fail the suite, so it is not repeated.
	options.CertificateRequestMinimumBackoffDuration = time.Hour
	options.CertificateRequestMaximumBackoffDuration = time.Hour
	factory, err := controller.NewContextFactory(ctx, options)
	if err != nil {
		return fmt.Errorf("failed to configure the controllers: %w", err)
	}
	shared, err := factory.Build()
	if err != nil {
		return fmt.Errorf("failed to create the clients: %w", err)
	}
	stopped := make(chan error)
	for name, create := range controller.Known() {
		created, err := create(factory)
		if err != nil {
			return fmt.Errorf("failed to create the controller %s: %w", name, err)
		}
		go func() { stopped <- fmt.Errorf("the controller %s stopped: %v", name, created.Run(1, ctx)) }()
	}
	for _, informers := range []interface{ Start(<-chan struct{}) }{
		shared.KubeSharedInformerFactory,
		shared.HTTP01ResourceMetadataInformersFactory,
		shared.SharedInformerFactory,
	} {
		informers.Start(ctx.Done())
	}
	return <-stopped
}
