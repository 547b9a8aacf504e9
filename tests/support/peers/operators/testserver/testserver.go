// Package testing gives the integration tests of apiextensions-apiserver a kube-apiserver process, from
// KUBEBUILDER_ASSETS. At build time this file takes the place of the one that starts a server in their own process,
// so its exported names are the ones that their fixtures use.
package testing

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apiextensions-apiserver/pkg/cmd/server/options"
	genericserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/util/compatibility"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/keyutil"
)

const startTimeout = 2 * time.Minute

// Logger is the running test.
type Logger interface {
	Logf(format string, args ...any)
}

// TestServer is a running server.
type TestServer struct {
	ClientConfig *rest.Config
	TearDownFn   func()
	// These two only tell tests where the server stores its objects.
	ServerOpts      *options.CustomResourceDefinitionsServerOptions
	CompletedConfig apiserver.CompletedConfig
}

// StartTestServer returns once the server is ready. Its log goes to the test's stderr.
func StartTestServer(t Logger, _ any, arguments []string, _ any) (TestServer, error) {
	directory, err := os.MkdirTemp("", "kube-apiserver")
	if err != nil {
		return TestServer{}, err
	}
	flags := parse(arguments)
	client, err := prepare(directory, flags)
	if err != nil {
		return TestServer{}, err
	}
	command := exec.Command(filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kube-apiserver"))
	for name, value := range flags {
		command.Args = append(command.Args, name+"="+value)
	}
	command.Dir = directory
	command.Stderr = os.Stderr
	t.Logf("starting %s", command)
	if err := command.Start(); err != nil {
		return TestServer{}, err
	}
	running, exited := context.WithCancelCause(context.Background())
	go func() { exited(fmt.Errorf("kube-apiserver exited: %v", command.Wait())) }()
	stop := func() {
		_ = command.Process.Kill()
		<-running.Done()
		_ = os.RemoveAll(directory)
	}
	if err := waitUntilReady(running, client); err != nil {
		stop()
		return TestServer{}, err
	}
	server := TestServer{ClientConfig: client, TearDownFn: stop}
	server.describeStorage(flags)
	return server, nil
}

// parse returns the last value of each flag, without those by which an extension server finds kube-apiserver.
func parse(arguments []string) map[string]string {
	flags := map[string]string{}
	var name string
	for _, argument := range arguments {
		value := argument
		if strings.HasPrefix(argument, "--") {
			name, value, _ = strings.Cut(argument, "=")
		}
		if name != "--authentication-skip-lookup" && !strings.HasSuffix(name, "kubeconfig") {
			flags[name] = value
		}
	}
	return flags
}

// prepare writes credentials, adds the flags for them and for a free port, and returns an administrator's client.
func prepare(directory string, flags map[string]string) (*rest.Config, error) {
	key, err := keyutil.MakeEllipticPrivateKeyPEM()
	if err != nil {
		return nil, err
	}
	token := rand.Text()
	files := map[string][]byte{"sa.key": key, "tokens.csv": []byte(token + ",admin,1,system:masters\n")}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(directory, name), content, 0o600); err != nil {
			return nil, err
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	flags["--bind-address"] = "127.0.0.1"
	flags["--secure-port"] = fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)
	flags["--cert-dir"] = directory
	flags["--token-auth-file"] = "tokens.csv"
	flags["--service-account-issuer"] = "https://kubernetes.default.svc"
	flags["--service-account-key-file"] = "sa.key"
	flags["--service-account-signing-key-file"] = "sa.key"
	return &rest.Config{
		Host:            "https://" + listener.Addr().String(),
		BearerToken:     token,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true},
		QPS:             -1,
	}, nil
}

func waitUntilReady(running context.Context, config *rest.Config) error {
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(running, startTimeout)
	defer cancel()
	for ctx.Err() == nil {
		if client.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() == nil {
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
	return context.Cause(ctx)
}

func (s *TestServer) describeStorage(flags map[string]string) {
	s.ServerOpts = options.NewCustomResourceDefinitionsServerOptions(io.Discard, io.Discard)
	etcd := s.ServerOpts.RecommendedOptions.Etcd
	etcd.StorageConfig.Prefix = flags["--etcd-prefix"]
	etcd.StorageConfig.Transport.ServerList = strings.Split(flags["--etcd-servers"], ",")
	generic := genericserver.NewRecommendedConfig(apiserver.Codecs)
	generic.RESTOptionsGetter = options.NewCRDRESTOptionsGetter(*etcd, nil, nil)
	generic.ExternalAddress = strings.TrimPrefix(s.ClientConfig.Host, "https://")
	generic.EffectiveVersion = compatibility.DefaultBuildEffectiveVersion()
	s.CompletedConfig = (&apiserver.Config{GenericConfig: generic}).Complete()
}
