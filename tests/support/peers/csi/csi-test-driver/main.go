// Command csi-test-driver serves the CSI driver of Kubernetes' own storage tests on a Unix socket.
//
// That driver implements the CSI services and checks their arguments, but leaves file system
// operations to its host. Here a published volume is a bind mount of a directory below -data, so
// that it outlives its pod. Every call is logged on a line of its own.
package main

import (
	"context"
	"errors"
	"flag"
	"io/fs"
	"log"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"k8s.io/kubernetes/test/e2e/storage/drivers/csi-test/mock/service"
)

// bindMounts backs each target path with the directory that is named after its PersistentVolume.
type bindMounts struct {
	service.OSDirIO
	data string
}

func (b bindMounts) Mkdir(target string) error {
	source := filepath.Join(b.data, filepath.Base(filepath.Dir(target)))
	if err := errors.Join(os.MkdirAll(source, 0o755), os.Mkdir(target, 0o755)); err != nil {
		return err
	}
	return syscall.Mount(source, target, "", syscall.MS_BIND, "")
}

func (bindMounts) RemoveAll(target string) error {
	if err := syscall.Unmount(target, 0); err != nil {
		return err
	}
	return os.Remove(target)
}

func logCall(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	response, err := next(ctx, request)
	log.Printf("%s error=%v %v", filepath.Base(info.FullMethod), err, request)
	return response, err
}

func main() {
	socket := flag.String("socket", "/csi/csi.sock", "path of the socket to listen on")
	data := flag.String("data", "/data", "directory that holds the volumes")
	flag.Parse()
	log.SetFlags(0)

	driver := service.New(service.Config{
		DriverName:            "test.csi.example",
		AttachLimit:           1,
		EnableTopology:        true,
		NodeExpansionRequired: true,
		IO:                    bindMounts{data: *data},
	})
	server := grpc.NewServer(grpc.UnaryInterceptor(logCall))
	csi.RegisterIdentityServer(server, driver)
	csi.RegisterNodeServer(server, driver)

	if err := os.Remove(*socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Fatal(err)
	}
	listener, err := net.Listen("unix", *socket)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.Serve(listener))
}
