// Counters, the list of locks, and lists of several pages.

package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"testing"
	"time"

	"drax/bindings/go/client"

	"github.com/docker/libkv/store"
)

func TestClientCounters(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	atOnce(t, 50, func(int) error {
		_, err := kv.Add(ctx, "count", -2, client.WithTTL(time.Hour))
		return err
	})
	result, err := kv.Txn(ctx, client.Txn{
		Then: []client.Op{client.OpAdd("count", 1), client.OpGet("count")},
	})
	check(t, err)
	expect(t, result.Results[0].Sum, -99)
	expect(t, string(result.Results[1].Pairs[0].Value), "-99")
	_, err = kv.Add(ctx, "count", math.MinInt64)
	fails(t, err, &client.Error{Code: "INVALID_ARGUMENT"})
	sum, err := kv.Add(ctx, "count", math.MaxInt64)
	check(t, err)
	expect(t, sum, math.MaxInt64-99)
	check(t, kv.Delete("count"))
}

func TestClientListsLocks(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	var tokens []uint64
	for _, key := range []string{"listed/b", "listed/a", "unlisted"} {
		grant, err := kv.Acquire(ctx, key, nil)
		check(t, err)
		tokens = append(tokens, grant.Token())
	}
	go kv.Acquire(ctx, "listed/b", nil)
	var locks []client.LockInfo
	for len(locks) < 2 || locks[1].Waiting == 0 {
		var err error
		locks, err = kv.Locks(ctx, "listed/")
		check(t, err)
	}
	host, err := os.Hostname()
	check(t, err)
	expect(t, len(locks), 2)
	expect(t, fmt.Sprint(locks[0].Key, locks[0].Token), fmt.Sprint("listed/a", tokens[1]))
	for _, party := range []client.Party{locks[1].Holder, locks[1].Waiters[0]} {
		expect(t, fmt.Sprint(party.Host, party.PID), fmt.Sprint(host, os.Getpid()))
	}
}

func TestClientLockLeavesData(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	check(t, kv.Put("data", []byte("mine"), nil))
	_, err := kv.Acquire(ctx, "data", &store.LockOptions{Value: []byte("ann")})
	fails(t, err, store.ErrKeyExists)
	var failure *client.Error
	expect(t, errors.As(err, &failure) && failure.Detail != "", true)
	check(t, kv.Delete("data"))
}

func TestClientListIsOneRevision(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	write := func(value string) error {
		ends := []client.Op{client.OpPut("one/a", []byte(value)), client.OpPut("one/z", []byte(value))}
		_, err := kv.Txn(ctx, client.Txn{Then: ends})
		return err
	}
	for i := 0; i < 4; i++ {
		check(t, kv.Put(fmt.Sprint("one/m", i), make([]byte, 600_000), nil))
	}
	check(t, write("first"))
	stop, stopped := make(chan struct{}), make(chan error)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				stopped <- nil
				return
			default:
				if err := write(fmt.Sprint(n)); err != nil {
					stopped <- err
					return
				}
			}
		}
	}()
	for seen := map[string]bool{}; len(seen) < 10; { // so the writer ran beside the lists
		listed, err := kv.ListContext(ctx, "one")
		check(t, err)
		ranged, _, err := kv.Range(ctx, "one/", "one0", client.Reverse())
		check(t, err)
		for _, pairs := range [][]*store.KVPair{listed, ranged} {
			expect(t, len(pairs), 6)
			expect(t, string(pairs[0].Value), string(pairs[5].Value))
		}
		seen[string(listed[0].Value)] = true
	}
	close(stop)
	check(t, <-stopped)
	check(t, kv.DeleteTree("one"))
}

// slowPages is a connection that delays each request that continues a list.
type slowPages struct{ net.Conn }

func (c slowPages) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte("after")) {
		time.Sleep(400 * time.Millisecond)
	}
	return c.Conn.Write(data)
}

func TestClientTimeoutAppliesToEachPage(t *testing.T) {
	const timeout, count = 1500 * time.Millisecond, 12
	writer, link := cabled(t)
	for i := 0; i < count; i++ {
		check(t, writer.Put(fmt.Sprint("slow/", i), make([]byte, 600_000), nil))
	}
	dial := func(addr string, timeout time.Duration) (net.Conn, error) {
		conn, err := link.dial(addr, timeout)
		return slowPages{conn}, err
	}
	link.mutex.Lock()
	kv := client.New(link.conns[0].RemoteAddr().String(), timeout, dial)
	link.mutex.Unlock()
	defer kv.Close()
	endless, cancel := context.WithCancel(context.Background())
	defer cancel()
	atOnce(t, 2, func(i int) error { // a call waits in C only if its context cannot end
		pairs, err := kv.ListContext([]context.Context{context.Background(), endless}[i], "slow")
		if err == nil && len(pairs) != count {
			return fmt.Errorf("got %d pairs", len(pairs))
		}
		return err
	})
	limited, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := kv.ListContext(limited, "slow")
	fails(t, err, context.DeadlineExceeded)
}
