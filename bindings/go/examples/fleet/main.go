// One instance of a fleet, which serves the value of a key. docs/FLEETS.md says how to deploy it.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"drax/bindings/go/node"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	settings := map[string]string{
		"home": "data", "peer": "app:2380", "voters": "3", "key": "drax.key",
	}
	if exists := os.Getenv("FLEET_EXISTS"); exists != "" && exists != "0" {
		settings["existing"] = "on"
	}
	instance, err := node.Start(settings)
	if err != nil {
		log.Fatal(err)
	}
	kv := instance.KVStore(0)

	http.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		probe, cancel := context.WithTimeout(r.Context(), 500*time.Millisecond)
		defer cancel()
		err := instance.WaitVoters(probe, 1)
		reply(w, instance.Explain(), err)
	})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if pair, err := kv.Get("greeting"); err != nil {
			reply(w, "", err)
		} else {
			reply(w, string(pair.Value), nil)
		}
	})
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()

	select {
	case <-ctx.Done():
		kv.Close()
		instance.Stop() // hands its vote over
	case <-instance.Done():
		log.Fatal(instance.Err())
	}
}

func reply(w http.ResponseWriter, body string, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, body)
}
