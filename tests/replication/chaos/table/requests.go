package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// requestTimeout is etcdctl's default, and longer than an election.
	requestTimeout = 5 * time.Second
	// probesPerBurst sets the interval of bursts.
	probesPerBurst = 40
	// burstSize calls of each kind are cancelled in a burst.
	burstSize = 50
)

// startProbes puts and gets at one member only, so that its pauses do not depend on a balancer's choice.
func (l *load) startProbes(member int) error {
	client, err := l.connect(member)
	if err != nil {
		return err
	}
	l.probe(client, "Go", member)
	return nil
}

// startBalanced puts and gets as an application does that knows all members.
func (l *load) startBalanced() error {
	client, err := l.connect(l.Healthy)
	if err != nil {
		return err
	}
	client.SetEndpoints(l.Endpoints...)
	l.probe(client, "Go balanced", anyMember)
	return nil
}

func (l *load) probe(client *clientv3.Client, name string, member int) {
	key := fmt.Sprintf("%sprobe/%d", l.Prefix, member)
	var acknowledged atomic.Int64
	l.repeat(name+" put", member, func(ctx context.Context) error {
		_, err := client.Put(ctx, key, "value")
		if err == nil {
			acknowledged.Add(1)
		}
		return err
	})
	l.repeat(name+" get", member, func(ctx context.Context) error {
		// A key's version counts its puts.
		expected := acknowledged.Load()
		response, err := client.Get(ctx, key)
		if err == nil && expected > 0 && (len(response.Kvs) == 0 || response.Kvs[0].Version < expected) {
			l.count("gap", name+" reads that lack an acknowledged put", member, 1)
		}
		return err
	})
}

func (l *load) repeat(name string, member int, request func(context.Context) error) {
	succeeded := l.progress(name, member)
	every(l.running, l.Pace, func() {
		ctx, cancel := context.WithTimeout(l.running, requestTimeout)
		defer cancel()
		if request(ctx) == nil {
			succeeded()
		} else {
			l.event("failed", name, member)
		}
	})
}

// startCancelled sends bursts of gets and watches, and some puts, and cancels them a moment later.
func (l *load) startCancelled(member int) error {
	client, err := l.connect(member)
	if err != nil {
		return err
	}
	key := l.Prefix + "cancelled"
	every(l.running, probesPerBurst*l.Pace, func() {
		ctx, cancel := context.WithCancel(l.running)
		defer cancel()
		for i := range burstSize {
			go client.Get(ctx, key)
			go client.Watch(ctx, key)
			if i%10 == 0 {
				go client.Put(ctx, key, "value")
			}
		}
		time.Sleep(5 * time.Millisecond)
	})
	return nil
}
