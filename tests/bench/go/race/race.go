// Package race puts on another store the work that drax-cli bench puts on Drax: keys of 16 bytes
// chosen at random, and clients that each wait for an answer before they ask again.
package race

import (
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Conn is one connection, which clients share. A key that is missing is an error.
type Conn interface {
	Create(key string, value []byte) error // no error if it is there
	Put(key string, value []byte) error
	Get(key string, stale bool) error
}

// Plan is what the flags say.
type Plan struct {
	Work                       string
	Endpoints                  []string
	Clients, Conns, Keys, Size int
	Seconds                    float64
	count                      int64
}

// Flags parses the command line.
func Flags() Plan {
	var p Plan
	flag.StringVar(&p.Work, "op", "put", "put, get, sget (stale), mix (90% gets) or fill")
	flag.IntVar(&p.Clients, "clients", 1, "so many at once")
	flag.IntVar(&p.Conns, "conns", 1, "connections that they share")
	flag.IntVar(&p.Keys, "keys", 100000, "keys to choose among")
	flag.IntVar(&p.Size, "vsize", 256, "bytes of a value, from 8 on")
	flag.Float64Var(&p.Seconds, "secs", 5, "for so long")
	flag.Int64Var(&p.count, "ops", 0, "or so many operations")
	endpoints := flag.String("endpoints", "", "HOST:PORT,...")
	flag.Parse()
	if *endpoints == "" || p.Size < 8 {
		flag.Usage()
		os.Exit(2)
	}
	p.Endpoints = strings.Split(*endpoints, ",")
	if p.Work == "fill" {
		p.count = int64(p.Keys)
	}
	return p
}

// Run does the work and prints its figures. Connecting is not timed.
func (p Plan) Run(dial func(endpoint string) Conn) {
	conns := make([]Conn, p.Conns)
	for i := range conns {
		conns[i] = dial(p.Endpoints[i%len(p.Endpoints)])
	}
	var begun atomic.Int64
	tally := NewTally()
	end := time.Now().Add(time.Duration(p.Seconds * float64(time.Second)))
	next := func() (int, bool) {
		n := begun.Add(1)
		return int(n - 1), n <= p.count || p.count == 0 && time.Now().Before(end)
	}
	var clients sync.WaitGroup
	clients.Add(p.Clients)
	for i := 0; i < p.Clients; i++ {
		go func(conn Conn) {
			defer clients.Done()
			p.client(conn, next, tally)
		}(conns[i%p.Conns])
	}
	clients.Wait()
	tally.Print()
}

func (p Plan) client(conn Conn, next func() (int, bool), tally *Tally) {
	random := rand.New(rand.NewSource(rand.Int63() ^ time.Now().UnixNano()))
	value := make([]byte, p.Size)
	random.Read(value)
	for n, more := next(); more; n, more = next() {
		binary.LittleEndian.PutUint64(value, random.Uint64())
		key := Key(random.Intn(p.Keys))
		begin := time.Now()
		switch {
		case p.Work == "fill":
			tally.Add(begin, conn.Create(Key(n), value))
		case p.Work == "put" || p.Work == "mix" && random.Intn(10) == 0:
			tally.Add(begin, conn.Put(key, value))
		case p.Work == "get" || p.Work == "sget" || p.Work == "mix":
			tally.Add(begin, conn.Get(key, p.Work == "sget"))
		default:
			log.Fatalf("no such work: %s", p.Work)
		}
	}
}

// Key is the n-th of those that fill writes.
func Key(n int) string {
	return fmt.Sprintf("/bench%010d", n)
}

// Check ends the program at an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Tally counts operations, from any goroutine.
type Tally struct {
	lock   sync.Mutex
	begin  time.Time
	micros []float64
	errors int
}

// NewTally begins to count now.
func NewTally() *Tally {
	return &Tally{begin: time.Now()}
}

// Add counts one that has just ended.
func (t *Tally) Add(begin time.Time, err error) {
	took := time.Since(begin)
	t.lock.Lock()
	defer t.lock.Unlock()
	if err != nil {
		t.errors++
		return
	}
	t.micros = append(t.micros, took.Seconds()*1e6)
}

// Print writes one line of JSON, when all operations have ended.
func (t *Tally) Print() {
	n := len(t.micros)
	rate := float64(n) / time.Since(t.begin).Seconds()
	figures := map[string]any{"operations": n, "errors": t.errors, "rate": rate}
	sort.Float64s(t.micros)
	if n > 0 {
		figures["p50_us"], figures["p99_us"] = t.micros[n/2], t.micros[n*99/100]
		figures["max_us"] = t.micros[n-1]
	}
	Check(json.NewEncoder(os.Stdout).Encode(figures))
}
