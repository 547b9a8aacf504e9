package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

// keptLease is a lease that the client renews.
type keptLease struct {
	id        clientv3.LeaseID
	responses <-chan *clientv3.LeaseKeepAliveResponse
}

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
	var kept []keptLease
	var requests []*etcdserverpb.LeaseGrantRequest
	for id := int64(1); id <= int64(l.Leases); id++ {
		if !existing[clientv3.LeaseID(id)] {
			// TTLs from 2 to 6 times the sessions' spread the renewals over time.
			requests = append(requests, &etcdserverpb.LeaseGrantRequest{ID: id, TTL: 2*l.TTL + id%(4*l.TTL)})
			continue
		}
		lease, err := keep(client, clientv3.LeaseID(id))
		if err != nil {
			return err
		}
		kept = append(kept, lease)
	}
	// A server that cannot renew them all in time ends this wait by losing them. One that it promptly reports as
	// unknown has expired since the listing, and is an earlier row's loss.
	prompt := time.Now().Add(time.Duration(l.TTL) * time.Second)
	kept = slices.DeleteFunc(kept, func(lease keptLease) bool {
		_, renewed := <-lease.responses
		return !renewed && time.Now().Before(prompt)
	})
	for range l.Leases / leasesPerSession {
		requests = append(requests, &etcdserverpb.LeaseGrantRequest{TTL: l.TTL})
	}
	granted, err := grant(ctx, client, requests)
	if err != nil {
		return fmt.Errorf("failed to grant leases: %w", err)
	}
	for _, lease := range granted {
		<-lease.responses
	}
	client.SetEndpoints(l.Endpoints...)
	l.atEnd(func(context.Context) {
		for _, lease := range slices.Concat(kept, granted) {
			if closed(lease.responses) || !l.survivors[lease.id] {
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

// grant sends the requests concurrently, and keeps each lease alive from its grant on.
func grant(ctx context.Context, client *clientv3.Client, requests []*etcdserverpb.LeaseGrantRequest) ([]keptLease, error) {
	remote := clientv3.RetryLeaseClient(client)
	leases := make([]keptLease, len(requests))
	var next atomic.Int64
	var group sync.WaitGroup
	errs := make([]error, grantsInFlight)
	for worker := range errs {
		group.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(requests)) && errs[worker] == nil; i = next.Add(1) - 1 {
				// A grant that was retried may exist already.
				response, err := remote.LeaseGrant(ctx, requests[i])
				if err == nil || errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) {
					leases[i], err = keep(client, clientv3.LeaseID(max(requests[i].ID, response.GetID())))
				}
				errs[worker] = err
			}
		})
	}
	group.Wait()
	return leases, cmp.Or(errs...)
}

func keep(client *clientv3.Client, id clientv3.LeaseID) (keptLease, error) {
	responses, err := client.KeepAlive(context.Background(), id)
	return keptLease{id, responses}, err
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
