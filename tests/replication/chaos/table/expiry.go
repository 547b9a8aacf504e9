package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// shortTTL is the least that a server grants with the default election timeout.
	shortTTL = 2 * time.Second
	// lateAfter allows for a new leader, which starts every TTL anew and adds an election timeout, and for its election.
	lateAfter = shortTTL + 5*time.Second
)

// shortLease is a lease that nobody renews. Its TTL began between sent and granted.
type shortLease struct {
	sent, granted time.Time
	attached      bool
}

// startExpiry grants leases with one key each at a healthy member, and watches the keys disappear.
func (l *load) startExpiry() error {
	client, err := l.connect(l.Healthy)
	if err != nil {
		return err
	}
	prefix := l.Prefix + "short/"
	var mu sync.Mutex
	pending := map[string]*shortLease{}
	deletions := client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithFilterPut())
	go func() {
		for response := range deletions {
			mu.Lock()
			for _, event := range response.Events {
				if lease := pending[string(event.Kv.Key)]; lease != nil {
					l.judgeExpiry(lease)
					delete(pending, string(event.Kv.Key))
				}
			}
			mu.Unlock()
		}
	}()
	every(l.granting, 4*l.Pace, func() {
		ctx, cancel := context.WithTimeout(l.granting, requestTimeout)
		defer cancel()
		lease := &shortLease{sent: time.Now()}
		response, err := client.Grant(ctx, int64(shortTTL.Seconds()))
		if err != nil {
			return
		}
		lease.granted = time.Now()
		key := fmt.Sprintf("%s%x", prefix, response.ID)
		mu.Lock()
		pending[key] = lease
		mu.Unlock()
		_, err = client.Put(ctx, key, "", clientv3.WithLease(response.ID))
		mu.Lock()
		lease.attached = err == nil
		mu.Unlock()
	})
	l.atEnd(func(ctx context.Context) {
		var left int64
		until(ctx, func() bool {
			mu.Lock()
			defer mu.Unlock()
			left = 0
			for _, lease := range pending {
				if lease.attached {
					left++
				}
			}
			return left == 0
		})
		l.count("unexpired", "Go short leases", anyMember, left)
	})
	return nil
}

func (l *load) judgeExpiry(lease *shortLease) {
	const name = "Go short leases"
	l.count("done", name, anyMember, 1)
	if time.Since(lease.sent) < shortTTL {
		l.count("lost", name, anyMember, 1)
	}
	overdue := time.Since(lease.granted) - shortTTL
	l.peak("overdue", name, anyMember, overdue)
	if overdue > lateAfter {
		l.count("late", name, anyMember, 1)
	}
}
