// Keeps leases alive. libdrax renews them and tracks their deadlines, driven by the pump.

package libdrax

/*
#include <drax.h>
extern void draxGoLeaseLost(void *, drax_keeper_t *);
*/
import "C"

import (
	"context"
	"unsafe"
)

// Keeper is one drax_keeper_t.
type Keeper struct {
	conn   *Conn
	keeper *C.drax_keeper_t // nil: it has ended
	arg    unsafe.Pointer
	over   chan struct{}
	err    error // why over was closed
}

// Keep renews the lease once, and then keeps renewing it.
func (c *Conn) Keep(ctx context.Context, lease uint64) (*Keeper, error) {
	k := &Keeper{conn: c, over: make(chan struct{})}
	if err := k.open(lease); err != nil {
		return nil, err
	}
	_, err := c.await(ctx, Options{}, func(
		_ *C.drax_t, options *C.drax_options_t, done *C.drax_done_fn, arg unsafe.Pointer,
	) C.int {
		if k.keeper == nil {
			return C.DRAX_ERR_CLOSED
		}
		return C.drax_keeper_submit(k.keeper, options, done, arg)
	})
	if err != nil {
		if k.Err() == ErrClosed {
			err = ErrClosed
		}
		k.Stop()
		return nil, err
	}
	return k, nil
}

func (k *Keeper) open(lease uint64) error {
	k.conn.mutex.Lock()
	defer k.conn.mutex.Unlock()
	if k.conn.drax == nil {
		return ErrClosed
	}
	var keeper *C.drax_keeper_t
	code := C.drax_keeper_new(k.conn.drax, C.uint64_t(lease), &keeper)
	if code == 0 {
		k.keeper, k.arg = keeper, NewHandle(k)
		k.conn.parts[k] = k.conn
		C.drax_keeper_lost_set(keeper, (*C.drax_keeper_lost_fn)(C.draxGoLeaseLost), k.arg)
	}
	return failure(code)
}

//export draxGoLeaseLost
func draxGoLeaseLost(arg unsafe.Pointer, _ *C.drax_keeper_t) {
	k := HandleValue(arg).(*Keeper)
	k.lose(k.conn.lastFailure(C.DRAX_ERR_LEASE_NOT_FOUND))
	go k.Stop() // a callback must not destroy its keeper
}

func (k *Keeper) lose(err error) {
	if k.err == nil {
		k.err = err
		close(k.over)
	}
}

// Over is closed when the lease is lost or no longer renewed, before it can expire.
func (k *Keeper) Over() <-chan struct{} {
	return k.over
}

// Err returns why Over was closed, or nil.
func (k *Keeper) Err() error {
	k.conn.mutex.Lock()
	defer k.conn.mutex.Unlock()
	return k.err
}

// Alive reads the clock, so it is correct even right after the process was paused.
func (k *Keeper) Alive() bool {
	k.conn.mutex.Lock()
	defer k.conn.mutex.Unlock()
	return k.keeper != nil && bool(C.drax_keeper_alive(k.keeper))
}

// Stop ends the renewals. It may be called more than once.
func (k *Keeper) Stop() {
	k.conn.mutex.Lock()
	defer k.conn.mutex.Unlock()
	k.end(Failure(C.DRAX_ERR_CLOSED, "the program has stopped renewing the lease"))
}

func (k *Keeper) dispose() *call {
	k.end(ErrClosed)
	return nil
}

func (k *Keeper) end(err error) {
	if keeper := k.keeper; keeper != nil {
		C.drax_keeper_destroy(&keeper)
		FreeHandle(k.arg)
		delete(k.conn.parts, k)
		k.keeper = nil
		k.lose(err)
	}
}
