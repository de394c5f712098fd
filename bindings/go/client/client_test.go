// What the binding promises beyond libkv's suite.

package client_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"drax/bindings/go/client"

	"github.com/docker/libkv"
	"github.com/docker/libkv/store"
)

func expect[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func fails(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func atOnce(t *testing.T, count int, run func(int) error) {
	outcomes := make(chan error, count)
	for i := 0; i < count; i++ {
		go func(i int) { outcomes <- run(i) }(i)
	}
	for i := 0; i < count; i++ {
		check(t, <-outcomes)
	}
}

func TestClientTenThousandWatches(t *testing.T) {
	kv := clients(t)()
	watches := make([]<-chan *store.KVPair, 10000)
	key := func(i int) string { return fmt.Sprint("many/", i%1000) }
	atOnce(t, len(watches), func(i int) (err error) {
		watches[i], err = kv.Watch(key(i), nil)
		return err
	})
	atOnce(t, 1000, func(i int) error { return kv.Put(key(i), []byte(key(i)), nil) })
	for i, watch := range watches {
		expect(t, string((<-watch).Value), key(i))
	}
	threads, err := os.ReadDir("/proc/self/task")
	check(t, err)
	t.Log(len(threads), "threads")
	expect(t, len(threads) < 50, true)
	kv.Close()
	for _, watch := range watches {
		expect(t, <-watch, nil)
	}
}

func TestClientSlowReaders(t *testing.T) {
	kv := clients(t)()
	const count = 600
	stop := make(chan struct{})
	one, err := kv.Watch("slow/0", stop)
	check(t, err)
	atOnce(t, count, func(int) error { return kv.Put("slow/0", nil, nil) })
	large := make([]byte, 2000) // more than a page in all
	atOnce(t, count-1, func(i int) error { return kv.Put(fmt.Sprint("slow/", i+1), large, nil) })
	pairs, err := kv.List("slow")
	check(t, err)
	expect(t, len(pairs), count)
	tree, err := kv.WatchTree("slow", stop)
	check(t, err)
	expect(t, len(<-tree), count)
	check(t, kv.DeleteTree("slow"))
	expect(t, len(<-tree), 0) // never a part of a revision
	for i := 0; i <= count; i++ {
		expect(t, (<-one).Value == nil, i == count)
	}
	close(stop)
	expect(t, <-one, nil)
}

func TestClientLocks(t *testing.T) {
	kv := clients(t)()
	renew, stop := make(chan struct{}), make(chan struct{})
	first, err := kv.NewLock("lock", &store.LockOptions{TTL: time.Hour, RenewLock: renew})
	check(t, err)
	second, err := kv.NewLock("lock", &store.LockOptions{TTL: time.Hour})
	check(t, err)
	fails(t, kv.Fenced(first).Put("k", nil, nil), client.ErrLockLost)
	over, err := first.Lock(nil)
	check(t, err)
	fenced := kv.Fenced(first)
	written := make(chan error)
	go func() {
		err := fenced.Put("k", nil, nil)
		close(stop)
		written <- err
	}()
	_, err = second.Lock(stop)
	fails(t, err, store.ErrCannotLock)
	check(t, <-written)
	close(renew)
	<-over
	check(t, first.Unlock())
	fails(t, fenced.Put("k", nil, nil), client.ErrLockLost)
	over, err = second.Lock(nil) // its earlier request has left the queue
	check(t, err)
	go kv.Close()
	_, err = first.Lock(nil)
	fails(t, err, client.ErrClosed)
	<-over
	fails(t, kv.Delete("k"), client.ErrClosed)
}

func TestClientErrorsSayWhy(t *testing.T) {
	client.Register()
	_, err := libkv.NewStore(client.Backend, []string{"no port"}, nil)
	expect(t, strings.Contains(err.Error(), "HOST:PORT"), true)
	_, err = client.New("no port", 0, nil).Get("k")
	expect(t, strings.Contains(err.Error(), "HOST:PORT"), true)
	kv := client.New("127.0.0.1:1", time.Second, func(string, time.Duration) (net.Conn, error) {
		return nil, errors.New("the proxy says no")
	})
	defer kv.Close()
	for end := time.Now().Add(patience); !strings.Contains(err.Error(), "the proxy says no"); {
		expect(t, time.Now().Before(end), true)
		_, err = kv.Get("k")
		fails(t, err, store.ErrNotReachable)
	}
}
