// Command cel compiles and evaluates expressions in Kubernetes' CEL environment, for libs/kube/cel to be compared with.
//
// Usage: cel INPUT.json
//
// Each line of standard input is a request. Each line of output lists the distinct outcomes of one request.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/checker"
	"github.com/google/cel-go/ext"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	kubecel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/common"
	"k8s.io/apiserver/pkg/cel/environment"
	"k8s.io/apiserver/pkg/cel/library"
	"k8s.io/apiserver/pkg/cel/mutation"
	"k8s.io/apiserver/pkg/cel/openapi"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

type request struct {
	Expression string
	// Extended selects the environment of stored expressions, with patch types and cel.bind.
	Extended bool
	// Variables are declared in addition.
	Variables []variable
	// Runs is the number of evaluations. Go iterates over maps in a random order, so they can differ.
	Runs int
}

type variable struct {
	Name string
	// Type is in prefix notation: ["map", "string", "int"].
	Type []string
	// Value is an expression, or empty for an unbound variable.
	Value string
}

type oracle struct {
	plain, extended *cel.Env
	root            *kubecel.DeclType
	bindings        map[string]any
}

func main() {
	debug.SetGCPercent(800)
	o := newOracle(must(os.ReadFile(os.Args[1])))
	out := bufio.NewWriter(os.Stdout)
	requests, responses := json.NewDecoder(os.Stdin), json.NewEncoder(out)
	for requests.More() {
		var r request
		check(requests.Decode(&r))
		check(responses.Encode(o.outcomes(r)))
	}
	check(out.Flush())
}

func newOracle(text []byte) *oracle {
	var typed struct{ Schema *spec.Schema }
	var data map[string]any
	check(json.Unmarshal(text, &typed))
	check(kubejson.Unmarshal(text, &data))
	root := openapi.SchemaDeclType(typed.Schema, true).MaybeAssignTypeName("selfType")
	base := environment.MustBaseEnvSet(environment.DefaultCompatibilityVersion())
	plain := must(base.Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		DeclTypes:         []*kubecel.DeclType{root},
		EnvOptions: []cel.EnvOption{
			cel.Variable("self", root.CelType()),
			cel.Variable("oldSelf", root.CelType()),
			cel.Variable("object", cel.DynType),
			cel.Variable("authorizer", library.AuthorizerType),
			cel.Variable("authorizer.requestResource", library.ResourceCheckType),
		},
	}))
	extended := must(plain.Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		EnvOptions: []cel.EnvOption{
			common.ResolverEnvOption(&mutation.DynamicTypeResolver{}),
			library.JSONPatch(),
			ext.Bindings(ext.BindingsVersion(0)),
		},
	}))
	resource, who := common.WithTypeAndObjectMeta(typed.Schema), &user.DefaultInfo{Name: "user"}
	return &oracle{
		plain:    plain.NewExpressionsEnv(),
		extended: extended.StoredExpressionsEnv(),
		root:     root,
		bindings: map[string]any{
			"self":                       openapi.UnstructuredToVal(data["self"], resource),
			"oldSelf":                    openapi.UnstructuredToVal(data["oldSelf"], resource),
			"object":                     data["self"],
			"authorizer":                 library.NewAuthorizerVal(who, echo{}),
			"authorizer.requestResource": library.NewResourceAuthorizerVal(who, echo{}, deployment{}),
		},
	}
}

func (o *oracle) outcomes(r request) (outcomes []string) {
	defer func() {
		if cause := recover(); cause != nil {
			outcomes = []string{fmt.Sprint("internal error: ", cause)}
		}
	}()
	env, bindings := o.plain, o.bindings
	if r.Extended {
		env = o.extended
	}
	if len(r.Variables) > 0 {
		bindings = map[string]any{}
	}
	for _, v := range r.Variables {
		env = must(env.Extend(cel.Variable(v.Name, parseType(&v.Type))))
		if v.Value != "" {
			ast, _ := o.plain.Compile(v.Value)
			bindings[v.Name], _, _ = must(o.plain.Program(ast)).Eval(cel.NoVars())
		}
	}
	ast, issues := env.Compile(r.Expression)
	if issues != nil {
		return []string{issues.String()}
	}
	program, err := env.Program(ast)
	if err != nil {
		return []string{"instantiation failed: " + err.Error()}
	}
	estimate := must(env.EstimateCost(ast, &library.CostEstimator{SizeEstimator: o}))
	for range max(r.Runs, 1) {
		value, details, err := program.Eval(bindings)
		result := fmt.Sprint("error: ", err)
		if err == nil {
			result = show(value)
		}
		outcome := fmt.Sprintf("%v, estimate %d..%d, cost %d: %s",
			ast.OutputType(), estimate.Min, estimate.Max, *details.ActualCost(), result)
		if !slices.Contains(outcomes, outcome) {
			outcomes = append(outcomes, outcome)
		}
	}
	return outcomes
}

// EstimateSize bounds sizes by the schema, whichever variable the path starts with, as for the rules of a CRD.
func (o *oracle) EstimateSize(node checker.AstNode) *checker.SizeEstimate {
	if len(node.Path()) == 0 {
		return nil
	}
	at := o.root
	for _, step := range node.Path()[1:] {
		children := map[string]*kubecel.DeclType{"@items": at.ElemType, "@values": at.ElemType, "@keys": at.KeyType}
		if field := at.Fields[step]; field != nil {
			children[step] = field.Type
		}
		if at = children[step]; at == nil {
			return nil
		}
	}
	return &checker.SizeEstimate{Max: uint64(at.MaxElements)}
}

func (*oracle) EstimateCallCost(string, string, *checker.AstNode, []checker.AstNode) *checker.CallEstimate {
	return nil
}

// echo allows "get", fails "fail", and gives the attributes as its reason.
type echo struct{}

func (echo) Authorize(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
	reason := strings.Join([]string{
		a.GetUser().GetName(), a.GetPath(), a.GetAPIGroup(), a.GetResource(), a.GetSubresource(), a.GetNamespace(), a.GetName(),
	}, "|")
	switch a.GetVerb() {
	case "get":
		return authorizer.DecisionAllow, reason, nil
	case "fail":
		return authorizer.DecisionNoOpinion, reason, errors.New("unavailable")
	}
	return authorizer.DecisionNoOpinion, reason, nil
}

type deployment struct{}

func (deployment) GetName() string        { return "web" }
func (deployment) GetNamespace() string   { return "default" }
func (deployment) GetSubresource() string { return "scale" }
func (deployment) GetResource() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
