package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/stats"
)

const (
	// startLimit bounds each step before "ready".
	startLimit = time.Minute
	// reconnectDelay replaces gRPC's exponential backoff, whose jitter would decide how long a restart seems to take.
	reconnectDelay = 100 * time.Millisecond
)

// connect returns a client of one member. Streams that are opened before SetEndpoints adds the others start there.
func (l *load) connect(member int) (*clientv3.Client, error) {
	options := clientv3.Config{
		Endpoints:   []string{l.Endpoints[member]},
		DialTimeout: startLimit,
		// gRPC allows no shorter interval.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 6 * time.Second,
		Logger:               zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithStatsHandler(connections{l}),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: reconnectDelay, Multiplier: 1, MaxDelay: reconnectDelay},
				MinConnectTimeout: 5 * time.Second,
			}),
		},
	}
	if l.CA != "" {
		pem, err := os.ReadFile(l.CA)
		if err != nil {
			return nil, err
		}
		options.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLS.RootCAs.AppendCertsFromPEM(pem)
		options.Username, options.Password = "root", l.Password
	}
	return clientv3.New(options)
}

// connections counts the connections that end, by member.
type connections struct{ load *load }

type memberKey struct{}

func (c connections) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	member := slices.IndexFunc(c.load.Endpoints, func(url string) bool {
		return strings.HasSuffix(url, "//"+info.RemoteAddr.String())
	})
	return context.WithValue(ctx, memberKey{}, member)
}

func (c connections) HandleConn(ctx context.Context, event stats.ConnStats) {
	if _, ended := event.(*stats.ConnEnd); ended {
		c.load.event("dropped", "Go", ctx.Value(memberKey{}).(int))
	}
}

func (connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

func (connections) HandleRPC(context.Context, stats.RPCStats) {}
