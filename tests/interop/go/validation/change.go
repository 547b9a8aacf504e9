package main

import (
	"maps"
	"math/rand"
	"slices"
	"strconv"
)

// Makes random changes to trees. What it puts in was seen under the same name elsewhere, or is odd.
type generator struct {
	*rand.Rand
	// The values of each field's name, in all objects.
	seen map[string][]any
	// The fields that objects have under each name.
	fields map[string]map[string][]any
}

func newGenerator(seed int64) *generator {
	g := &generator{rand.New(rand.NewSource(seed)), map[string][]any{}, map[string]map[string][]any{}}
	for _, k := range kinds {
		for _, object := range k.objects {
			g.learn("", object)
		}
	}
	return g
}

func (g *generator) learn(name string, of any) {
	switch of := of.(type) {
	case map[string]any:
		if g.fields[name] == nil {
			g.fields[name] = map[string][]any{}
		}
		for _, key := range slices.Sorted(maps.Keys(of)) {
			g.fields[name][key] = append(g.fields[name][key], of[key])
			g.learn(key, of[key])
		}
	case []any:
		for _, item := range of {
			g.learn(name, item)
		}
	default:
		g.seen[name] = append(g.seen[name], of)
	}
}

// True once in so many times.
func (g *generator) once(in int) bool { return g.Intn(in) == 0 }

func pick[T any](g *generator, from ...T) T { return from[g.Intn(len(from))] }

var oddTexts = []string{
	"", "a", "b", "A", "a.b", "a_b", "-a", "a-", "a b", " a", "/a", "a/b", "../a", "a/../b", "..a", "..", ".", "a/b/c", "a=b",
	"ü", "0", "1", "-1", "1.5", "100m", "0.5", "1Gi", "1.5Gi", "3Mi", "1.1.1.1", "01.1.1.1", "::ffff:1.1.1.1", "fd00::1", "x\ny",
	"abcdefghijklmnopqrstuvwxyz-abcdefghijklmnopqrstuvwxyz-abcdefghijklmnop", "kubernetes.io/a", "example.com/a", "1%", "150%",
	"Always", "Never", "None", "All", "cpu", "memory", "hugepages-2Mi", "Exists", "In", "Gt",
	"0.0001", "a:latest", "A.b:1/a", "*", "a//b", "/*a", "FD00::0:1", "127.0.0.1", "169.254.0.1", "10.0.0.1/8", "10.1.0.0/16", "fd00::/64", "FD00:0::/64", "010.0.0.0/8",
}

var oddNumbers = []int64{-1, 0, 1, 2, 3, 80, 100, 101, 255, 256, 511, 512, 3600, 65535, 65536, 1 << 31, 1<<31 - 1, 1 << 32}

// A place in a tree: the map or list it lies in, and its key there.
type place struct {
	in   any
	key  string
	at   int
	name string
}

func (p place) get() any {
	if in, ok := p.in.(map[string]any); ok {
		return in[p.key]
	}
	return p.in.([]any)[p.at]
}

func (p place) set(value any) {
	if in, ok := p.in.(map[string]any); ok {
		in[p.key] = value
	} else {
		p.in.([]any)[p.at] = value
	}
}

func places(name string, of any, found []place) []place {
	switch of := of.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(of)) {
			if key == "apiVersion" && name == "" || key == "kind" && name == "" {
				continue
			}
			found = places(key, of[key], append(found, place{in: of, key: key, name: key}))
		}
	case []any:
		for at := range of {
			found = places(name, of[at], append(found, place{in: of, at: at, name: name}))
		}
	}
	return found
}

// The tree with so many changes; the original stays.
func (g *generator) changed(tree any, count int) any {
	tree = clone(tree)
	for range count {
		all := places("", tree, nil)
		if !g.once(8) {
			all = slices.DeleteFunc(all, func(p place) bool { return p.name == "metadata" })
		}
		if len(all) > 0 {
			g.change(all[g.Intn(len(all))])
		}
	}
	return tree
}

func (g *generator) change(p place) {
	if in, ok := p.in.(map[string]any); ok && g.once(4) {
		delete(in, p.key)
		return
	}
	switch value := p.get().(type) {
	case map[string]any:
		fields := g.fields[p.name]
		if len(fields) == 0 || g.once(10) {
			value[g.text(p.name)] = g.text(p.name)
			return
		}
		key := pick(g, slices.Sorted(maps.Keys(fields))...)
		value[key] = clone(pick(g, fields[key]...))
	case []any:
		switch {
		case len(value) > 0 && len(value) < 4 && g.once(30):
			// Beyond the limits that lists have.
			p.set(clone(slices.Repeat(value, pick(g, 5, 9, 33))))
		case len(value) == 0 || g.once(8):
			p.set([]any{})
		case g.once(2):
			copied := clone(value[g.Intn(len(value))])
			if inner := places(p.name, copied, nil); len(inner) > 0 && !g.once(3) {
				g.change(inner[g.Intn(len(inner))])
			}
			p.set(append(slices.Clone(value), copied))
		default:
			at := g.Intn(len(value))
			p.set(slices.Delete(slices.Clone(value), at, at+1))
		}
	case string:
		p.set(g.text(p.name))
	case bool:
		p.set(!value)
	case float64:
		if g.once(3) {
			p.set(float64(pick(g, oddNumbers...)))
		} else {
			p.set(value + float64(g.Intn(3)-1))
		}
	}
}

func (g *generator) text(name string) string {
	if known := g.seen[name]; len(known) > 0 && !g.once(3) {
		if text, ok := pick(g, known...).(string); ok {
			return text
		}
	}
	if g.once(20) {
		return "a" + strconv.Itoa(g.Intn(100))
	}
	return pick(g, oddTexts...)
}

func clone(of any) any {
	switch of := of.(type) {
	case map[string]any:
		made := make(map[string]any, len(of))
		for key, value := range of {
			made[key] = clone(value)
		}
		return made
	case []any:
		made := make([]any, len(of))
		for at, value := range of {
			made[at] = clone(value)
		}
		return made
	}
	return of
}
