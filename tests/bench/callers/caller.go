// Times the calls of a Go program that embeds one node of Drax or of dqlite. workloads/calls.py
// describes its arguments and its output. Any failure ends the program.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/node"

	"github.com/canonical/go-dqlite/app"
)

const valueBytes = 256

// calls has a store's function for each work.
type calls map[string]func(key string)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func checkCount(found, expected int) {
	if found != expected {
		panic(fmt.Sprintf("read %d instead of %d", found, expected))
	}
}

// Every put has a new value, because SQLite skips a write that changes nothing.
func newValue() []byte {
	value := make([]byte, valueBytes)
	must(rand.Read(value))
	return value
}

func filledDrax(ctx context.Context, keys []string) calls {
	embedded := must(node.Start(map[string]string{"home": "home"}))
	check(embedded.WaitVoters(ctx, 1))
	store := embedded.KVStore(time.Minute)
	put := func(key string) { check(store.Put(key, newValue(), nil)) }
	for _, key := range keys {
		put(key)
	}
	must(embedded.SaveSnapshot("backup")) // makes the node flush its writes
	return calls{
		"sget": func(key string) {
			checkCount(len(must(store.GetContext(ctx, key, client.Stale())).Value), valueBytes)
		},
		"list": func(string) { checkCount(len(must(store.List("k"))), len(keys)) },
		"put":  put,
	}
}

func filledDqlite(ctx context.Context, keys []string) calls {
	// A Unix socket, because over TCP a list can stall for 40 ms.
	address := fmt.Sprint("@drax-bench-", os.Getpid())
	embedded := must(app.New(".", app.WithAddress(address)))
	check(embedded.Ready(ctx))
	db := must(embedded.Open(ctx, "db"))
	must(db.Exec("create table kv(k text primary key, v blob) without rowid"))
	getting := must(db.Prepare("select v from kv where k = ?"))
	listing := must(db.Prepare("select k, v from kv where k >= 'k/' and k < 'k0'"))
	putting := must(db.Prepare("replace into kv values(?, ?)"))
	put := func(key string) { must(putting.Exec(key, newValue())) }
	for _, key := range keys {
		put(key)
	}
	var value []byte
	return calls{
		"sget": func(key string) {
			check(getting.QueryRow(key).Scan(&value))
			checkCount(len(value), valueBytes)
		},
		"list": func(key string) {
			rows, count := must(listing.Query()), 0
			for ; rows.Next(); count++ {
				check(rows.Scan(&key, &value))
			}
			check(rows.Err())
			checkCount(count, len(keys))
		},
		"put": put,
	}
}

func medianUs(call func(key string), keys []string, duration time.Duration) float64 {
	var tookUs []float64
	for begin := time.Now(); len(tookUs) == 0 || time.Since(begin) < duration; {
		key := keys[rand.Intn(len(keys))]
		before := time.Now()
		call(key)
		tookUs = append(tookUs, time.Since(before).Seconds()*1e6)
	}
	sort.Float64s(tookUs)
	return tookUs[len(tookUs)/2]
}

func main() {
	keys := make([]string, must(strconv.Atoi(os.Args[3])))
	for number := range keys {
		keys[number] = fmt.Sprintf("k/%08d", number)
	}
	var store calls
	if os.Args[1] == "drax" {
		store = filledDrax(context.Background(), keys)
	} else {
		store = filledDqlite(context.Background(), keys)
	}
	for _, key := range keys {
		store["sget"](key)
	}
	duration := must(time.ParseDuration(os.Args[4] + "s"))
	for _, work := range strings.Split(os.Args[2], ",") {
		fmt.Println(work+"_p50_us", medianUs(store[work], keys, duration))
	}
}
