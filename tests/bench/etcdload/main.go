// Etcdload puts load on any server of the etcd API, with etcd's own Go client.
//
//	etcdload [FLAG]... WORK ENDPOINT...
//
// A work (works.go) has timed phases. The program prints a line of JSON before and after each one,
// and then waits for a line of input, so that the caller can read what the servers have used.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

var (
	clients     = flag.Int("clients", 1, "clients, each of which waits for its response")
	connections = flag.Int("connections", 1, "connections, to one endpoint after the other")
	count       = flag.Int("count", 1, "keys, leases or watchers")
	batch       = flag.Int("batch", 1, "puts in a transaction of fill, or keys in a page of list")
	size        = flag.Int("size", 256, "bytes of a value, at least 8")
	rate        = flag.Int("rate", 1, "writes a second")
	seconds     = flag.Float64("seconds", 1, "duration")

	ctx    = context.Background()
	conns  []*v3.Client
	failed atomic.Int64

	lock      sync.Mutex
	latencies = map[string][]float64{} // in microseconds, by the prefix of their figures
)

func main() {
	flag.Parse()
	work := works[flag.Arg(0)]
	if work == nil || flag.NArg() < 2 || *size < 8 {
		flag.Usage()
		os.Exit(2)
	}
	for i := 0; i < *connections; i++ {
		conns = append(conns, must(dial(endpoints()[i%len(endpoints())])))
	}
	work()
}

func endpoints() []string   { return flag.Args()[1:] }
func conn(i int) *v3.Client { return conns[i%len(conns)] }

func dial(to ...string) (*v3.Client, error) {
	blocking := []grpc.DialOption{grpc.WithBlock()}
	quiet := zap.NewProductionConfig() // or the client would log every failed request
	quiet.Level.SetLevel(zap.ErrorLevel)
	return v3.New(v3.Config{
		Endpoints: to, DialTimeout: 10 * time.Second, DialOptions: blocking, LogConfig: &quiet,
	})
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// try counts failures, and logs the first of a phase.
func try[T any](_ T, err error) {
	if err != nil && failed.Add(1) == 1 {
		log.Print(err)
	}
}

func record(prefix string, began time.Time) {
	took := time.Since(began).Seconds() * 1e6
	lock.Lock()
	defer lock.Unlock()
	latencies[prefix] = append(latencies[prefix], took)
}

func tell(message any) {
	must(0, json.NewEncoder(os.Stdout).Encode(message))
	fmt.Scanln()
}

// phase times `do`, which returns the number of its operations. It first prints `prefix`, with
// which the caller begins the names of the phase's figures.
func phase(prefix string, do func() int) {
	tell(prefix)
	began := time.Now()
	done := do()
	perSecond := float64(done) / time.Since(began).Seconds()
	figures := map[string]any{"count": done, "rate": perSecond, "failed": failed.Swap(0)}
	lock.Lock()
	defer lock.Unlock()
	for name, us := range latencies {
		sort.Float64s(us)
		figures[name+"p50_us"] = us[len(us)/2]
		figures[name+"p99_us"] = us[len(us)*99/100]
		figures[name+"max_us"] = us[len(us)-1]
		delete(latencies, name)
	}
	tell(figures)
}

// share spreads `total` operations over workers that each do one at a time. It returns `total`.
func share(workers, total int, do func(int)) int {
	var next atomic.Int64
	var all sync.WaitGroup
	for all.Add(workers); workers > 0; workers-- {
		go func() {
			defer all.Done()
			for i := int(next.Add(1)); i <= total; i = int(next.Add(1)) {
				do(i - 1)
			}
		}()
	}
	all.Wait()
	return total
}

// planned is the number of operations of a run at this rate, and at least 1.
func planned(perSecond int) int { return int(float64(perSecond)**seconds + 0.999) }

// arrive starts operations at random times, without waiting for the earlier ones. The times are
// the same in every run. It returns the number of operations.
func arrive(prefix string, perSecond int, do func(int)) int {
	var all sync.WaitGroup
	due, random := time.Now(), rand.New(rand.NewSource(int64(len(prefix))))
	for i := 0; i < planned(perSecond); i++ {
		due = due.Add(time.Duration(random.ExpFloat64() * 1e9 / float64(perSecond)))
		time.Sleep(time.Until(due))
		all.Add(1)
		go func(i int) {
			defer all.Done()
			defer record(prefix, time.Now())
			do(i)
		}(i)
	}
	all.Wait()
	return planned(perSecond)
}
