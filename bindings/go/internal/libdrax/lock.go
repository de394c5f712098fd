// Locks, from the request to the release. The pump renews them by calling drax_process.

package libdrax

/*
#include <drax.h>
extern void draxGoLost(void *, drax_lock_t *);
*/
import "C"

import (
	"time"
	"unsafe"

	"github.com/docker/libkv/store"
)

// Grant is one acquisition of a lock.
type Grant struct {
	Fence Fence
	conn  *Conn
	lock  *C.drax_lock_t // nil: it has ended
	arg   unsafe.Pointer
	over  chan struct{}
	lost  bool // over is closed
}

// Lock waits for the lock, or leaves the queue when stop fires. A nil value keeps the key's value.
func (c *Conn) Lock(
	key string, value []byte, ttl time.Duration, stop <-chan struct{},
) (*Grant, error) {
	g := &Grant{Fence: Fence{Key: key}, conn: c, over: make(chan struct{})}
	taken := c.submit(func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		if code := g.open(value, ttl); code != 0 {
			return code
		}
		return C.drax_lock_submit(g.lock, C.DRAX_FOREVER, done, arg)
	})
	select {
	case done := <-taken:
		if err := g.begin(done.err); err != nil {
			return nil, err
		}
		return g, nil
	case <-stop:
		g.giveUp()
		return nil, store.ErrCannotLock
	}
}

func (g *Grant) open(value []byte, ttl time.Duration) C.int {
	if g.conn.drax == nil {
		return C.DRAX_ERR_CLOSED
	}
	var lock *C.drax_lock_t
	key, keySize := bytesOf([]byte(g.Fence.Key))
	data, size := bytesOf(value)
	code := C.drax_lock_new(g.conn.drax, key, keySize, milliseconds(ttl), data, size, &lock)
	if code == 0 {
		g.lock, g.arg = lock, argNew(g)
		g.conn.parts[g] = struct{}{}
		C.drax_lock_lost_set(lock, (*C.drax_lock_lost_fn)(C.draxGoLost), g.arg)
	}
	return code
}

// begin receives the result of the lock request, which may be out of date by now.
func (g *Grant) begin(err error) error {
	g.conn.mutex.Lock()
	defer g.conn.mutex.Unlock()
	if g.conn.drax == nil {
		return ErrClosed
	}
	if err == nil {
		if g.Fence.Token = uint64(C.drax_lock_token(g.lock)); g.Fence.Token != 0 {
			return nil
		}
		err = ErrLockLost
	}
	g.end(err)
	return err
}

//export draxGoLost
func draxGoLost(arg unsafe.Pointer, _ *C.drax_lock_t) {
	argValue(arg).(*Grant).lose()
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

// giveUp leaves the queue or releases the lock. libdrax completes either in the background.
func (g *Grant) giveUp() {
	g.conn.submit(func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		defer g.end(nil)
		if g.lock == nil || C.drax_lock_cancel(g.lock) {
			return C.DRAX_ERR_INTERRUPTED
		}
		return C.drax_lock_release_submit(g.lock, done, arg)
	})
}

// Release releases the lock. It may also be called after Abandon.
func (g *Grant) Release() error {
	g.Abandon()
	params := []any{g.Fence.Key, g.Fence.Token}
	_, err := g.conn.Call(Request{Method: "unlock", Writes: true, Params: params})
	return err
}

// Abandon stops renewing the lock, so that it expires.
func (g *Grant) Abandon() {
	g.conn.mutex.Lock()
	defer g.conn.mutex.Unlock()
	g.end(nil)
}

func (g *Grant) end(error) {
	if lock := g.lock; lock != nil {
		C.drax_lock_destroy(&lock)
		argFree(g.arg)
		delete(g.conn.parts, g)
		g.lock = nil
		g.lose()
	}
}
