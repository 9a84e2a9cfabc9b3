// Records applies and updates, with the conversions that they ask for; see record.sh.
package merge

import (
	"iter"
	"maps"
	"reflect"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/typed"
)

type (
	object     = *typed.TypedValue
	owners     = fieldpath.ManagedFields
	apiVersion = fieldpath.APIVersion
)

func sorted[V any](values map[apiVersion]V) iter.Seq2[apiVersion, V] {
	return func(yield func(apiVersion, V) bool) {
		for _, version := range slices.Sorted(maps.Keys(values)) {
			if !yield(version, values[version]) {
				return
			}
		}
	}
}

type recordingConverter struct {
	Converter
	schemas     typed.JSON
	conversions []typed.JSON
}

func (c *recordingConverter) Convert(in object, version apiVersion) (object, error) {
	before := in.Encode()
	out, err := c.Converter.Convert(in, version)
	if err == nil {
		c.schemas[string(version)] = out.EncodeSchema()
		c.conversions = append(c.conversions, typed.JSON{"object": before, "version": version, "result": out.Encode()})
	}
	return out, err
}

func encodeOwners(managers owners) typed.JSON {
	out := typed.JSON{}
	for name, owned := range managers {
		out[name] = typed.JSON{"version": owned.APIVersion(), "fields": typed.EncodeSet(owned.Set())}
	}
	return out
}

func (s Updater) encodeIgnored() typed.JSON {
	out := typed.JSON{}
	for version, set := range s.IgnoredFields {
		out[string(version)] = typed.EncodeSet(set)
	}
	for version, filter := range s.IgnoreFilter {
		// The filters of the tests have one private field: the excluded set.
		out[string(version)] = typed.EncodeSet((*fieldpath.Set)(reflect.ValueOf(filter).Field(0).UnsafePointer()))
	}
	return out
}

func (s Updater) record(call typed.JSON, live, given object, version apiVersion, run func(*Updater) (object, owners, error)) (object, owners, error) {
	converter := &recordingConverter{Converter: s.Converter, schemas: typed.JSON{string(version): given.EncodeSchema()}}
	s.Converter = converter
	call["live"], call["object"], call["version"] = live.Encode(), given.Encode(), version
	result, managers, err := run(&s)
	if conflicts, ok := err.(Conflicts); ok {
		paths := []string{}
		for _, conflict := range conflicts {
			paths = append(paths, conflict.Manager+" "+conflict.Path.String())
		}
		slices.Sort(paths)
		call["result"] = paths
	} else if err != nil {
		return result, managers, err
	} else if result == nil {
		call["result"] = typed.JSON{"object": call["live"], "owners": encodeOwners(managers)}
	} else {
		call["result"] = typed.JSON{"object": result.Encode(), "owners": encodeOwners(managers)}
	}
	call["schemas"], call["conversions"], call["ignored"] = converter.schemas, converter.conversions, s.encodeIgnored()
	typed.Record(call)
	return result, managers, err
}

func (s *Updater) Apply(live, given object, version apiVersion, managers owners, manager string, force bool) (object, owners, error) {
	call := typed.JSON{"operation": "apply", "manager": manager, "owners": encodeOwners(managers), "force": force}
	return s.record(call, live, given, version, func(s *Updater) (object, owners, error) {
		return s.originalApply(live, given, version, managers, manager, force)
	})
}

func (s *Updater) Update(live, given object, version apiVersion, managers owners, manager string) (object, owners, error) {
	call := typed.JSON{"operation": "update", "manager": manager, "owners": encodeOwners(managers)}
	return s.record(call, live, given, version, func(s *Updater) (object, owners, error) {
		return s.originalUpdate(live, given, version, managers, manager)
	})
}
