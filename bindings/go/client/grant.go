// Locks that are acquired with a context. Each acquisition is a value of its own.

package client

import (
	"context"
	"errors"
	"time"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// DefaultLockTTL is used if LockOptions.TTL is 0, as in libkv's other stores.
const DefaultLockTTL = 20 * time.Second

// Grant is one acquisition of a lock. It never refers to another acquisition of the same lock, so
// it may be passed to any goroutine.
type Grant struct {
	client *Client
	grant  *libdrax.Grant
}

// Acquire waits for a lock, even while no node is available. If ctx ends first, it leaves the queue
// and returns an error that matches store.ErrCannotLock too. Once the lock is acquired, ctx has no
// effect on it. options are as for NewLock, and may be nil.
//
// The error matches store.ErrKeyExists if the key has a TTL or a lease, or if options.Value would
// replace data.
func (c *Client) Acquire(
	ctx context.Context, key string, options *store.LockOptions,
) (*Grant, error) {
	return c.acquireWithin(ctx, libdrax.LockRequest{Key: key}, options)
}

// TryAcquire is like Acquire, but returns store.ErrCannotLock if the lock is held.
func (c *Client) TryAcquire(
	ctx context.Context, key string, options *store.LockOptions,
) (*Grant, error) {
	return c.acquireWithin(ctx, libdrax.LockRequest{Key: key, TryOnce: true}, options)
}

func (c *Client) acquireWithin(
	ctx context.Context, request libdrax.LockRequest, options *store.LockOptions,
) (*Grant, error) {
	if ctx.Err() == nil {
		grant, err := c.acquire(request, options, ctx.Done())
		if err != store.ErrCannotLock || ctx.Err() == nil {
			return grant, err
		}
	}
	return nil, libdrax.WithCause(ctx.Err(), store.ErrCannotLock)
}

func (c *Client) lockOptions(given *store.LockOptions) (options store.LockOptions, err error) {
	if given != nil {
		options = *given
	}
	if options.TTL == 0 {
		options.TTL = DefaultLockTTL
	}
	if options.TTL < 0 {
		return options, errTTL
	}
	return options, c.err
}

func (c *Client) acquire(
	request libdrax.LockRequest, given *store.LockOptions, stop <-chan struct{},
) (*Grant, error) {
	options, err := c.lockOptions(given)
	if err != nil {
		return nil, err
	}
	request.Value, request.TTL = options.Value, options.TTL
	grant, err := c.conn.Lock(request, stop)
	for errors.Is(err, ErrLockLost) { // the lock expired before the grant arrived
		grant, err = c.conn.Lock(request, stop)
	}
	if err != nil {
		return nil, err
	}
	if options.RenewLock != nil {
		go abandonOn(options.RenewLock, grant)
	}
	return &Grant{c, grant}, nil
}

func abandonOn(signal <-chan struct{}, grant *libdrax.Grant) {
	select {
	case <-signal:
		grant.Abandon()
	case <-grant.Over():
	}
}

// Holder returns the key of a lock with the value that its holder gave, or store.ErrKeyNotFound if
// the lock is free. Get cannot tell that, because a key that existed before it was locked stays.
func (c *Client) Holder(ctx context.Context, key string) (*store.KVPair, error) {
	if c.err != nil {
		return nil, c.err
	}
	result, err := c.conn.Holder(ctx, key)
	if err != nil {
		return nil, err
	}
	return result.Pair(), nil
}

// Token returns the fencing token, which grows with every grant of this key. It stays the same
// after the grant has ended.
func (g *Grant) Token() uint64 {
	return g.grant.Fence.Token
}

// Done is closed when the lock is no longer held, before its TTL lets another client acquire it.
func (g *Grant) Done() <-chan struct{} {
	return g.grant.Over()
}

// Held reports whether the last renewal still covers this moment. Unlike Done, it is up to date
// even right after the process was paused.
func (g *Grant) Held() bool {
	return g.grant.Held()
}

// Fenced returns a view of the client whose writes fail with ErrLockLost once this grant has ended,
// even if this program was paused before it sent them.
func (g *Grant) Fenced() *Client {
	return g.client.fencedBy(g.grant.Fence)
}

func (c *Client) fencedBy(fence libdrax.Fence) *Client {
	view := *c
	view.fence = &fence
	return &view
}

// Release releases the lock. It returns ErrLockLost if the grant had already ended. It takes no
// context, so that it also works in a deferred call after a context has ended.
func (g *Grant) Release() error {
	return g.grant.Release()
}
