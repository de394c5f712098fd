// Restart_client URL... writes new keys below go/ with etcd's client, and watches them. After
// SIGTERM, it prints the report that test_rolling_restart.py describes.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	prefix  = "go/"
	lastKey = prefix + "last"
	clients = 4
	writers = 3 // of each client
)

type report struct {
	lock    sync.Mutex
	Written int               `json:"written"`
	Failed  map[string]string `json:"failed"`
	Events  []int             `json:"events"`
}

func (r *report) put(client *clientv3.Client, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := client.Put(ctx, key, "v")
	r.lock.Lock()
	defer r.lock.Unlock()
	if err != nil {
		r.Failed[key] = err.Error()
	} else {
		r.Written++
	}
}

// eventsCount returns when the last key arrives.
func eventsCount(watch clientv3.WatchChan) int {
	count, revision := 0, int64(0)
	for response := range watch {
		if response.Err() != nil {
			log.Fatal("a watch has failed: ", response.Err())
		}
		for _, event := range response.Events {
			if event.Kv.ModRevision <= revision {
				log.Fatal("an event is out of order: ", event)
			}
			count, revision = count+1, event.Kv.ModRevision
			if string(event.Kv.Key) == lastKey {
				return count
			}
		}
	}
	log.Fatal("a watch has ended")
	return 0
}

func main() {
	running, release := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer release()
	result := report{Failed: map[string]string{}}
	counts := make(chan int)
	var writing sync.WaitGroup
	var last *clientv3.Client
	for number := 0; number < clients; number++ {
		client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:]})
		if err != nil {
			log.Fatal(err)
		}
		last = client
		watch := client.Watch(client.Ctx(), prefix, clientv3.WithPrefix(), clientv3.WithRev(1))
		go func() { counts <- eventsCount(watch) }()
		for writer := number * writers; writer < (number+1)*writers; writer++ {
			writing.Add(1)
			go func(writer int) {
				defer writing.Done()
				for count := 0; running.Err() == nil; count++ {
					result.put(client, fmt.Sprintf("%s%d/%d", prefix, writer, count))
				}
			}(writer)
		}
	}
	writing.Wait()
	result.put(last, lastKey)
	for len(result.Events) < clients {
		result.Events = append(result.Events, <-counts)
	}
	if err := json.NewEncoder(os.Stdout).Encode(&result); err != nil {
		log.Fatal(err)
	}
}
