// The calls that take a context: reads, transactions, leases, grants and watches of changes.

package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/node"

	"github.com/docker/libkv/store"
)

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

func keysOf(pairs []*store.KVPair) (keys string) {
	for _, pair := range pairs {
		keys += pair.Key + " "
	}
	return strings.TrimSpace(keys)
}

// cable is a dialer whose connections can be cut for good.
type cable struct {
	mutex sync.Mutex
	conns []net.Conn
	isCut bool
}

func (c *cable) dial(addr string, timeout time.Duration) (net.Conn, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.isCut {
		return nil, errors.New("the cable is cut")
	}
	conn, err := net.DialTimeout("tcp", addr, timeout)
	if err == nil {
		c.conns = append(c.conns, conn)
	}
	return conn, err
}

func (c *cable) cut() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.isCut = true
	for _, conn := range c.conns {
		conn.Close()
	}
}

// cabled returns a client that reaches a new node through a cable.
func cabled(t *testing.T) (*client.Client, *cable) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	link := &cable{}
	settings := map[string]string{"home": t.TempDir()}
	config := node.Config{Settings: settings, Listener: listener, Dialer: link.dial}
	embedded, err := node.Open(config)
	check(t, err)
	t.Cleanup(embedded.Stop)
	kv := client.New(listener.Addr().String(), patience, link.dial)
	t.Cleanup(kv.Close)
	return kv, link
}

