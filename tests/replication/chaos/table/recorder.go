package main

import (
	"sync"
	"time"
)

// anyMember stands for a sample that belongs to no single member.
const anyMember = -1

// series names a sample. Figure is a variant of `Figure` in benches/failover.
type series struct {
	Figure string `json:"figure"`
	Name   string `json:"name"`
	Member int    `json:"member"`
}

type sample struct {
	series
	Value int64 `json:"value"`
}

// recorder collects counts, and the longest gaps between successes.
type recorder struct {
	mu        sync.Mutex
	measuring bool
	values    map[series]int64
	last      map[series]time.Time
}

func newRecorder() *recorder {
	return &recorder{values: map[series]int64{}, last: map[series]time.Time{}}
}

// count adds to a figure at any time.
func (r *recorder) count(figure, name string, member int, n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values[series{figure, name, member}] += n
}

// event counts one occurrence, between begin and end only.
func (r *recorder) event(figure, name string, member int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.measuring {
		r.values[series{figure, name, member}]++
	}
}

// peak keeps the longest of a figure's durations.
func (r *recorder) peak(figure, name string, member int, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := series{figure, name, member}
	r.values[s] = max(r.values[s], d.Milliseconds())
}

// progress returns the function by which a client reports each success. A client without any pauses from begin to end.
func (r *recorder) progress(name string, member int) func() {
	s := series{"pause", name, member}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last[s] = time.Now()
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.measuring {
			r.closeGap(s)
			r.values[series{"done", name, anyMember}]++
		}
	}
}

func (r *recorder) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.measuring = true
	for s := range r.last {
		r.last[s] = time.Now()
	}
}

func (r *recorder) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.measuring = false
	for s := range r.last {
		r.closeGap(s)
	}
}

func (r *recorder) samples() []sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := []sample{}
	for s, value := range r.values {
		all = append(all, sample{s, value})
	}
	return all
}

func (r *recorder) closeGap(s series) {
	now := time.Now()
	r.values[s] = max(r.values[s], now.Sub(r.last[s]).Milliseconds())
	r.last[s] = now
}
