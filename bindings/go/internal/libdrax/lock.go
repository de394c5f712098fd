// Locks, from the request to the release. libdrax renews them.

package libdrax

/*
#include <drax.h>
extern void draxGoLost(void *, drax_lock_t *);
*/
import "C"

import (
	"context"
	"time"
	"unsafe"

	"github.com/docker/libkv/store"
)

// LockRequest says how to acquire a lock.
type LockRequest struct {
	Key     string
	Value   []byte // nil keeps the key's value
	TTL     time.Duration
	TryOnce bool
}

// Grant is one acquisition of a lock. It has its own drax_lock_t, so it never sees another's token.
type Grant struct {
	Fence Fence
	conn  *Conn
	lock  *C.drax_lock_t // nil: it has ended
	arg   unsafe.Pointer
	over  chan struct{}
	lost  bool // over is closed
}

// Lock waits for the lock, or leaves the queue and returns store.ErrCannotLock when stop fires.
func (c *Conn) Lock(request LockRequest, stop <-chan struct{}) (*Grant, error) {
	g := &Grant{Fence: Fence{Key: request.Key}, conn: c, over: make(chan struct{})}
	var wait C.uint64_t = C.DRAX_FOREVER
	if request.TryOnce {
		wait = 0
	}
	c.mutex.Lock()
	taken := c.start(func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		if code := g.open(request); code != 0 {
			return code
		}
		return C.drax_lock_submit(g.lock, wait, done, arg)
	})
	opened := g.lock != nil
	c.mutex.Unlock()
	if !opened {
		return nil, taken.err
	}
	select {
	case <-taken.done:
		if taken.code == C.DRAX_ERR_KEY_EXISTS { // libkv's bare error would not say what to do
			taken.err = &Error{"KEY_EXISTS", taken.detail}
		}
		if err := g.begin(taken.err); err != nil {
			return nil, c.explain(err)
		}
		return g, nil
	case <-stop:
		c.mutex.Lock()
		defer c.mutex.Unlock()
		g.dispose()
		return nil, store.ErrCannotLock
	}
}

func (g *Grant) open(request LockRequest) C.int {
	var lock *C.drax_lock_t
	key, keySize := bytesOf([]byte(request.Key))
	value, valueSize := bytesOf(request.Value)
	ttl := C.uint64_t(Milliseconds(request.TTL))
	code := C.drax_lock_new(g.conn.drax, key, keySize, ttl, value, valueSize, &lock)
	if code == 0 {
		g.lock, g.arg = lock, NewHandle(g)
		g.conn.parts[g] = g.conn
		C.drax_lock_lost_set(lock, (*C.drax_lock_lost_fn)(C.draxGoLost), g.arg)
	}
	return code
}

// begin receives the result of the lock request, which may be out of date by now.
func (g *Grant) begin(err error) error {
	g.conn.mutex.Lock()
	defer g.conn.mutex.Unlock()
	if g.lock == nil {
		return ErrClosed
	}
	if err == nil {
		if g.Fence.Token = uint64(C.drax_lock_token(g.lock)); g.Fence.Token != 0 {
			return nil
		}
		err = ErrLockLost
	}
	g.end()
	return err
}

//export draxGoLost
func draxGoLost(arg unsafe.Pointer, _ *C.drax_lock_t) {
	g := HandleValue(arg).(*Grant)
	g.lose()
	go g.Abandon() // a callback must not destroy its lock
}

func (g *Grant) lose() {
	if !g.lost {
		g.lost = true
		close(g.over)
	}
}

// Over is closed when the lock is no longer held, before another client can acquire it.
func (g *Grant) Over() <-chan struct{} {
	return g.over
}

// Held reads the clock, so it is correct even right after the process was paused.
func (g *Grant) Held() bool {
	g.conn.mutex.Lock()
	defer g.conn.mutex.Unlock()
	return g.lock != nil && bool(C.drax_lock_held(g.lock))
}

// dispose leaves the queue or releases the lock. libdrax completes either in the background.
func (g *Grant) dispose() *call {
	defer g.end()
	if g.lock == nil || C.drax_lock_cancel(g.lock) {
		return nil
	}
	g.lose()
	return g.conn.start(func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		return C.drax_lock_release_submit(g.lock, done, arg)
	})
}

// Release releases the lock. It may also be called after Abandon.
func (g *Grant) Release() error {
	g.Abandon()
	request := Request{Method: "unlock", Kind: Write, Params: []any{g.Fence.Key, g.Fence.Token}}
	_, err := g.conn.Call(context.Background(), request)
	return err
}

// Abandon stops renewing the lock, so that it expires.
func (g *Grant) Abandon() {
	g.conn.mutex.Lock()
	defer g.conn.mutex.Unlock()
	g.end()
}

func (g *Grant) end() {
	if lock := g.lock; lock != nil {
		C.drax_lock_destroy(&lock)
		FreeHandle(g.arg)
		delete(g.conn.parts, g)
		g.lock = nil
		g.lose()
	}
}

// Holder is drax_lock_holder.
func (c *Conn) Holder(ctx context.Context, key string) (Result, error) {
	return c.await(ctx, Options{}, func(
		drax *C.drax_t, options *C.drax_options_t, done *C.drax_done_fn, arg unsafe.Pointer,
	) C.int {
		data, size := bytesOf([]byte(key))
		return C.drax_lock_holder_submit(drax, data, size, options, done, arg)
	})
}
