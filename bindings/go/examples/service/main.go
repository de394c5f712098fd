// Registers a worker under a lease, and prints the workers that come and go after it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"drax/bindings/go/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	kv := client.New("", 0, nil)
	defer kv.Close()
	key := "workers/" + os.Args[1]

	lease, err := kv.NewLease(ctx, 10*time.Second)
	check(err)
	defer lease.Revoke()
	go func() {
		<-lease.Done() // the registration is gone, or is about to go
		stop()
	}()

	result, err := kv.Txn(ctx, client.Txn{
		If:   []client.Compare{client.CompareExists(key, false)},
		Then: []client.Op{client.OpPut(key, []byte("up"), client.WithLease(lease.ID()))},
	})
	check(err)
	if !result.Succeeded {
		fmt.Println("the name is taken")
		return
	}

	watcher, err := kv.WatchChanges(ctx, client.Directory("workers"), result.Revision)
	check(err)
	defer watcher.Close()
	for {
		update, err := watcher.Next(ctx)
		if ctx.Err() != nil {
			return
		}
		check(err)
		for _, event := range update.Events {
			fmt.Println(event.Key, "deleted:", event.Deleted)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
