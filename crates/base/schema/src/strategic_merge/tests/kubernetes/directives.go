package main

import "reflect"

// directives turns a value into a patch: it drops fields, sets some to null, and adds typical directives.
func (g generator) directives(structure reflect.Type, value map[string]any, present any) map[string]any {
	live, isThere := present.(map[string]any)
	patch := map[string]any{}
	for _, at := range fieldsOf(structure) {
		old, has := value[at.name]
		switch {
		case !has:
			if g.one(25) {
				patch[at.name] = nil
			}
		case at.name != at.mergeKey && g.one(5):
		case g.one(12):
			patch[at.name] = nil
		default:
			g.patchField(patch, at, old, live[at.name])
		}
	}
	g.mark(patch, isThere)
	return patch
}

// mark randomly adds a directive to a map. It only replaces maps that exist, because the library
// drops the replacement otherwise.
func (g generator) mark(patch map[string]any, isThere bool) {
	switch g.random.Intn(30) {
	case 0:
		if isThere {
			patch["$patch"] = "replace"
		}
	case 1:
		patch["$patch"] = "delete"
	case 3, 4:
		names := []any{}
		for _, name := range sortedKeys(patch) {
			if name[0] != '$' {
				names = append(names, name)
			}
		}
		patch["$retainKeys"] = names
	}
}

func (g generator) patchField(patch map[string]any, at field, old, present any) {
	kind := pointed(at.kind)
	switch value := old.(type) {
	case map[string]any:
		if isPlainStruct(kind) {
			patch[at.name] = g.directives(kind, value, present)
			return
		}
		copied := g.changeMap(value, 2).(map[string]any)
		if g.one(5) {
			copied[g.text()] = nil
		}
		_, isThere := present.(map[string]any)
		g.mark(copied, isThere)
		patch[at.name] = copied
	case []any:
		g.list(patch, at, value, present)
	default:
		patch[at.name] = old
	}
}

func (g generator) list(patch map[string]any, at field, old []any, present any) {
	inner := pointed(at.kind.Elem())
	if !at.merges || !isPlainStruct(inner) {
		g.scalars(patch, at, old)
		return
	}
	items, order := []any{}, []any{}
	for _, item := range old {
		fields := item.(map[string]any)
		key := fields[at.mergeKey]
		switch {
		case g.one(4):
			items = append(items, map[string]any{at.mergeKey: key, "$patch": "delete"})
			continue
		case !g.one(4):
			live, _ := present.([]any)
			var there any
			if place := indexOf(live, item, at.mergeKey); place >= 0 {
				there = live[place]
			}
			changed := g.directives(inner, fields, there)
			delete(changed, "$patch")
			changed[at.mergeKey] = key
			items = append(items, changed)
		}
		order = append(order, map[string]any{at.mergeKey: key})
	}
	if g.one(12) {
		items = append(items, map[string]any{"$patch": "replace"})
	}
	if len(items) > 0 || g.one(3) {
		patch[at.name] = items
	}
	if g.one(2) {
		patch["$setElementOrder/"+at.name] = order
	}
}

func (g generator) scalars(patch map[string]any, at field, old []any) {
	if !at.merges {
		patch[at.name] = old
		return
	}
	kept, gone := []any{}, []any{}
	for _, item := range old {
		if g.one(3) {
			gone = append(gone, item)
		} else {
			kept = append(kept, item)
		}
	}
	if g.one(2) {
		patch[at.name] = kept
	}
	if g.one(2) {
		patch["$setElementOrder/"+at.name] = kept
	}
	if len(gone) > 0 {
		patch["$deleteFromPrimitiveList/"+at.name] = gone
	}
}
