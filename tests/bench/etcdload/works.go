package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

var works = map[string]func(){
	"put":       func() { race(0) },
	"get":       func() { race(100) },
	"sget":      func() { race(100, v3.WithSerializable()) },
	"mix":       func() { race(90) },
	"first_put": func() { insist(v3.OpPut("first", "x")) },
	"first_get": func() { insist(v3.OpGet(key(0))) },
	"creates":   func() { phase("", func() int { return arrive("", *rate, create) }) },
	"puts":      func() { phase("", func() int { return arrive("", *rate, put) }) },
	"fill":      fill,
	"list":      list,
	"balanced":  balanced,
	"flood":     flood,
	"busy":      busy,
	"renew":     renew,
	"watch":     deliveries,
	"watchers":  watchers,
	"replay":    replay,
}

var own = fmt.Sprintf("/%d/", os.Getpid()) // a prefix that no earlier run has used

// key has 16 bytes, as in drax-cli bench. New keys do not arrive in key order.
func key(i int) string { return fmt.Sprintf("/bench%010d", uint32(i)*2654435761) }

// value begins with the time, and cannot be compressed.
func value(bytes int) string {
	data := make([]byte, bytes)
	rand.Read(data)
	binary.BigEndian.PutUint64(data, uint64(time.Now().UnixNano()))
	return string(data)
}

func put(i int) { try(conn(i).Put(ctx, key(i), value(*size))) }

// create writes as kube-apiserver does.
func create(i int) {
	absent := v3.Compare(v3.ModRevision(own+key(i)), "=", 0)
	try(conn(i).Txn(ctx).If(absent).Then(v3.OpPut(own+key(i), value(*size))).Commit())
}

func watch(c *v3.Client, name string, options ...v3.OpOption) v3.WatchChan {
	responses := c.Watch(ctx, name, append(options, v3.WithCreatedNotify())...)
	created := <-responses
	return must(responses, created.Err())
}

// receive waits for `total` events, and calls `each` with the time of each one's write.
func receive(responses v3.WatchChan, total int, each func(time.Time)) {
	for total > 0 {
		response, open := <-responses
		if !open {
			log.Fatal("a watch has ended")
		}
		for _, event := range must(response.Events, response.Err()) {
			each(time.Unix(0, int64(binary.BigEndian.Uint64(event.Kv.Value))))
			total--
		}
	}
}

func ignore(time.Time) {}

// fill writes each key once.
func fill() {
	share(*clients, (*count+*batch-1) / *batch, func(i int) {
		var puts []v3.Op
		for n := i * *batch; n < *count && len(puts) < *batch; n++ {
			puts = append(puts, v3.OpPut(key(n), value(*size)))
		}
		must(conn(i).Txn(ctx).Then(puts...).Commit())
	})
}

// list reads the keys of fill five times, each time in pages at one revision.
func list() {
	end, limit := v3.WithRange(v3.GetPrefixRangeEnd("/bench")), v3.WithLimit(int64(*batch))
	once := func(int) {
		defer record("", time.Now())
		from, revision := "/bench", int64(0)
		for left := *count; left > 0; {
			page := must(conn(0).Get(ctx, from, end, limit, v3.WithRev(revision)))
			if len(page.Kvs) == 0 {
				log.Fatal("keys are missing")
			}
			if revision == 0 {
				revision = page.Header.Revision
			}
			from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
			left -= len(page.Kvs)
		}
	}
	phase("", func() int { return share(1, 5, once) })
}

// balanced puts at a rate through one client with all endpoints, as kube-apiserver has. It gives
// each put 5 s, and repeats none.
func balanced() {
	client := must(dial(endpoints()...))
	phase("", func() int {
		return arrive("", *rate, func(i int) {
			limited, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			try(client.Put(limited, key(i), value(*size)))
		})
	})
}

// race is the work of drax-cli bench: requests for random keys, of which a percentage are reads.
func race(reads int, options ...v3.OpOption) {
	var done atomic.Int64
	client := func(i int) {
		random, data := rand.New(rand.NewSource(time.Now().UnixNano())), []byte(value(*size))
		for start := time.Now(); time.Since(start).Seconds() < *seconds; done.Add(1) {
			binary.BigEndian.PutUint64(data, random.Uint64())
			name, began := key(random.Intn(*count)), time.Now()
			if random.Intn(100) >= reads {
				try(conn(i).Put(ctx, name, string(data)))
			} else if must(conn(i).Get(ctx, name, options...)).Count == 0 {
				try(0, errors.New("a key is missing"))
			}
			record("", began)
		}
	}
	phase("", func() int {
		share(*clients, *clients, client)
		return int(done.Load())
	})
}

