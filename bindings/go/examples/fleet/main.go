// One instance of a fleet, which serves the value of a key. docs/FLEETS.md says how to deploy it.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"drax/bindings/go/node"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, os.Interrupt) // unlike C and Python, Go needs this
	settings := map[string]string{
		"home": "data", "peer": "app:2380", "voters": "3", "key": "drax.key",
	}
	if exists := os.Getenv("FLEET_EXISTS"); exists != "" && exists != "0" {
		settings["existing"] = "on"
	}
	instance, err := node.Start(settings) // waits for the data
	if err != nil {
		log.Fatal(err)
	}
	kv := instance.KVStore(0)

	http.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "ok")
	})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if pair, err := kv.Get("greeting"); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else {
			fmt.Fprintln(w, string(pair.Value))
		}
	})
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()

	select {
	case arrived := <-stop:
		if arrived == os.Interrupt {
			instance.Hurry()
		}
		kv.Close()
		instance.Stop() // hands its vote over
	case <-instance.Done():
		log.Fatal(instance.Err())
	}
}
