// Writes objects, patches, and the results of Kubernetes' own library, one JSON document per line.
// The Rust test beside this program compares the server's strategic merge with them.
//
//	go run . [-seed N] [-cases N] [-most BYTES]
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// A case is one object, one patch of it, and the library's result.
type mergeCase struct {
	Kind   string          `json:"kind"`
	Source string          `json:"source"`
	Object json.RawMessage `json:"object"`
	Patch  json.RawMessage `json:"patch"`
	Result json.RawMessage `json:"result"`
}

func main() {
	seed := flag.Int64("seed", 1, "of the random numbers")
	cases := flag.Int("cases", 1000, "how many")
	most := flag.Int("most", 1<<20, "maximum length of a line in bytes")
	flag.Parse()
	random := rand.New(rand.NewSource(*seed))
	draw := generator{random: random}
	out := json.NewEncoder(os.Stdout)
	out.SetEscapeHTML(false)
	kinds := kindsOfScheme()
	refused, unsettled := 0, 0
	for written := 0; written < *cases; {
		kind := kinds[random.Intn(len(kinds))]
		found, err := newCase(random, kind)
		switch {
		case errors.Is(err, errUnsettled):
			unsettled++
			continue
		case err != nil:
			refused++
			continue
		}
		if line := encode(found); len(line) > *most || found.isPlain() && !draw.one(12) {
			continue
		}
		if err := out.Encode(found); err != nil {
			panic(err)
		}
		written++
	}
	fmt.Fprintln(os.Stderr, "left out:", refused, "that the library refuses,", unsettled, "where its answer changes")
	fmt.Fprintln(os.Stderr, lost, "lists of ports that the library makes otherwise than the manifest says")
}

var (
	errNothing   = errors.New("there is no patch to make")
	errUnsettled = errors.New("the library's answer depends on the order of a Go map")
)

// isPlain reports whether the patch has no nested directive. Few such cases are needed.
func (found mergeCase) isPlain() bool {
	var patch map[string]json.RawMessage
	if err := json.Unmarshal(found.Patch, &patch); err != nil {
		panic(err)
	}
	delete(patch, "metadata")
	return !strings.Contains(string(encode(patch)), `"$`)
}

// newCase generates one case.
func newCase(random *rand.Rand, kind objectKind) (mergeCase, error) {
	draw := generator{random: random}
	if random.Intn(40) == 0 {
		return draw.portsCase()
	}
	file := draw.object(kind)
	original := encode(file)
	modified := encode(draw.change(kind.structure, file, 3))
	live := draw.change(kind.structure, file, 2)
	current := encode(live)
	schema, err := strategicpatch.NewPatchMetaFromStruct(reflect.New(kind.structure).Interface())
	if err != nil {
		panic(err)
	}
	var patch []byte
	var source string
	switch random.Intn(3) {
	case 0:
		source = "three-way"
		patch, err = strategicpatch.CreateThreeWayMergePatch(original, modified, current, schema, true)
	case 1:
		source = "two-way"
		patch, err = strategicpatch.CreateTwoWayMergePatchUsingLookupPatchMeta(original, modified, schema)
	default:
		source = "directives"
		value, _ := draw.change(kind.structure, file, 3).(map[string]any)
		patch = encode(draw.directives(kind.structure, value, live))
	}
	if err != nil || string(patch) == "{}" {
		return mergeCase{}, errNothing
	}
	found := mergeCase{Kind: kind.name, Source: source, Object: current, Patch: patch}
	for attempt := range 12 {
		result, err := strategicpatch.StrategicMergePatchUsingLookupPatchMeta(current, patch, schema)
		if err != nil {
			return found, err
		}
		if attempt > 0 && string(found.Result) != string(result) {
			return found, errUnsettled
		}
		found.Result = result
	}
	if strings.Contains(string(found.Result), `"$patch"`) {
		return found, errors.New("the library left a directive in the object, which the API then refuses")
	}
	return found, nil
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}
