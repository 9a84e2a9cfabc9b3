// Records the operations on typed values; see record.sh.
package typed

import (
	"encoding/json"
	"os"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/schema"
	"sigs.k8s.io/structured-merge-diff/v6/value"
)

type JSON = map[string]any

// The tests also validate their schemas and some large samples, which are not cases.
const maxTypes = 40

var calls = must(os.Create("calls.jsonl"))

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func Record(call JSON) {
	must(calls.Write(append(must(json.Marshal(call)), '\n')))
}

func EncodeSet(set *fieldpath.Set) json.RawMessage {
	return must(set.ToJSON())
}

func (tv TypedValue) Encode() json.RawMessage {
	return must(value.ToJSON(tv.value))
}

// EncodeSchema lists the resolved types, which refer to each other by index. The root comes first.
func (tv TypedValue) EncodeSchema() (types []JSON) {
	known := map[schema.TypeRef]int{}
	var add func(schema.TypeRef) any
	add = func(ref schema.TypeRef) any {
		if ref == (schema.TypeRef{}) {
			return nil
		}
		if index, ok := known[ref]; ok {
			return index
		}
		atom, _ := tv.schema.Resolve(ref)
		out := JSON{"scalar": atom.Scalar}
		known[ref], types = len(types), append(types, out)
		if list := atom.List; list != nil {
			out["list"] = JSON{"item": add(list.ElementType), "keys": list.Keys, "relationship": list.ElementRelationship}
		}
		if m := atom.Map; m != nil {
			fields := JSON{}
			for _, field := range m.Fields {
				fallback := TypedValue{value: value.NewValueInterface(field.Default)}
				fields[field.Name] = JSON{"type": add(field.Type), "default": fallback.Encode()}
			}
			out["map"] = JSON{"fields": fields, "additional": add(m.ElementType), "relationship": m.ElementRelationship}
		}
		return known[ref]
	}
	add(tv.typeRef)
	return types
}

// record leaves out calls on anything but maps: every Kubernetes object is one.
func (tv TypedValue) record(operation string, other *TypedValue, result any) {
	_, isSchema := tv.schema.FindNamedType("typeDef")
	if !isSchema && len(tv.schema.Types) <= maxTypes && tv.value.IsMap() && other.value.IsMap() {
		Record(JSON{"operation": operation, "schema": tv.EncodeSchema(), "live": tv.Encode(), "object": other.Encode(), "result": result})
	}
}

func (tv TypedValue) Validate(options ...ValidationOptions) error {
	tv.record("validate", &tv, tv.originalValidate() == nil)
	return tv.originalValidate(options...)
}

func (tv TypedValue) ToFieldSet() (*fieldpath.Set, error) {
	set, err := tv.originalToFieldSet()
	if err == nil && tv.originalValidate(AllowDuplicates) == nil {
		tv.record("paths", &tv, EncodeSet(set))
	}
	return set, err
}

func (tv TypedValue) Merge(other *TypedValue) (*TypedValue, error) {
	merged, err := tv.originalMerge(other)
	if err == nil {
		tv.record("merge", other, merged.Encode())
	}
	return merged, err
}

func (tv TypedValue) Compare(other *TypedValue) (*Comparison, error) {
	changes, err := tv.originalCompare(other)
	if err == nil {
		tv.record("compare", other, JSON{"written": EncodeSet(changes.Added.Union(changes.Modified)), "removed": EncodeSet(changes.Removed)})
	}
	return changes, err
}
