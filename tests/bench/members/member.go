// One of three copies of a Go program that embeds Drax or dqlite, or that is a client of NATS.
// workloads/replicas.py describes its arguments, its orders and its answers. Any failure ends the
// program.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	drax "drax/bindings/go"
	"drax/bindings/go/client"
	"drax/bindings/go/node"

	"github.com/canonical/go-dqlite/app"
	dqlite "github.com/canonical/go-dqlite/client"
	"github.com/nats-io/nats.go"
)

const (
	members    = 3
	keyCount   = 1000
	samplesMax = 4096
	timeout    = time.Minute
)

var (
	ctx   = context.Background()
	value = make([]byte, 256)
)

// A call gets the next key. The calls of "cas" and "watch" use a key of their own instead.
type call func(key string)

type store struct {
	leads func() bool
	works map[string]func() call // each function prepares one caller
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

// retry is for the steps that fail until the cluster has formed.
func retry[T any](attempt func() (T, error)) T {
	for end := time.Now().Add(timeout); ; time.Sleep(100 * time.Millisecond) {
		if result, err := attempt(); err == nil || time.Now().After(end) {
			return must(result, err)
		}
	}
}

func stateless(each call) func() call {
	return func() call { return each }
}

func draxStore(kv *client.Client) store {
	put := func(key string) { check(kv.Put(key, value, nil)) }
	return store{
		leads: func() bool {
			status := must(kv.Status(ctx))
			return status.Leader == status.Node
		},
		works: map[string]func() call{
			"get":  stateless(func(key string) { must(kv.Get(key)) }),
			"sget": stateless(func(key string) { must(kv.GetContext(ctx, key, client.Stale())) }),
			"put":  stateless(put),
			"cas": func() call {
				put("cas")
				pair := must(kv.Get("cas"))
				return func(string) {
					_, next, err := kv.AtomicPut("cas", value, pair, nil)
					pair = must(next, err)
				}
			},
			"watch": func() call {
				put("watched")
				events := must(kv.Watch("watched", nil))
				<-events // the current value
				return func(string) {
					put("watched")
					<-events
				}
			},
		},
	}
}

func startNode(addr, peers string) store {
	embedded := must(node.Start(map[string]string{"home": "home", "addr": addr, "peer": peers}))
	check(embedded.WaitVoters(ctx, members))
	return draxStore(embedded.KVStore(timeout))
}

func startWithListener(addr, peers string) store {
	cluster := must(drax.New(must(net.Listen("tcp", addr)), nil, "home", addr, peers))
	check(cluster.WaitVoters(ctx, members))
	return draxStore(cluster.KVStore())
}

func dqliteLeader(embedded *app.App) (string, error) {
	leader, err := embedded.Leader(ctx)
	if err != nil {
		return "", err
	}
	defer leader.Close()
	voters := 0
	for _, member := range must(leader.Cluster(ctx)) {
		if member.Role == dqlite.Voter {
			voters++
		}
	}
	if voters < members {
		return "", errors.New("too few voters")
	}
	return must(leader.Leader(ctx)).Address, nil
}

// All callers share one connection, because concurrent writes would fail as busy.
func startDqlite(addr, peers string) store {
	options := []app.Option{app.WithAddress(addr)}
	if first, _, _ := strings.Cut(peers, ","); addr != first {
		options = append(options, app.WithCluster([]string{first}))
	}
	embedded := must(app.New(".", options...))
	check(embedded.Ready(ctx))
	leader := func() (string, error) { return dqliteLeader(embedded) }
	retry(leader)
	db := must(embedded.Open(ctx, "db"))
	db.SetMaxOpenConns(1)
	const table = "create table if not exists kv(k text primary key, v blob, n int) without rowid"
	retry(func() (any, error) { return db.Exec(table) })
	getting := must(db.Prepare("select v from kv where k = ?"))
	putting := must(db.Prepare("replace into kv values(?, ?, ?)"))
	swapping := must(db.Prepare("update kv set v = ?, n = n + 1 where k = 'cas' and n = ?"))
	get := stateless(func(key string) { check(getting.QueryRow(key).Scan(new([]byte))) })
	return store{
		leads: func() bool { return retry(leader) == addr },
		works: map[string]func() call{
			"get":  get,
			"sget": get,
			// Every put has a new n, because SQLite skips a write that changes nothing.
			"put": stateless(func(key string) {
				must(putting.Exec(key, value, time.Now().UnixNano()))
			}),
			"cas": func() call {
				version := 0
				must(putting.Exec("cas", value, version))
				return func(string) {
					if must(must(swapping.Exec(value, version)).RowsAffected()) != 1 {
						panic("the comparison has failed")
					}
					version++
				}
			},
		},
	}
}

// The stream's leader answers "get", and any replica answers "sget".
func connectNats(addr, _ string) store {
	conn := retry(func() (*nats.Conn, error) { return nats.Connect(addr) })
	impatient := must(conn.JetStream(nats.MaxWait(time.Second)))
	retry(func() (nats.KeyValue, error) {
		return impatient.CreateKeyValue(&nats.KeyValueConfig{Bucket: "b", Replicas: members})
	})
	streams := must(conn.JetStream(nats.MaxWait(timeout)))
	kv := retry(func() (nats.KeyValue, error) { return streams.KeyValue("b") })
	return store{
		leads: func() bool {
			return must(streams.StreamInfo("KV_b")).Cluster.Leader == conn.ConnectedServerName()
		},
		works: map[string]func() call{
			"get":  stateless(func(key string) { must(streams.GetLastMsg("KV_b", "$KV.b."+key)) }),
			"sget": stateless(func(key string) { must(kv.Get(key)) }),
			"put":  stateless(func(key string) { must(kv.Put(key, value)) }),
			"cas": func() call {
				revision := must(kv.Put("cas", value))
				return func(string) { revision = must(kv.Update("cas", value, revision)) }
			},
			"watch": func() call {
				events := must(kv.Watch("watched")).Updates()
				for <-events != nil { // nil follows the current value
				}
				return func(string) {
					must(kv.Put("watched", value))
					<-events
				}
			},
		},
	}
}

func callersRun(prepare func() call, keys []string, count int, duration time.Duration) {
	var tookUs [samplesMax]float64
	var calls atomic.Int64
	var running sync.WaitGroup
	begin := time.Now()
	running.Add(count)
	for number := 0; number < count; number++ {
		go func(each call, turn int) {
			defer running.Done()
			for more := true; more; more = time.Since(begin) < duration {
				turn++
				before := time.Now()
				each(keys[turn%len(keys)])
				if at := calls.Add(1) - 1; at < samplesMax {
					tookUs[at] = time.Since(before).Seconds() * 1e6
				}
			}
		}(prepare(), number*16)
	}
	running.Wait()
	out := bufio.NewWriter(os.Stdout)
	fmt.Fprint(out, float64(calls.Load())/time.Since(begin).Seconds())
	for at := int64(0); at < calls.Load() && at < samplesMax; at++ {
		fmt.Fprint(out, " ", tookUs[at])
	}
	fmt.Fprintln(out)
	check(out.Flush())
}

func main() {
	starts := map[string]func(addr, peers string) store{
		"drax": startNode, "listener": startWithListener, "dqlite": startDqlite, "NATS": connectNats,
	}
	own := starts[os.Args[1]](os.Args[2], os.Args[3])
	keys := make([]string, keyCount)
	for number := range keys {
		keys[number] = fmt.Sprintf("k/%04d", number)
	}
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		switch words := strings.Fields(orders.Text()); words[0] {
		case "leads":
			fmt.Println(map[bool]int{true: 1}[own.leads()])
		case "fill":
			put := own.works["put"]()
			for _, key := range keys {
				put(key)
			}
			fmt.Println(len(keys))
		default:
			count, duration := must(strconv.Atoi(words[1])), must(time.ParseDuration(words[2]+"s"))
			callersRun(own.works[words[0]], keys, count, duration)
		}
	}
}
