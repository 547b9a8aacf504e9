package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	// sessionsPerMember is small, since etcd forwards the renewals of one stream in series.
	sessionsPerMember = 6
	retryDelay        = 100 * time.Millisecond
)

// The sessions that believe they hold the mutex, and lead the election.
var mutexHolder, electionLeader atomic.Pointer[concurrency.Session]

// startApplication runs a client that knows all members, and whose streams start at home: it keeps sessions, watches,
// and contends for a mutex and in an election.
func (l *load) startApplication(home int) error {
	client, err := l.connect(home)
	if err != nil {
		return err
	}
	var sessions []*concurrency.Session
	for range sessionsPerMember {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(l.TTL)))
		if err != nil {
			return fmt.Errorf("failed to open a session: %w", err)
		}
		sessions = append(sessions, session)
	}
	if err := l.startWatch(client, home); err != nil {
		return err
	}
	// The keep-alive stream opens in the background; a response shows that it has.
	responses, err := client.KeepAlive(context.Background(), sessions[0].Lease())
	if err != nil {
		return err
	}
	<-responses
	client.SetEndpoints(l.Endpoints...)

	mutex := concurrency.NewMutex(sessions[0], l.Prefix+"mutex")
	go l.contend("Go mutex", sessions[0], &mutexHolder, mutex.Lock, mutex.Unlock)
	election := concurrency.NewElection(sessions[1], l.Prefix+"election")
	campaign := func(ctx context.Context) error { return election.Campaign(ctx, "candidate") }
	go l.contend("Go election", sessions[1], &electionLeader, campaign, election.Resign)

	l.atEnd(func(context.Context) {
		for _, session := range sessions {
			if ended(session) || !l.survivors[session.Lease()] {
				l.count("lost", "Go sessions", home, 1)
			}
		}
	})
	return nil
}

// contend acquires and releases in turn while the session lasts.
func (l *load) contend(name string, session *concurrency.Session, holder *atomic.Pointer[concurrency.Session],
	acquire, release func(context.Context) error,
) {
	for l.running.Err() == nil && !ended(session) {
		if acquire(l.running) != nil || ended(session) {
			time.Sleep(retryDelay)
			continue
		}
		if other := holder.Swap(session); other != nil && !ended(other) {
			l.count("overlap", name, anyMember, 1)
		}
		l.event("done", name, anyMember)
		time.Sleep(4 * l.Pace)
		holder.CompareAndSwap(session, nil)
		ctx, cancel := context.WithTimeout(l.running, requestTimeout)
		err := release(ctx)
		cancel()
		if err != nil {
			// A release that timed out may still be applied, so acquiring the same key again would prove nothing.
			l.retire(session)
			return
		}
	}
}

// retire deletes a contender's keys, so that the others go on.
func (l *load) retire(session *concurrency.Session) {
	for _, name := range []string{"mutex", "election"} {
		key := fmt.Sprintf("%s%s/%x", l.Prefix, name, session.Lease())
		until(l.running, func() bool {
			ctx, cancel := context.WithTimeout(l.running, time.Second)
			defer cancel()
			_, err := session.Client().Delete(ctx, key)
			return err == nil
		})
	}
}

func ended(session *concurrency.Session) bool {
	select {
	case <-session.Done():
		return true
	default:
		return false
	}
}