func TestClientContextEndsCalls(t *testing.T) {
	kv, link := cabled(t)
	link.cut()
	atOnce(t, 1200, func(i int) error { // more than libdrax takes at once
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		if _, err := kv.PutContext(ctx, "k", nil); !errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(20*time.Millisecond, cancel)
	_, err := kv.GetContext(ctx, "k")
	fails(t, err, context.Canceled)
	_, err = kv.PutContext(ctx, "k", nil)
	fails(t, err, store.ErrNotReachable) // it was never sent
	_, err = kv.Acquire(ctx, "k", nil)
	fails(t, err, context.Canceled)
	_, err = kv.WatchChanges(ctx, client.Key("k"), 0)
	fails(t, err, context.Canceled)
}

// The first of these calls waits in C, and the others wait for the pump.
func TestClientCloseEndsCalls(t *testing.T) {
	kv, link := cabled(t)
	link.cut()
	time.AfterFunc(100*time.Millisecond, kv.Close)
	atOnce(t, 3, func(int) error {
		if err := kv.Put("k", nil, nil); !errors.Is(err, client.ErrClosed) {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}

func TestClientRanges(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	var last uint64
	for _, key := range []string{"r/a", "r/b", "r/c", "r/d", "r/e", "s"} {
		index, err := kv.PutContext(ctx, key, make([]byte, 600_000)) // two fill a page
		check(t, err)
		last = index
	}
	for want, options := range map[string][]client.Option{
		"r/a r/b r/c r/d r/e": {client.Stale()},
		"r/a r/b r/c":         {client.Limit(3)},
		"r/e r/d r/c r/b":     {client.Reverse(), client.Limit(4)},
	} {
		pairs, revision, err := kv.Range(ctx, "r/", client.PrefixEnd("r/"), options...)
		check(t, err)
		expect(t, keysOf(pairs), want)
		expect(t, revision, last)
	}
	pairs, err := kv.ListContext(ctx, "r", client.KeysOnly(), client.Limit(2))
	check(t, err)
	expect(t, keysOf(pairs), "r/a r/b")
	expect(t, pairs[0].Value == nil, true)
	deleted, err := kv.DeleteRange(ctx, "r/b", "")
	check(t, err)
	expect(t, deleted, 5)
	expect(t, client.PrefixEnd("a\xff\xff"), "b")
	expect(t, client.PrefixEnd("\xff"), "")
}

func TestClientTxn(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	txn := client.Txn{
		If: []client.Compare{
			client.CompareExists("t/a", false), client.CompareIndex("t/a", client.Equal, 0),
			client.CompareValue("t/a", client.NotEqual, nil),
			client.CompareLease("t/a", client.Less, 1),
		},
		Then: []client.Op{
			client.OpPut("t/a", []byte("1"), client.WithTTL(time.Hour)), client.OpPut("t/b", nil),
		},
		Else: []client.Op{
			client.OpGet("t/a"), client.OpRange("t/", "t0", client.Limit(1), client.Reverse()),
			client.OpDeleteTree("t"),
		},
	}
	first, err := kv.Txn(ctx, txn)
	check(t, err)
	expect(t, first.Succeeded, true)
	second, err := kv.Txn(ctx, txn)
	check(t, err)
	expect(t, second.Succeeded, false)
	expect(t, second.Results[0].Pairs[0].LastIndex, first.Revision)
	expect(t, keysOf(second.Results[1].Pairs), "t/b")
	expect(t, second.Results[1].More, true)
	expect(t, second.Results[2].Deleted, 2)
	failing := []client.Op{client.OpPut("u", nil), client.OpDelete("v")}
	_, err = kv.Txn(ctx, client.Txn{Then: failing})
	fails(t, err, store.ErrKeyNotFound)
	_, err = kv.Get("u")
	fails(t, err, store.ErrKeyNotFound)
	_, err = kv.Txn(ctx, client.Txn{Then: []client.Op{{}}})
	fails(t, err, &client.Error{Code: "INVALID_ARGUMENT"})
}

func TestClientWatchChanges(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	first, err := kv.PutContext(ctx, "w/old", nil)
	check(t, err)
	live, err := kv.WatchChanges(ctx, client.Prefix("w/"), 0)
	check(t, err)
	var puts []client.Op
	for i := 0; i < 700; i++ { // more events than the binding buffers
		puts = append(puts, client.OpPut(fmt.Sprint("w/", i), nil))
	}
	_, err = kv.Txn(ctx, client.Txn{Then: puts})
	check(t, err)
	check(t, kv.Delete("w/old"))
	resumed, err := kv.WatchChanges(ctx, client.Directory("w"), first+1)
	check(t, err)
	next := func(watcher *client.Watcher) string {
		update, err := watcher.Next(ctx)
		check(t, err)
		events := update.Events
		return fmt.Sprint(update.Revision-first, update.Snapshot, len(events), events[0].Deleted)
	}
	expect(t, next(live), "0 true 1 false")
	for _, watcher := range []*client.Watcher{live, resumed} {
		expect(t, next(watcher), "1 false 700 false")
		expect(t, next(watcher), "2 false 1 true")
		go watcher.Close()
		_, err = watcher.Next(ctx)
		fails(t, err, client.ErrClosed)
	}
}

func TestClientLeases(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	lease, err := kv.NewLease(ctx, time.Hour)
	check(t, err)
	_, err = kv.PutContext(ctx, "leased", nil, client.WithLease(lease.ID()))
	check(t, err)
	left, err := kv.LeaseTTL(ctx, lease.ID())
	check(t, err)
	expect(t, left > time.Minute && lease.Alive() && lease.Err() == nil, true)
	check(t, lease.Revoke())
	<-lease.Done()
	_, err = kv.Get("leased")
	fails(t, err, store.ErrKeyNotFound)
	_, err = kv.KeepLease(ctx, lease.ID())
	fails(t, err, client.ErrLeaseNotFound)
}

func TestClientLeaseIsLostWithoutAConnection(t *testing.T) {
	kv, link := cabled(t)
	lease, err := kv.NewLease(patient(t), time.Second)
	for errors.Is(err, client.ErrLeaseNotFound) { // the machine has stalled for a second
		lease, err = kv.NewLease(patient(t), time.Second)
	}
	check(t, err)
	link.cut()
	<-lease.Done()
	fails(t, lease.Err(), client.ErrLeaseNotFound)
	expect(t, lease.Alive(), false)
}

func TestClientCloseReleasesLocks(t *testing.T) {
	connect := clients(t)
	other := connect()
	for _, kv := range []*client.Client{connect(), other.Session()} {
		lock, err := kv.NewLock("closed", &store.LockOptions{TTL: time.Hour})
		check(t, err)
		over, err := lock.Lock(nil)
		check(t, err)
		kv.Close()
		<-over
		grant, err := other.Acquire(patient(t), "closed", nil)
		check(t, err)
		check(t, grant.Release())
	}
}

func TestClientSharedLockKeepsGrantsApart(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	locker, err := kv.NewLock("shared", &store.LockOptions{TTL: time.Hour})
	check(t, err)
	lock := locker.(*client.Lock)
	_, err = lock.Lock(nil)
	check(t, err)
	check(t, kv.RevokeLease(ctx, lock.Token())) // this goroutine loses the lock
	steps, proceed := make(chan error), make(chan struct{})
	go func() {
		_, err := lock.Lock(nil)
		steps <- err
		<-proceed
		steps <- kv.Fenced(lock).Put("work", nil, nil)
		steps <- lock.Unlock()
	}()
	check(t, <-steps)
	fails(t, kv.Fenced(lock).Put("work", nil, nil), client.ErrLockLost)
	fails(t, lock.Unlock(), client.ErrLockLost)
	close(proceed)
	check(t, <-steps)
	check(t, <-steps)
}

func TestClientGrants(t *testing.T) {
	kv, ctx := clients(t)(), patient(t)
	check(t, kv.Put("office", nil, nil)) // so the key stays after the release
	options := &store.LockOptions{TTL: time.Hour, Value: []byte("ann")}
	first, err := kv.Acquire(ctx, "office", options)
	check(t, err)
	_, err = kv.TryAcquire(ctx, "office", options)
	fails(t, err, store.ErrCannotLock)
	holder, err := kv.Holder(ctx, "office")
	check(t, err)
	expect(t, string(holder.Value), "ann")
	watcher, err := kv.WatchChanges(ctx, client.HolderOf("office"), 0)
	check(t, err)
	_, err = watcher.Next(ctx)
	check(t, err)
	check(t, first.Release())
	update, err := watcher.Next(ctx)
	check(t, err)
	expect(t, update.Events[0].Deleted, true)
	_, err = kv.Holder(ctx, "office")
	fails(t, err, store.ErrKeyNotFound)

	second, err := kv.Acquire(ctx, "office", options)
	check(t, err)
	_, err = first.Fenced().Txn(ctx, client.Txn{Then: []client.Op{client.OpPut("late", nil)}})
	fails(t, err, client.ErrLockLost)
	fails(t, first.Release(), client.ErrLockLost)
	check(t, second.Fenced().Put("work", nil, nil))
	expect(t, !first.Held() && second.Held() && second.Token() > first.Token(), true)
}
