package main

import (
	"reflect"
	"sort"

	admissionregistration "k8s.io/api/admissionregistration/v1"
	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	batch "k8s.io/api/batch/v1"
	certificates "k8s.io/api/certificates/v1"
	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	scheduling "k8s.io/api/scheduling/v1"
	storage "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// An objectKind is one kind of object that has metadata of its own.
type objectKind struct {
	name      string
	structure reflect.Type
}

// kindsOfScheme lists the stable kinds, those with many merging lists more than once.
func kindsOfScheme() []objectKind {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		admissionregistration.AddToScheme, apps.AddToScheme, autoscaling.AddToScheme, batch.AddToScheme,
		certificates.AddToScheme, coordination.AddToScheme, core.AddToScheme, discovery.AddToScheme,
		networking.AddToScheme, policy.AddToScheme, rbac.AddToScheme, scheduling.AddToScheme, storage.AddToScheme,
	} {
		if err := add(scheme); err != nil {
			panic(err)
		}
	}
	var kinds []objectKind
	for kind, structure := range scheme.AllKnownTypes() {
		metadata, has := structure.FieldByName("ObjectMeta")
		if !has || !metadata.Anonymous || kind.Version == runtime.APIVersionInternal {
			continue
		}
		if kind.Kind == "PodStatusResult" || kind.Kind == "RangeAllocation" {
			continue // The API does not serve these kinds.
		}
		found := objectKind{name: kind.GroupVersion().String() + "/" + kind.Kind, structure: structure}
		kinds = append(kinds, found)
		switch kind.Kind {
		case "Pod", "Deployment", "Job":
			for weight := 1; weight < 20; weight++ {
				kinds = append(kinds, found)
			}
		}
	}
	sort.Slice(kinds, func(i, j int) bool { return kinds[i].name < kinds[j].name })
	return kinds
}
