// Random ResourceSlices, DeviceClasses and ResourceClaims, from few values so that they often match.

package main

import (
	"fmt"
	"maps"
	"math/rand"
)

type object = map[string]any

var random *rand.Rand

func pick[T any](options ...T) T { return options[random.Intn(len(options))] }

func chance(percent int) bool { return random.Intn(100) < percent }

func maybe(percent int, into object, key string, value any) {
	if chance(percent) {
		into[key] = value
	}
}

func several(least, most int, one func(int) object) (all []object) {
	for at := range least + random.Intn(most-least+1) {
		all = append(all, one(at))
	}
	return all
}

func randomNodes() object {
	zone := object{"key": "zone", "operator": "In", "values": pick([]string{"a"}, []string{"a", "b"})}
	selector := object{"nodeSelectorTerms": []object{{"matchExpressions": []object{zone}}}}
	return pick(object{"nodeName": pick("a", "a", "b")}, object{"allNodes": true}, object{"nodeSelector": selector})
}

func randomDevice(name string) object {
	attributes := object{"x.io/v": object{"version": pick("1.0.0", "2.1.0")}}
	maybe(90, attributes, pick("numa", "x.io/numa"), object{"int": random.Intn(3)})
	maybe(50, attributes, "kind", pick(object{"string": "big"}, object{"bool": true}))
	memory := object{"value": pick("4Gi", "8Gi")}
	device := object{"name": name, "attributes": attributes, "capacity": object{"mem": memory}}
	if chance(15) {
		device["allowMultipleAllocations"] = true
		maybe(70, memory, "requestPolicy", pick(
			object{"default": "2Gi", "validValues": []string{"2Gi", "4Gi"}},
			object{"default": "2Gi", "validRange": object{"min": "2Gi", "step": "2Gi", "max": "4Gi"}}))
	}
	maybe(12, device, "taints", []object{{"key": "t", "value": pick("1", "2"), "effect": pick("NoSchedule", "NoExecute", "None")}})
	if chance(4) {
		maps.Copy(device, object{"bindsToNode": chance(50), "bindingConditions": []string{"Up"}, "bindingFailureConditions": []string{"Down"}})
	}
	return device
}

func randomSlices() (slices []object) {
	for at := range pick(1, 2, 3, 3) {
		driver, nodes, perDevice, partitioned := pick("x.io", "x.io", "y.io"), randomNodes(), chance(15), chance(25)
		if perDevice {
			nodes = object{"perDeviceNodeSelection": true}
		}
		cores := func(amount string) object { return object{"cores": object{"value": amount}} }
		specs := several(1, 2, func(slice int) object {
			if chance(4) && !perDevice {
				slice = 0 // Duplicate names make the pool invalid.
			}
			return object{"devices": several(1, 4, func(at int) object {
				device := randomDevice(fmt.Sprintf("d%d%d", slice, at))
				if perDevice {
					maps.Copy(device, randomNodes())
				}
				if partitioned {
					device["consumesCounters"] = []object{{"counterSet": "s", "counters": cores(pick("1", "2", "3"))}}
				}
				return device
			})}
		})
		if partitioned {
			specs = append(specs, object{"sharedCounters": []object{{"name": "s", "counters": cores(pick("3", "6"))}}})
		}
		for _, spec := range specs {
			pool := object{"name": fmt.Sprint("p", at), "generation": 2, "resourceSliceCount": len(specs)}
			maybe(4, pool, "generation", 1)
			spec["driver"], spec["pool"] = driver, pool
			maps.Copy(spec, nodes)
			slices = append(slices, object{"metadata": object{"name": fmt.Sprint("s", 9-len(slices))}, "spec": spec})
		}
	}
	return slices
}

func randomSelectors() []object {
	return []object{{"cel": object{"expression": pick(
		"device.driver == 'x.io'",
		"!device.allowMultipleAllocations",
		"device.attributes['x.io'].numa != 1",
		"device.attributes['x.io'].?numa.orValue(0) != 2",
		"has(device.attributes['y.io'].kind) || !('y.io' in device.attributes)",
		"cel.bind(x, device.attributes['x.io'], x.v.isGreaterThan(semver('1.5.0')))",
		"device.capacity[device.driver].mem.compareTo(quantity('5Gi')) == 1",
	)}}}
}

func randomConfig() object {
	return object{"opaque": object{"driver": "x.io", "parameters": object{"n": random.Intn(4)}}}
}

func randomClass(name string) object {
	spec := object{}
	if name == "some" {
		spec["selectors"] = randomSelectors()
	}
	maybe(30, spec, "config", []object{randomConfig()})
	return object{"metadata": object{"name": name}, "spec": spec}
}

func randomRequest() object {
	request := object{"deviceClassName": pick("any", "any", "some"), "allocationMode": "All"}
	if chance(90) {
		request["allocationMode"], request["count"] = "ExactCount", pick(1, 1, 1, 1, 2, 2, 3)
	}
	maybe(25, request, "selectors", randomSelectors())
	maybe(20, request, "capacity", object{"requests": object{"mem": pick("1Gi", "3Gi", "5Gi")}})
	maybe(20, request, "tolerations", []object{pick(
		object{"operator": "Exists", "effect": "NoSchedule"}, object{"key": "t", "operator": "Equal", "value": "1"})})
	return request
}

func randomClaim(name string) object {
	var names []string
	devices := object{"requests": several(1, pick(1, 2, 3), func(at int) object {
		name := fmt.Sprint("r", at)
		names = append(names, name)
		if chance(70) {
			request := randomRequest()
			maybe(10, request, "adminAccess", true)
			return object{"name": name, "exactly": request}
		}
		return object{"name": name, "firstAvailable": several(2, 3, func(at int) object {
			request := randomRequest()
			request["name"] = fmt.Sprint("s", at)
			names = append(names, fmt.Sprint(name, "/s", at))
			return request
		})}
	})}
	constraint := object{pick("matchAttribute", "distinctAttribute"): pick("x.io/numa", "x.io/v")}
	config := randomConfig()
	maybe(40, constraint, "requests", []string{pick(names...)})
	maybe(70, config, "requests", []string{pick(names...)})
	maybe(35, devices, "constraints", []object{constraint})
	maybe(25, devices, "config", []object{config})
	return object{"metadata": object{"name": name, "namespace": "n"}, "spec": object{"devices": devices}}
}
