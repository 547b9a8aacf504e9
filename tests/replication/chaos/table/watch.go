package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// startWatch follows the probes' keys, whose versions must arrive without a gap. It requires a leader, and resumes
// after a cancellation, as Kubernetes' API server does.
func (l *load) startWatch(client *clientv3.Client, home int) error {
	prefix := l.Prefix + "probe/"
	start, cancel := context.WithTimeout(l.running, startLimit)
	defer cancel()
	listed, err := client.Get(start, prefix, clientv3.WithPrefix())
	if err != nil {
		return fmt.Errorf("failed to list before the watch: %w", err)
	}
	versions := map[string]int64{}
	for _, kv := range listed.Kvs {
		versions[string(kv.Key)] = kv.Version
	}
	var revision atomic.Int64
	revision.Store(listed.Header.Revision)
	open := func() clientv3.WatchChan {
		ctx := clientv3.WithRequireLeader(context.Background())
		return client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision.Load()+1))
	}
	responses, received := open(), l.progress("Go watch", home)
	go func() {
		for ; ; responses = open() {
			for response := range responses {
				for _, event := range response.Events {
					key := string(event.Kv.Key)
					if event.Kv.Version != versions[key]+1 {
						l.count("gap", "Go watch", home, 1)
					}
					versions[key] = event.Kv.Version
					revision.Store(event.Kv.ModRevision)
					received()
				}
			}
			time.Sleep(retryDelay)
		}
	}()
	l.atEnd(func(ctx context.Context) {
		var newest *clientv3.GetResponse
		caughtUp := until(ctx, func() bool {
			if newest == nil {
				attempt, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				newest, _ = client.Get(attempt, prefix, clientv3.WithLastRev()...)
			}
			return newest != nil && len(newest.Kvs) > 0 && revision.Load() >= newest.Kvs[0].ModRevision
		})
		if !caughtUp {
			l.count("gap", "Go watch that stays behind", home, 1)
		}
	})
	return nil
}
