// Command devices allocates random ResourceClaims from random ResourceSlices with kube-scheduler's allocator, and prints
// one case per line.
//
// Usage: go run ./devices COUNT SEED | gzip -9n > control-plane/scheduler/tests/devices.jsonl.gz
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"strconv"

	v1 "k8s.io/api/core/v1"
	resource "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/dynamic-resource-allocation/cel"
	"k8s.io/dynamic-resource-allocation/structured"
)

type classes []*resource.DeviceClass

func (all classes) List() ([]*resource.DeviceClass, error) { return all, nil }

func (all classes) Get(name string) (*resource.DeviceClass, error) {
	for _, class := range all {
		if class.Name == name {
			return class, nil
		}
	}
	return nil, fmt.Errorf("no class %s", name)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func typed[T any](tree any) (value T) {
	err := json.Unmarshal(must(json.Marshal(tree)), &value)
	return must(value, err)
}

// record allocates the claims of several pods in turn, so that later ones find devices in use.
func record(cache *cel.Cache) object {
	ctx, slices, deviceClasses := context.Background(), randomSlices(), []object{randomClass("any"), randomClass("some")}
	features := structured.Features{
		AdminAccess: true, PrioritizedList: true, PartitionableDevices: true,
		DeviceTaints: true, DeviceBindingAndStatus: true, ConsumableCapacity: true,
	}
	state := structured.AllocatedState{
		AllocatedDevices:         sets.New[structured.DeviceID](),
		AllocatedSharedDeviceIDs: sets.New[structured.SharedDeviceID](),
		AggregatedCapacity:       structured.NewConsumedCapacityCollection(),
	}
	pods := several(4, 4, func(pod int) object {
		name := pick("a", "a", "b")
		node := typed[*v1.Node](object{"metadata": object{"name": name, "labels": object{"zone": name}}})
		claims := several(1, pick(1, 2), func(at int) object { return randomClaim(fmt.Sprintf("c%d%d", pod, at)) })
		allocator := must(structured.NewAllocator(ctx, features, state, typed[classes](deviceClasses), typed[[]*resource.ResourceSlice](slices), cache))
		allocations, err := allocator.Allocate(ctx, node, typed[[]*resource.ResourceClaim](claims))
		if err != nil {
			return object{"node": name, "claims": claims, "outcome": err.Error()}
		}
		for _, allocation := range allocations {
			for _, result := range allocation.Devices.Results {
				id := structured.MakeDeviceID(result.Driver, result.Pool, result.Device)
				if result.AdminAccess == nil && result.ShareID == nil {
					state.AllocatedDevices.Insert(id)
				} else if result.AdminAccess == nil {
					state.AllocatedSharedDeviceIDs.Insert(structured.MakeSharedDeviceID(id, result.ShareID))
					state.AggregatedCapacity.Insert(structured.NewDeviceConsumedCapacity(id, result.ConsumedCapacity))
				}
				if result.ShareID != nil {
					*result.ShareID = "random"
				}
			}
		}
		return object{"node": name, "claims": claims, "outcome": allocations}
	})
	return object{"slices": slices, "classes": deviceClasses, "pods": pods}
}

func main() {
	random = rand.New(rand.NewSource(must(strconv.ParseInt(os.Args[2], 10, 64))))
	cache := cel.NewCache(100, cel.Features{EnableConsumableCapacity: true})
	for range must(strconv.Atoi(os.Args[1])) {
		fmt.Println(string(must(json.Marshal(record(cache)))))
	}
}
