// A stand-in for the one use that the DRA tests make of the hostpathplugin image. Their driver runs inside e2e.test,
// which keeps some port forwards to this program open. Each client of the Unix socket, the kubelet, gets one of them.
package main

import (
	"flag"
	"io"
	"log"
	"net"
	"os"
	"strings"
)

func main() {
	socket := flag.String("endpoint", "", "path of the Unix socket for the kubelet")
	port := flag.String("proxy-endpoint", "", "tcp://HOST:PORT for the driver")
	flag.Int("v", 0, "ignored")
	flag.Parse()

	// The port comes first, so that a second instance fails before it has replaced the socket of the first.
	drivers := must(net.Listen("tcp", strings.TrimPrefix(*port, "tcp://")))
	_ = os.Remove(*socket)
	kubelets := must(net.Listen("unix", *socket))
	for {
		go splice(must(kubelets.Accept()), must(drivers.Accept()))
	}
}

// splice closes both connections as soon as either has ended.
func splice(ends ...net.Conn) {
	done := make(chan error, len(ends))
	for i, end := range ends {
		defer end.Close()
		go func() {
			_, err := io.Copy(end, ends[1-i])
			done <- err
		}()
	}
	<-done
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
