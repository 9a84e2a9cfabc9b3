package main

import (
	"maps"
	"math/rand"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// A generator produces random JSON values of API types.
type generator struct{ random *rand.Rand }

// The maximum depth of a value: JSONSchemaProps and other types are recursive.
const deepest = 9

func (g generator) one(in int) bool { return g.random.Intn(in) == 0 }

func (g generator) text() string { return string(rune('a' + g.random.Intn(4))) }

func (g generator) object(kind objectKind) map[string]any {
	object := g.fields(kind.structure, 0)
	slash := strings.LastIndex(kind.name, "/")
	object["apiVersion"], object["kind"] = kind.name[:slash], kind.name[slash+1:]
	return object
}

// A field of a type's JSON form.
type field struct {
	name     string
	kind     reflect.Type
	mergeKey string
	merges   bool
}

func fieldsOf(structure reflect.Type) []field {
	var found []field
	for at := range structure.Fields() {
		name, options, _ := strings.Cut(at.Tag.Get("json"), ",")
		if strings.Contains(options, "inline") {
			found = append(found, fieldsOf(at.Type)...)
			continue
		}
		if name == "" || name == "-" {
			continue
		}
		merges := strings.Contains(at.Tag.Get("patchStrategy"), "merge")
		found = append(found, field{name: name, kind: at.Type, mergeKey: at.Tag.Get("patchMergeKey"), merges: merges})
	}
	return found
}

// likelihood is the chance that a field is set: two or three per struct, merging lists more often.
func (g generator) wanted(at field, count, depth int) bool {
	switch at.name {
	case "apiVersion", "kind", "managedFields", "creationTimestamp", "generation", "status":
		return g.one(30)
	case "spec", "template":
		return true
	case "metadata":
		return depth == 0 && !g.one(3)
	}
	if at.merges || at.name == "volumes" || at.name == "strategy" {
		return depth < 5 && !g.one(3) || g.one(4)
	}
	return g.random.Intn(count+1) < 2
}

func (g generator) fields(structure reflect.Type, depth int) map[string]any {
	value := map[string]any{}
	fields := fieldsOf(structure)
	for _, at := range fields {
		if g.wanted(at, len(fields), depth) {
			if drawn := g.field(at, depth+1); drawn != nil {
				value[at.name] = drawn
			}
		}
	}
	return value
}

func (g generator) field(at field, depth int) any {
	if at.kind.Kind() != reflect.Slice || at.kind.Elem().Kind() == reflect.Uint8 {
		return g.value(at.kind, depth)
	}
	if depth > deepest {
		return nil
	}
	list := []any{}
	for count := 1 + g.random.Intn(3); len(list) < count; {
		item := g.item(at, depth)
		if item == nil {
			return nil
		}
		if at.merges && indexOf(list, item, at.mergeKey) >= 0 {
			count--
			continue
		}
		list = append(list, item)
	}
	return list
}

func (g generator) item(at field, depth int) any {
	item := g.value(at.kind.Elem(), depth+1)
	if fields, ok := item.(map[string]any); ok && at.mergeKey != "" {
		for _, inner := range fieldsOf(pointed(at.kind.Elem())) {
			if inner.name == at.mergeKey && fields[at.mergeKey] == nil {
				fields[at.mergeKey] = g.value(inner.kind, depth+1)
			}
		}
	}
	return item
}

// indexOf finds the item that a merge treats as the same.
func indexOf(list []any, item any, mergeKey string) int {
	for i, other := range list {
		if mergeKey == "" && reflect.DeepEqual(other, item) {
			return i
		}
		if mergeKey != "" && reflect.DeepEqual(other.(map[string]any)[mergeKey], item.(map[string]any)[mergeKey]) {
			return i
		}
	}
	return -1
}

func pointed(kind reflect.Type) reflect.Type {
	for kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	return kind
}

func isPlainStruct(kind reflect.Type) bool {
	switch kind {
	case reflect.TypeFor[resource.Quantity](), reflect.TypeFor[intstr.IntOrString](), reflect.TypeFor[meta.Time](),
		reflect.TypeFor[meta.MicroTime](), reflect.TypeFor[runtime.RawExtension](), reflect.TypeFor[meta.FieldsV1]():
		return false
	}
	return kind.Kind() == reflect.Struct
}

func (g generator) value(kind reflect.Type, depth int) any {
	kind = pointed(kind)
	if depth > deepest {
		return nil
	}
	switch kind {
	case reflect.TypeFor[resource.Quantity]():
		return []string{"1", "2", "500m"}[g.random.Intn(3)]
	case reflect.TypeFor[intstr.IntOrString]():
		return []any{int64(1), "a", "25%"}[g.random.Intn(3)]
	case reflect.TypeFor[meta.Time]():
		return "2026-01-01T00:00:00Z"
	case reflect.TypeFor[meta.MicroTime]():
		return "2026-01-01T00:00:00.000000Z"
	case reflect.TypeFor[runtime.RawExtension](), reflect.TypeFor[meta.FieldsV1]():
		return map[string]any{g.text(): map[string]any{}}
	}
	switch kind.Kind() {
	case reflect.Struct:
		return g.fields(kind, depth)
	case reflect.String:
		return g.text()
	case reflect.Bool:
		return g.one(2)
	case reflect.Int32, reflect.Int64:
		return int64(g.random.Intn(3))
	case reflect.Slice:
		if kind.Elem().Kind() == reflect.Uint8 {
			return "YQ=="
		}
		return []any{g.value(kind.Elem(), depth+1)}
	case reflect.Map:
		value := map[string]any{}
		for count := 1 + g.random.Intn(3); count > 0; count-- {
			if drawn := g.value(kind.Elem(), depth+1); drawn != nil {
				value[g.text()] = drawn
			}
		}
		return value
	}
	return nil
}

// change copies a value with some fields and items removed, added, changed or moved. A higher `often` means fewer changes.
func (g generator) change(structure reflect.Type, value map[string]any, often int) any {
	changed := map[string]any{}
	for _, at := range fieldsOf(structure) {
		old, has := value[at.name]
		switch {
		case at.name == "apiVersion" || at.name == "kind":
			if has {
				changed[at.name] = old
			}
		case !has:
			if g.one(12 * often) {
				if drawn := g.field(at, 4); drawn != nil {
					changed[at.name] = drawn
				}
			}
		case g.one(4 * often):
		default:
			changed[at.name] = g.changeField(at, old, often)
		}
	}
	return changed
}

func (g generator) changeField(at field, old any, often int) any {
	kind := pointed(at.kind)
	switch value := old.(type) {
	case map[string]any:
		if isPlainStruct(kind) {
			return g.change(kind, value, often)
		}
		return g.changeMap(value, often)
	case []any:
		return g.changeList(at, value, often)
	}
	if g.one(2 * often) {
		return g.value(kind, 4)
	}
	return old
}

func (g generator) changeMap(old map[string]any, often int) any {
	changed := map[string]any{}
	for _, key := range sortedKeys(old) {
		if !g.one(2 * often) {
			changed[key] = old[key]
		}
	}
	if g.one(often) {
		for _, key := range sortedKeys(old) {
			changed[g.text()] = old[key]
			break
		}
	}
	return changed
}

func (g generator) changeList(at field, old []any, often int) any {
	list := []any{}
	inner := pointed(at.kind.Elem())
	for _, item := range old {
		if g.one(2 * often) {
			continue
		}
		if fields, ok := item.(map[string]any); ok && isPlainStruct(inner) {
			changed := g.change(inner, fields, often).(map[string]any)
			if at.mergeKey != "" {
				changed[at.mergeKey] = fields[at.mergeKey]
			}
			item = changed
		}
		list = append(list, item)
	}
	if g.one(often) {
		item := g.item(at, 4)
		if item != nil && (!at.merges || indexOf(list, item, at.mergeKey) < 0) {
			place := g.random.Intn(len(list) + 1)
			list = append(list[:place], append([]any{item}, list[place:]...)...)
		}
	}
	if g.one(2 * often) {
		g.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return list
}

func sortedKeys(value map[string]any) []string { return slices.Sorted(maps.Keys(value)) }
