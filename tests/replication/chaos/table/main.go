// Program table is the load of etcd's Go client for one row of the failure table (benches/failover).
//
//	table CONFIG   CONFIG is JSON; prints "ready" when all loads run
//
// It then follows its input: "begin" starts the measurement, "drain" stops granting leases that must expire, and "end"
// makes it print its samples as one line of JSON and exit. It also exits when its input ends.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// config is what the runner decides.
type config struct {
	Endpoints []string
	// CA and Password are empty without TLS and authentication.
	CA, Password string
	// Prefix of all keys of this row.
	Prefix string
	// Leader is the member that gets the stream with Leases leases; Healthy is one that the fault spares.
	Leader, Healthy int
	Leases          int
	// TTL of sessions, in seconds.
	TTL int64
	// Settle is how many seconds watches and expiry may take to catch up at the end.
	Settle int
	// Pace is the interval of each probe, in nanoseconds. All other paced loads have a multiple of it.
	Pace time.Duration
}

// load is the state that all clients share.
type load struct {
	config
	*recorder
	// running ends at "end", granting at "drain".
	running, granting context.Context
	// survivors are the leases that the cluster knows at the end.
	survivors map[clientv3.LeaseID]bool

	mu     sync.Mutex
	checks []func(context.Context)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "table:", err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	l := &load{recorder: newRecorder()}
	if len(arguments) != 1 {
		return errors.New("usage: table CONFIG")
	}
	if err := json.Unmarshal([]byte(arguments[0]), &l.config); err != nil {
		return err
	}
	running, end := context.WithCancel(context.Background())
	defer end()
	granting, drain := context.WithCancel(running)
	defer drain()
	l.running, l.granting = running, granting
	if err := l.start(); err != nil {
		return err
	}
	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		switch input.Text() {
		case "begin":
			l.begin()
		case "drain":
			drain()
		case "end":
			l.end()
			end()
			if err := l.listSurvivors(); err != nil {
				return fmt.Errorf("failed to list the leases at the end: %w", err)
			}
			l.runChecks()
			return json.NewEncoder(os.Stdout).Encode(l.samples())
		}
	}
	return errors.New("the input ended early")
}

func (l *load) start() error {
	// The stream's grants and first renewals would delay the other loads.
	if err := l.startStream(); err != nil {
		return err
	}
	starts := []func() error{l.startExpiry, l.startBalanced}
	for member := range l.Endpoints {
		starts = append(starts,
			func() error { return l.startProbes(member) },
			func() error { return l.startCancelled(member) },
			func() error { return l.startApplication(member) })
	}
	errs := make([]error, len(starts))
	var group sync.WaitGroup
	for i, start := range starts {
		group.Go(func() { errs[i] = start() })
	}
	group.Wait()
	return errors.Join(errs...)
}

// atEnd registers a check that runs when the loads have stopped.
func (l *load) atEnd(check func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checks = append(l.checks, check)
}

func (l *load) runChecks() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(l.Settle)*time.Second)
	defer cancel()
	var group sync.WaitGroup
	for _, check := range l.checks {
		group.Go(func() { check(ctx) })
	}
	group.Wait()
}

// every starts work at a fixed rate, whether or not earlier calls have returned.
func every(ctx context.Context, interval time.Duration, work func()) {
	go func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				go work()
			case <-ctx.Done():
				return
			}
		}
	}()
}

// until polls a condition, and reports whether it held before ctx ended.
func until(ctx context.Context, condition func() bool) bool {
	for !condition() {
		if ctx.Err() != nil {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
	return true
}
