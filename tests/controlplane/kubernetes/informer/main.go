// Command informer runs a client-go informer on one resource and prints its cache after every change.
//
// Usage: informer KUBECONFIG GROUP VERSION RESOURCE. Each line of output is a JSON array of the cached objects.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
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
	client := dynamic.NewForConfigOrDie(config).Resource(resource)
	// The package dynamicinformer does the same, but imports the clients of all built-in kinds.
	informer := cache.NewSharedInformer(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return client.List(ctx, options)
		},
		WatchFuncWithContext: client.Watch,
	}, &unstructured.Unstructured{}, 0)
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