// insist ends at the first success. It connects anew each time, or gRPC's pauses would be measured.
// Attempts overlap, because a put that went to a dead leader is never answered.
func insist(op v3.Op) {
	for ; ; time.Sleep(100 * time.Millisecond) {
		go func() {
			if client, err := dial(endpoints()...); err == nil {
				defer client.Close()
				if _, err = client.Do(ctx, op); err == nil {
					os.Exit(0)
				}
			}
		}()
	}
}

// flood creates keys as fast as the clients can.
func flood() {
	phase("flood_", func() int {
		return share(*clients, *count, func(i int) {
			defer record("", time.Now())
			create(i)
		})
	})
}

// busy writes at a rate, with a watcher on each connection and a few requests of other kinds.
func busy() {
	lease, stale := must(conn(0).Grant(ctx, 600)).ID, v3.WithSerializable()
	for _, c := range conns {
		go receive(watch(c, own, v3.WithPrefix(), v3.WithPrevKV()), planned(*rate), ignore)
	}
	loads := []func(){
		func() { arrive("write_", *rate, create) },
		func() { arrive("get_", 20, func(i int) { try(conn(i).Get(ctx, "x")) }) },
		func() { arrive("sget_", 20, func(i int) { try(conn(i).Get(ctx, "x", stale)) }) },
		func() { arrive("renewal_", 10, func(i int) { try(conn(i).KeepAliveOnce(ctx, lease)) }) },
		func() { arrive("new_watch_", 10, func(i int) { watch(conn(i), "quiet") }) },
	}
	phase("", func() int {
		share(len(loads), len(loads), func(i int) { loads[i]() })
		return planned(*rate)
	})
}

// renew sends keep-alives on one stream without waiting, as the Go client does twice a second.
func renew() {
	leases := make([]v3.LeaseID, *count)
	share(1000, *count, func(i int) { leases[i] = must(conn(i).Grant(ctx, 600)).ID })
	stream := must(pb.NewLeaseClient(conn(0).ActiveConnection()).LeaseKeepAlive(ctx))
	phase("renew_", func() int {
		go share(1, *count, func(i int) {
			must(0, stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(leases[i])}))
		})
		return share(1, *count, func(int) {
			if must(stream.Recv()).TTL <= 0 {
				try(0, errors.New("a lease has expired"))
			}
		})
	})
}

// deliveries writes one key at a rate, and times each event from its put.
func deliveries() {
	var all sync.WaitGroup
	for i := 0; i < *count; i++ {
		all.Add(1)
		go func(responses v3.WatchChan) {
			defer all.Done()
			receive(responses, planned(*rate), func(sent time.Time) { record("", sent) })
		}(watch(conn(i), own))
	}
	writer := must(dial(endpoints()[0])) // so that puts do not wait behind events
	phase("", func() int {
		defer all.Wait()
		began := time.Now()
		return share(1, planned(*rate), func(i int) {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(*rate))))
			go func() { must(writer.Put(ctx, own, value(*size))) }()
		})
	})
}

// watchers creates many watches of one key, and then sends small and large events to all of them.
func watchers() {
	all := make([]v3.WatchChan, *count)
	phase("create_", func() int {
		return share(*clients, *count, func(i int) { all[i] = watch(conn(i), own) })
	})
	spread := func(puts, bytes int) int {
		return share(1, puts, func(int) {
			must(conn(0).Put(ctx, own, value(bytes)))
			for _, responses := range all {
				receive(responses, 1, ignore)
			}
		})
	}
	phase("small_", func() int { return spread(5, 100) })
	phase("large_", func() int { return spread(2, 8000) })
}

// replay watches the keys of fill from the first revision.
func replay() {
	phase("replay_", func() int {
		receive(watch(conn(0), "/bench", v3.WithPrefix(), v3.WithRev(1)), *count, ignore)
		return 1
	})
}
