// Prints what a client-go informer with default settings reports about the ConfigMaps that have
// the label "watched". It runs in a pod and reaches the masters through their Service.
package main

import (
	"fmt"
	"log"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	informers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

func report(verb string, object any) {
	if configMap, ok := object.(*core.ConfigMap); ok {
		fmt.Println("event:", verb, configMap.Name, configMap.Data["value"])
	} else {
		fmt.Println("event: missed", verb, object)
	}
}

func main() {
	config, err := rest.InClusterConfig()
	if err != nil {
		log.Fatal(err)
	}
	informer := informers.NewFilteredConfigMapInformer(kubernetes.NewForConfigOrDie(config), "default", 0, nil,
		func(options *meta.ListOptions) { options.LabelSelector = "watched" })
	_, err = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { report("add", object) },
		UpdateFunc: func(_, object any) { report("update", object) },
		DeleteFunc: func(object any) { report("delete", object) },
	})
	if err != nil {
		log.Fatal(err)
	}
	informer.Run(wait.NeverStop)
}
