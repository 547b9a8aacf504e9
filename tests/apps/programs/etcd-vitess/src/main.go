// Writes numbers and watches them, while it holds a shard's lock and leads an election, for which a rival waits.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"vitess.io/vitess/go/vt/topo"
	"vitess.io/vitess/go/vt/topo/etcd2topo"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func note(name string, words ...any) {
	file := must(os.OpenFile(name+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644))
	defer file.Close()
	must(fmt.Fprintln(file, words...))
}

func connect() topo.Conn {
	return must(etcd2topo.NewServerWithOpts(os.Args[1], "/vitess", "app.crt", "app.key", "ca.crt"))
}

// create takes an existing file for an attempt that has succeeded without an answer.
func create(conn topo.Conn, path, contents string) {
	for {
		_, err := conn.Create(ctx, path, []byte(contents))
		if err == nil || topo.IsErrType(err, topo.NodeExists) {
			return
		}
		log.Print(err)
		time.Sleep(100 * time.Millisecond)
	}
}

func lead(conn topo.Conn, name string) topo.LeaderParticipation {
	candidate := must(conn.NewLeaderParticipation("job", name))
	must(candidate.WaitForLeadership())
	note("holders", name, "holds")
	return candidate
}

func main() {
	first, second := connect(), connect()
	_, events, err := second.WatchRecursive(ctx, "numbers")
	go func() {
		for event := range must(events, err) {
			note("events", string(must(event.Contents, event.Err)))
		}
	}()
	create(first, "shard/Shard", "")
	lock := must(first.Lock(ctx, "shard", "first"))
	leader := lead(first, "first")
	go lead(second, "second")
	for number := 1; os.Remove("stop") != nil; number++ {
		create(first, "numbers/"+strconv.Itoa(number), strconv.Itoa(number))
		note("acknowledged", number)
		time.Sleep(50 * time.Millisecond)
	}
	note("holders", "first releases")
	leader.Stop()
	_, err = second.TryLock(ctx, "shard", "second")
	note("shard", "held:", err)
	note("shard", "unlocked:", lock.Unlock(ctx))
	_, err = second.TryLock(ctx, "shard", "second")
	note("shard", "free:", err)
	// The watch and the rival go on.
	select {}
}
