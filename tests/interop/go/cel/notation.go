package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	kubecel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/mutation"
	"k8s.io/apiserver/pkg/cel/mutation/dynamic"
)

// show writes a value as the Display of libs/kube/cel's Value does.
func show(value ref.Val) string {
	switch v := value.(type) {
	case types.Null:
		return "null"
	case types.Bool, types.Int:
		return fmt.Sprint(v)
	case types.Uint:
		return fmt.Sprintf("%du", v)
	case types.Double:
		return fmt.Sprintf("double(%g)", v)
	case types.String:
		return strconv.Quote(string(v))
	case types.Bytes:
		return "b" + strconv.Quote(string(v))
	case types.Duration:
		return fmt.Sprintf("duration(%v)", v.Duration)
	case types.Timestamp:
		return fmt.Sprintf("timestamp(%s)", v.Format(time.RFC3339Nano))
	case *types.Optional:
		if !v.HasValue() {
			return "optional.none()"
		}
		return fmt.Sprintf("optional.of(%s)", show(v.GetValue()))
	case *types.Type:
		return v.TypeName()
	case kubecel.IP:
		return fmt.Sprintf("ip(%v)", v.Addr)
	case kubecel.CIDR:
		return fmt.Sprintf("cidr(%v)", v.Prefix)
	case kubecel.Quantity, *kubecel.Quantity:
		return fmt.Sprintf("quantity(%v)", v.Value())
	case *dynamic.ObjectVal:
		return v.Type().TypeName() + show(types.DefaultTypeAdapter.NativeToValue(v.Value()))
	case *mutation.JSONPatchVal:
		fields := map[string]any{}
		for _, name := range []string{"op", "path", "from", "value"} {
			if v.IsSet(types.String(name)) == types.True {
				fields[name] = v.Get(types.String(name))
			}
		}
		return "JSONPatch" + show(types.DefaultTypeAdapter.NativeToValue(fields))
	case traits.Lister:
		return "[" + strings.Join(each(v, show), ", ") + "]"
	case traits.Mapper:
		entries := each(v, func(key ref.Val) string { return show(key) + ": " + show(v.Get(key)) })
		slices.Sort(entries)
		return "{" + strings.Join(entries, ", ") + "}"
	}
	return "<" + value.Type().TypeName() + ">"
}

func each(iterable traits.Iterable, write func(ref.Val) string) (texts []string) {
	for it := iterable.Iterator(); it.HasNext() == types.True; {
		texts = append(texts, write(it.Next()))
	}
	return texts
}

// parseType consumes one type from words in prefix notation.
func parseType(words *[]string) *cel.Type {
	word := (*words)[0]
	*words = (*words)[1:]
	switch word {
	case "list":
		return cel.ListType(parseType(words))
	case "map":
		return cel.MapType(parseType(words), parseType(words))
	}
	scalars := []*cel.Type{
		cel.BoolType, cel.BytesType, cel.DoubleType, cel.DurationType, cel.DynType, cel.IntType, cel.NullType,
		cel.StringType, cel.TimestampType, cel.UintType,
	}
	return scalars[slices.IndexFunc(scalars, func(t *cel.Type) bool { return t.TypeName() == word })]
}
