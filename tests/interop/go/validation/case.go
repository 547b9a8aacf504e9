package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/capabilities"
)

func init() {
	// As with --allow-privileged, which installers set.
	capabilities.Setup(true, 0)
}

// An object, and what upstream says of it.
type oneCase struct {
	Group      string `json:"group"`
	Kind       string `json:"kind"`
	Namespaced bool   `json:"namespaced"`
	Part       string `json:"part"`
	// As it came.
	Raw any `json:"raw"`
	// As it came, with its defaults.
	Given json.RawMessage `json:"given"`
	// As it is validated.
	Object   json.RawMessage `json:"object"`
	Old      json.RawMessage `json:"old,omitempty"`
	Errors   []wrong         `json:"errors"`
	Warnings []string        `json:"warnings"`
	// The fields for which the old object could not have been created.
	OldInvalid []string `json:"oldInvalid,omitempty"`
}

type wrong struct {
	Reason string `json:"reason"`
	Field  string `json:"field"`
	Text   string `json:"text"`
}

// Collects warnings.
type recorder struct {
	sync.Mutex
	texts []string
}

func (r *recorder) AddWarning(_, text string) {
	r.Lock()
	defer r.Unlock()
	r.texts = append(r.texts, text)
}

func makeCase(g *generator, k kind) oneCase {
	for {
		made, err := tryCase(g, k)
		if err == nil {
			return made
		}
	}
}

// Not all changes leave an object that can be decoded, and upstream's validation breaks down over some.
func tryCase(g *generator, k kind) (made oneCase, err error) {
	defer func() {
		if broken := recover(); broken != nil {
			err = fmt.Errorf("%v", broken)
		}
	}()
	tree := g.changed(k.object(g), g.Intn(5))
	part := ""
	if g.once(3) {
		part = pick(g, slices.Sorted(maps.Keys(k.parts))...)
	}
	isUpdate := part != "" || g.once(3)
	made = oneCase{Group: k.version.Group, Kind: k.name, Part: part, Errors: []wrong{}, Warnings: []string{}}
	if !isUpdate {
		made.Raw = tree
		object, err := decode(k, tree)
		if err != nil {
			return made, err
		}
		made.Namespaced = k.create.NamespaceScoped()
		ctx, warnings := newContext(k, part, made.Namespaced)
		if made.Given, err = encode(k, object); err != nil {
			return made, err
		}
		k.create.PrepareForCreate(ctx, object)
		if made.Object, err = encode(k, object); err != nil {
			return made, err
		}
		made.tell(rest.ValidateCreate(ctx, object, k.create))
		if len(made.Errors) == 0 {
			warnings.texts = append(warnings.texts, k.create.WarningsOnCreate(ctx, object)...)
		}
		made.Warnings = append(made.Warnings, warnings.texts...)
		return made, nil
	}
	before := tree
	if g.once(2) {
		before = k.object(g)
	}
	strategy := k.parts[part]
	after := g.changed(before, 1+g.Intn(3))
	if g.once(4) {
		// Another object under the same name, for transitions that no few changes make.
		other := g.changed(k.object(g), g.Intn(2)).(map[string]any)
		other["metadata"] = before.(map[string]any)["metadata"]
		after = other
	}
	made.Raw = after
	old, err := decode(k, before)
	if err != nil {
		return made, err
	}
	object, err := decode(k, after)
	if err != nil {
		return made, err
	}
	made.Namespaced = strategy.NamespaceScoped()
	ctx, warnings := newContext(k, part, made.Namespaced)
	if made.Given, err = encode(k, object); err != nil {
		return made, err
	}
	now, err := meta.Accessor(object)
	if err != nil {
		return made, err
	}
	then, err := meta.Accessor(old)
	if err != nil {
		return made, err
	}
	now.SetGeneration(then.GetGeneration())
	strategy.PrepareForUpdate(ctx, object, old)
	if made.Old, err = encode(k, old); err != nil {
		return made, err
	}
	now.SetUID(then.GetUID())
	now.SetCreationTimestamp(then.GetCreationTimestamp())
	if made.Object, err = encode(k, object); err != nil {
		return made, err
	}
	made.tell(rest.ValidateUpdate(ctx, object, old, strategy))
	if len(made.Errors) == 0 {
		warnings.texts = append(warnings.texts, strategy.WarningsOnUpdate(ctx, object, old)...)
	}
	made.Warnings = append(made.Warnings, warnings.texts...)
	ctx, _ = newContext(k, "", made.Namespaced)
	for _, err := range rest.ValidateCreate(ctx, old, k.create) {
		made.OldInvalid = append(made.OldInvalid, err.Field)
	}
	return made, nil
}

func (c *oneCase) tell(errors field.ErrorList) {
	for _, err := range errors {
		c.Errors = append(c.Errors, wrong{string(err.Type), err.Field, err.ErrorBody()})
	}
}

func newContext(k kind, part string, namespaced bool) (context.Context, *recorder) {
	namespace := ""
	if namespaced {
		namespace = metav1.NamespaceDefault
	}
	ctx := request.WithNamespace(context.Background(), namespace)
	ctx = request.WithUser(ctx, &user.DefaultInfo{Name: "me"})
	ctx = request.WithRequestInfo(ctx, &request.RequestInfo{
		IsResourceRequest: true, APIGroup: k.version.Group, APIVersion: k.version.Version, Subresource: part, Verb: "update",
	})
	warnings := &recorder{}
	return warning.WithWarningRecorder(ctx, warnings), warnings
}

// The object as its own JSON gives it, in which nothing and an empty list are the same.
func decode(k kind, tree any) (runtime.Object, error) {
	given, err := json.Marshal(tree)
	if err != nil {
		return nil, err
	}
	object, err := runtime.Decode(legacyscheme.Codecs.UniversalDecoder(), given)
	if err != nil {
		return nil, err
	}
	clean, err := encode(k, object)
	if err != nil {
		return nil, err
	}
	return runtime.Decode(legacyscheme.Codecs.UniversalDecoder(), clean)
}

func encode(k kind, object runtime.Object) (json.RawMessage, error) {
	encoded, err := runtime.Encode(legacyscheme.Codecs.LegacyCodec(k.version), object)
	return json.RawMessage(encoded), err
}
