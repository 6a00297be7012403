// Command informer runs a client-go informer on one resource and prints its cache after every change.
//
// Usage: informer KUBECONFIG GROUP VERSION RESOURCE. Each line of output is a JSON array of the cached objects.
package main

import (
	"encoding/json"
	"log"
	"os"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: informer KUBECONFIG GROUP VERSION RESOURCE")
	}
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	resource := schema.GroupVersionResource{Group: os.Args[2], Version: os.Args[3], Resource: os.Args[4]}
	factory := dynamicinformer.NewDynamicSharedInformerFactory(dynamic.NewForConfigOrDie(config), 0)
	informer := factory.ForResource(resource).Informer()
	printCache := func(any) {
		if err := json.NewEncoder(os.Stdout).Encode(informer.GetStore().List()); err != nil {
			log.Fatal(err)
		}
	}
	_, err = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    printCache,
		UpdateFunc: func(_, object any) { printCache(object) },
		DeleteFunc: printCache,
	})
	if err != nil {
		log.Fatal(err)
	}
	informer.Run(wait.NeverStop)
}
