package main

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	clients "k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// looker is an informer that looks on, and remembers what must not be: an object that goes back in time, or
// comes back after it has gone.
type looker struct {
	name     string
	informer cache.SharedIndexInformer
	events   atomic.Int64
	lock     sync.Mutex
	last     map[string]int64
	gone     map[types.UID]bool
	wrong    error
}

func look(ctx context.Context, name string, config *rest.Config) (*looker, error) {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	factory := clients.NewSharedInformerFactoryWithOptions(client, 0, clients.WithNamespace(where))
	l := &looker{
		name:     name,
		informer: factory.Core().V1().ConfigMaps().Informer(),
		last:     map[string]int64{},
		gone:     map[types.UID]bool{},
	}
	_, err = l.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { l.saw(object, false) },
		UpdateFunc: func(_, object any) { l.saw(object, false) },
		DeleteFunc: func(object any) { l.saw(object, true) },
	})
	if err != nil {
		return nil, err
	}
	factory.Start(ctx.Done())
	if !cache.WaitForCacheSync(ctx.Done(), l.informer.HasSynced) {
		return nil, fmt.Errorf("%s does not come to know what is there", name)
	}
	return l, nil
}

func (l *looker) saw(object any, isGone bool) {
	l.events.Add(1)
	_, isLate := object.(cache.DeletedFinalStateUnknown)
	if isLate {
		// What it was last known to be; it may have changed since.
		object = object.(cache.DeletedFinalStateUnknown).Obj
	}
	found := object.(*core.ConfigMap)
	revision, err := revisionOf(found)
	l.lock.Lock()
	defer l.lock.Unlock()
	switch {
	case err != nil:
		l.wrong = err
	case revision < l.last[found.Name]:
		l.wrong = fmt.Errorf("%s: %s went from revision %d back to %d", l.name, found.Name, l.last[found.Name], revision)
	case l.gone[found.UID]:
		l.wrong = fmt.Errorf("%s: %s has come back at revision %d after it had gone", l.name, found.Name, revision)
	}
	if !strings.HasPrefix(found.Name, "kube-root-ca") {
		if _, err := whole(found); err != nil {
			l.wrong = err
		}
	}
	l.last[found.Name] = max(revision, l.last[found.Name])
	if isGone {
		l.gone[found.UID] = true
	}
}

// check waits until the informer has what a fresh list of a server has.
func (l *looker) check(ctx context.Context, config *rest.Config) error {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	var different string
	same := func(ctx context.Context) (bool, error) {
		list, err := client.CoreV1().ConfigMaps(where).List(ctx, meta.ListOptions{})
		if err != nil {
			return false, err
		}
		known := l.informer.GetStore().List()
		different = fmt.Sprintf("%d objects instead of %d", len(known), len(list.Items))
		if len(known) != len(list.Items) {
			return false, nil
		}
		for i := range list.Items {
			found, exists, err := l.informer.GetStore().GetByKey(where + "/" + list.Items[i].Name)
			if err != nil || !exists || !equality.Semantic.DeepEqual(found, &list.Items[i]) {
				different = fmt.Sprintf("%v instead of %v", found, &list.Items[i])
				return false, err
			}
		}
		return true, nil
	}
	// After several kills client-go sleeps for up to 60 s before it resumes its watch, and again before it relists.
	if err := wait.PollUntilContextTimeout(ctx, 20*time.Millisecond, 180*time.Second, true, same); err != nil {
		return fmt.Errorf("%s does not get to what a list has, but stays at %s: %w", l.name, different, err)
	}
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.wrong
}

// switching is a client whose connections last a moment only, and go to one server after the other.
func switching(ctx context.Context, configs []*rest.Config) *rest.Config {
	config := rest.CopyConfig(configs[0])
	var lock sync.Mutex
	var open []net.Conn
	next := 0
	config.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		lock.Lock()
		defer lock.Unlock()
		host := strings.TrimPrefix(configs[next%len(configs)].Host, "https://")
		next++
		connection, err := (&net.Dialer{}).DialContext(ctx, network, host)
		if err == nil {
			open = append(open, connection)
		}
		return connection, err
	}
	go func() {
		for ctx.Err() == nil {
			time.Sleep(700 * time.Millisecond)
			lock.Lock()
			for _, connection := range open {
				connection.Close()
			}
			open = nil
			lock.Unlock()
		}
	}()
	return config
}
