package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

// portsCase simulates `kubectl apply` on a Service whose ports may share a number across protocols.
// The expected result is the manifest, because the library drops such ports.
func (g generator) portsCase() (mergeCase, error) {
	before := g.ports(nil)
	after := g.ports(before)
	original, modified := service(before, ""), service(after, "")
	live := service(before, string(encode(original)))
	ports := map[string]any{}
	for i, port := range live["spec"].(map[string]any)["ports"].([]any) {
		port := port.(map[string]any)
		port["nodePort"] = 30000 + i
		if port["protocol"] == nil {
			port["protocol"] = "TCP"
		}
		if port["targetPort"] == nil {
			port["targetPort"] = port["port"]
		}
		ports[portKey(port)] = port["nodePort"]
		ports["only "+fmt.Sprint(port["port"])] = port["nodePort"]
	}
	modified = service(after, string(encode(modified)))
	schema, err := strategicpatch.NewPatchMetaFromStruct(core.Service{})
	if err != nil {
		panic(err)
	}
	patch, err := strategicpatch.CreateThreeWayMergePatch(encode(original), encode(modified), encode(live), schema, true)
	if err != nil || string(patch) == "{}" {
		return mergeCase{}, errNothing
	}
	object := encode(live)
	library, err := strategicpatch.StrategicMergePatchUsingLookupPatchMeta(object, patch, schema)
	for _, port := range after {
		port := port.(map[string]any)
		number, has := ports[portKey(port)]
		if !has && countNumber(before, port) == 1 && countNumber(after, port) == 1 {
			// The same port over another protocol.
			number, has = ports["only "+fmt.Sprint(port["port"])]
		}
		if has {
			port["nodePort"] = number
		}
	}
	wanted := service(after, "")
	wanted["metadata"] = modified["metadata"]
	if err == nil && !reflect.DeepEqual(settled(library), settled(encode(wanted))) {
		lost++
	}
	return mergeCase{Kind: "v1/Service", Source: "apply", Object: object, Patch: patch, Result: encode(wanted)}, nil
}

func countNumber(ports []any, like map[string]any) int {
	count := 0
	for _, port := range ports {
		if port.(map[string]any)["port"] == like["port"] {
			count++
		}
	}
	return count
}

// lost counts the library's results that differ from the manifest.
var lost int

func service(ports []any, manifest string) map[string]any {
	object := map[string]any{"apiVersion": "v1", "kind": "Service"}
	var copied []any
	if err := json.Unmarshal(encode(ports), &copied); err != nil {
		panic(err)
	}
	object["spec"] = map[string]any{"ports": copied}
	if manifest != "" {
		object["metadata"] = map[string]any{"annotations": map[string]any{lastApplied: manifest}}
	}
	return object
}

func portKey(port map[string]any) string {
	protocol := port["protocol"]
	if protocol == nil {
		protocol = "TCP"
	}
	return fmt.Sprint(port["port"], protocol)
}

// ports generates a list, or one that differs from another in some of its items.
func (g generator) ports(from []any) []any {
	list := []any{}
	taken := map[string]bool{}
	add := func(port map[string]any) {
		if key := portKey(port); !taken[key] {
			taken[key] = true
			list = append(list, port)
		}
	}
	for _, old := range from {
		port := map[string]any{}
		maps.Copy(port, old.(map[string]any))
		switch g.random.Intn(8) {
		case 0, 1:
			continue
		case 2:
			port["targetPort"] = 8000 + g.random.Intn(3)
		case 3:
			delete(port, "targetPort")
		case 4:
			port["appProtocol"] = g.text()
		}
		add(port)
	}
	for count := g.random.Intn(3); count > 0 || len(list) == 0; count-- {
		port := map[string]any{"port": []int{53, 80, 443}[g.random.Intn(3)]}
		if protocol := []string{"", "TCP", "UDP"}[g.random.Intn(3)]; protocol != "" {
			port["protocol"] = protocol
		}
		if g.one(2) {
			port["targetPort"] = 8000 + g.random.Intn(3)
		}
		port["name"] = fmt.Sprintf("p%d", g.random.Intn(1000))
		add(port)
	}
	if g.one(6) {
		g.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return list
}

// settled omits the values that the API sets by default.
func settled(object []byte) any {
	var value map[string]any
	if err := json.Unmarshal(object, &value); err != nil {
		panic(err)
	}
	spec := value["spec"].(map[string]any)
	list, _ := spec["ports"].([]any)
	for _, port := range list {
		port := port.(map[string]any)
		delete(port, "nodePort")
		if port["protocol"] == "TCP" || port["protocol"] == nil {
			delete(port, "protocol")
		}
		if port["targetPort"] == port["port"] || port["targetPort"] == nil {
			delete(port, "targetPort")
		}
	}
	return spec
}
