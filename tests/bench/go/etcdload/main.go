// Etcdload is load for etcd, by its own client. Beside the work of package race it knows:
//
//	-op leader     prints the first endpoint if that leads
//	-op failover   ends after the first put that succeeds
//	-op ready      likewise, with a get
//	-op watch      writes one key at a rate, and times the deliveries to its watchers
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"sync"
	"time"

	"drax/tests/bench/go/race"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc"
)

const (
	patience = 10 * time.Second
	attempt  = 100 * time.Millisecond // a put that went to a dead leader is never answered
)

var (
	watchers = flag.Int("watchers", 100, "of -op watch")
	rate     = flag.Int("rate", 500, "its puts a second")
)

func main() {
	plan := race.Flags()
	switch plan.Work {
	case "leader":
		status, err := dial(plan.Endpoints[0]).Status(context.Background(), plan.Endpoints[0])
		if err == nil && status.Leader == status.Header.MemberId {
			fmt.Println(plan.Endpoints[0])
		}
	case "failover":
		insist(plan, clientv3.OpPut("failover", "x"))
	case "ready":
		insist(plan, clientv3.OpGet(race.Key(1)))
	case "watch":
		watch(plan)
	default:
		plan.Run(func(endpoint string) race.Conn { return conn{dial(endpoint)} })
	}
}

func connect(within time.Duration, endpoints ...string) (*clientv3.Client, error) {
	blocking := []grpc.DialOption{grpc.WithBlock()}
	config := clientv3.Config{Endpoints: endpoints, DialTimeout: within, DialOptions: blocking}
	return clientv3.New(config)
}

func dial(endpoint string) *clientv3.Client {
	client, err := connect(patience, endpoint)
	race.Check(err)
	return client
}

type conn struct{ kv clientv3.KV }

func (c conn) Create(key string, value []byte) error { return c.Put(key, value) }

func (c conn) Put(key string, value []byte) error {
	_, err := c.kv.Put(context.Background(), key, string(value))
	return err
}

func (c conn) Get(key string, stale bool) error {
	var options []clientv3.OpOption
	if stale {
		options = append(options, clientv3.WithSerializable())
	}
	answer, err := c.kv.Get(context.Background(), key, options...)
	if err == nil && len(answer.Kvs) == 0 {
		return errors.New("no such key")
	}
	return err
}

// insist connects anew each time, or gRPC's pauses would be measured. Attempts overlap, as one may
// need several round trips of a long line.
func insist(plan race.Plan, op clientv3.Op) {
	done := make(chan bool)
	for {
		go func() {
			if client, err := connect(patience, plan.Endpoints...); err == nil {
				defer client.Close()
				if _, err = client.Do(context.Background(), op); err == nil {
					done <- true
				}
			}
		}()
		select {
		case <-done:
			return
		case <-time.After(attempt):
		}
	}
}

// watch ends when every watcher has had every put. A value begins with the time of its put.
func watch(plan race.Plan) {
	puts := int(float64(*rate) * plan.Seconds)
	clients := make([]*clientv3.Client, plan.Conns)
	for i := range clients {
		clients[i] = dial(plan.Endpoints[0])
	}
	tally := race.NewTally()
	var due sync.WaitGroup
	due.Add(puts * *watchers)
	for i := 0; i < *watchers; i++ {
		news := clients[i%plan.Conns].Watch(context.Background(), "w", clientv3.WithCreatedNotify())
		<-news
		go func() {
			for batch := range news {
				for _, event := range batch.Events {
					tally.Add(time.Unix(0, int64(binary.BigEndian.Uint64(event.Kv.Value))), nil)
					due.Done()
				}
			}
		}()
	}
	writer := conn{dial(plan.Endpoints[0])} // so that puts do not wait behind events
	begin := time.Now()
	for i := 0; i < puts; i++ {
		time.Sleep(time.Until(begin.Add(time.Duration(i) * time.Second / time.Duration(*rate))))
		value := make([]byte, plan.Size)
		binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
		go func() { race.Check(writer.Put("w", value)) }()
	}
	due.Wait()
	tally.Print()
}
