// libkv's Locker, and fenced writes, which succeed only while the lock is held.

package client

import (
	"errors"
	"sync"
	"time"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// DefaultLockTTL is used if LockOptions.TTL is 0, as in libkv's other stores.
const DefaultLockTTL = 20 * time.Second

// Lock implements store.Locker. It represents one holder, so create one for each goroutine.
type Lock struct {
	client  *Client
	key     string
	options store.LockOptions
	mutex   sync.Mutex
	grant   *libdrax.Grant // nil: not had, or unlocked
}

// NewLock returns a *Lock that is not acquired yet. While it is held, the key has the value
// options.Value, and the lock is renewed until options.RenewLock fires.
func (c *Client) NewLock(key string, options *store.LockOptions) (store.Locker, error) {
	lock := &Lock{client: c, key: key}
	if options != nil {
		lock.options = *options
	}
	switch {
	case c.err != nil:
		return nil, c.err
	case lock.options.TTL < 0:
		return nil, errTTL
	case lock.options.TTL == 0:
		lock.options.TTL = DefaultLockTTL
	}
	return lock, nil
}

// Lock waits until the lock is acquired, even while no node is available. If stopChan fires first,
// it leaves the queue and returns store.ErrCannotLock. The returned channel is closed when the lock
// is no longer held, before its TTL lets another client acquire it.
func (l *Lock) Lock(stopChan chan struct{}) (<-chan struct{}, error) {
	for {
		grant, err := l.client.conn.Lock(l.key, l.options.Value, l.options.TTL, stopChan)
		if errors.Is(err, ErrLockLost) {
			continue // the lock expired before the grant arrived
		}
		if err != nil {
			return nil, err
		}
		l.swap(grant)
		go l.attend(grant)
		return grant.Over(), nil
	}
}

func (l *Lock) attend(grant *libdrax.Grant) {
	select {
	case <-l.options.RenewLock:
	case <-grant.Over():
	}
	grant.Abandon()
}

func (l *Lock) swap(grant *libdrax.Grant) *libdrax.Grant {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.grant, grant = grant, l.grant
	return grant
}

// Unlock releases the lock. It returns ErrLockLost if the lock was already lost, in which case
// other clients may have held it meanwhile.
func (l *Lock) Unlock() error {
	if grant := l.swap(nil); grant != nil {
		return grant.Release()
	}
	return libdrax.Usage("the lock is not held")
}

// Token returns the fencing token, which grows with every grant of this key. It is 0 before Lock
// and after Unlock.
func (l *Lock) Token() uint64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.grant == nil {
		return 0
	}
	return l.grant.Fence.Token
}

// Fenced returns a view of the client whose writes fail with ErrLockLost once the current grant of
// the lock has ended, even if this program was paused before it sent them.
func (c *Client) Fenced(locker store.Locker) *Client {
	view := *c
	view.fence = &libdrax.Fence{}
	if lock, ok := locker.(*Lock); ok {
		*view.fence = libdrax.Fence{Key: lock.key, Token: lock.Token()}
	}
	return &view
}
