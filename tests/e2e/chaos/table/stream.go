package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// leasesPerSession is how many leases on the stream come with one more that has the sessions' short TTL, so that
	// a backlog on the stream shows within one row.
	leasesPerSession = 50
	grantsInFlight   = 200
)

// startStream keeps the leases 1 to l.Leases alive on one stream, which starts at the leader. They outlive the
// program, and the next row grants only those that are missing.
func (l *load) startStream() error {
	client, err := l.connect(l.Leader)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(l.running, startLimit)
	defer cancel()
	existing, err := listLeases(ctx, client)
	if err != nil {
		return fmt.Errorf("failed to list leases: %w", err)
	}
	var requests []*etcdserverpb.LeaseGrantRequest
	var leases []clientv3.LeaseID
	for id := range int64(l.Leases) {
		if leases = append(leases, clientv3.LeaseID(id+1)); !existing[clientv3.LeaseID(id+1)] {
			// TTLs from 2 to 6 times the sessions' spread the renewals over time.
			requests = append(requests, &etcdserverpb.LeaseGrantRequest{ID: id + 1, TTL: 2*l.TTL + id%(4*l.TTL)})
		}
	}
	sessions := l.Leases / leasesPerSession
	for range sessions {
		requests = append(requests, &etcdserverpb.LeaseGrantRequest{TTL: l.TTL})
	}
	if err := grant(ctx, client, requests); err != nil {
		return fmt.Errorf("failed to grant leases: %w", err)
	}
	for _, request := range requests[len(requests)-sessions:] {
		leases = append(leases, clientv3.LeaseID(request.ID))
	}
	channels := make([]<-chan *clientv3.LeaseKeepAliveResponse, len(leases))
	for i := len(leases) - 1; i >= 0; i-- {
		if channels[i], err = client.KeepAlive(context.Background(), leases[i]); err != nil {
			return err
		}
	}
	// A server that cannot renew them all in time ends this wait by losing them. One that it promptly reports as
	// unknown has expired since the listing, and is an earlier row's loss.
	stale, sent := map[clientv3.LeaseID]bool{}, time.Now()
	for i, channel := range channels {
		if _, renewed := <-channel; !renewed && existing[leases[i]] && time.Since(sent) < time.Duration(l.TTL)*time.Second {
			stale[leases[i]] = true
		}
	}
	client.SetEndpoints(l.Endpoints...)
	l.atEnd(func(context.Context) {
		for i, lease := range leases {
			if !stale[lease] && (closed(channels[i]) || !l.survivors[lease]) {
				l.count("lost", "Go leases on one stream", anyMember, 1)
			}
		}
	})
	return nil
}

// listSurvivors uses a new connection to a healthy member, so that a client's troubles do not look like lost leases.
func (l *load) listSurvivors() error {
	client, err := l.connect(l.Healthy)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), startLimit)
	defer cancel()
	l.survivors, err = listLeases(ctx, client)
	return err
}

// grant sends the requests concurrently, and stores the granted IDs in them.
func grant(ctx context.Context, client *clientv3.Client, requests []*etcdserverpb.LeaseGrantRequest) error {
	remote := clientv3.RetryLeaseClient(client)
	var next atomic.Int64
	var group sync.WaitGroup
	errs := make([]error, grantsInFlight)
	for worker := range errs {
		group.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(requests)); i = next.Add(1) - 1 {
				response, err := remote.LeaseGrant(ctx, requests[i])
				if err == nil {
					requests[i].ID = response.ID
				} else if !errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
					errs[worker] = err
					return
				}
			}
		})
	}
	group.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func listLeases(ctx context.Context, client *clientv3.Client) (map[clientv3.LeaseID]bool, error) {
	response, err := client.Leases(ctx)
	if err != nil {
		return nil, err
	}
	leases := make(map[clientv3.LeaseID]bool, len(response.Leases))
	for _, lease := range response.Leases {
		leases[lease.ID] = true
	}
	return leases, nil
}

// closed reports whether the client has given up on a lease.
func closed(responses <-chan *clientv3.LeaseKeepAliveResponse) bool {
	for {
		select {
		case _, open := <-responses:
			if !open {
				return true
			}
		default:
			return false
		}
	}
}
