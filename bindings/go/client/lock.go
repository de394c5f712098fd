// libkv's Locker, and writes that count only while it is held.

package client

import (
	"errors"
	"sync"
	"time"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// DefaultLockTTL stands for a LockOptions.TTL of 0, as with libkv's other stores.
const DefaultLockTTL = 20 * time.Second

// Lock is the store.Locker of Drax. It stands for one holder: make one for each goroutine.
type Lock struct {
	client  *Client
	key     string
	options store.LockOptions
	mutex   sync.Mutex
	grant   *libdrax.Grant // nil: not had, or unlocked
}

// NewLock gives a *Lock that is not taken yet. While it is held the key has options.Value, and it
// is renewed until options.RenewLock fires.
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

// Lock waits for its turn, also while no node serves. When stopChan fires first, it leaves the
// queue with store.ErrCannotLock. The channel is closed when the lock is not held any more, before
// its TTL lets anybody else have it.
func (l *Lock) Lock(stopChan chan struct{}) (<-chan struct{}, error) {
	for {
		grant, err := l.client.conn.Lock(l.key, l.options.Value, l.options.TTL, stopChan)
		if errors.Is(err, ErrLockLost) {
			continue // it was over before the grant was known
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

// Unlock passes the lock on. ErrLockLost: it had ended, and others may have held it meanwhile.
func (l *Lock) Unlock() error {
	if grant := l.swap(nil); grant != nil {
		return grant.Release()
	}
	return libdrax.Usage("the lock is not held")
}

// Token grows with every grant of this key; 0 before Lock and after Unlock.
func (l *Lock) Token() uint64 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.grant == nil {
		return 0
	}
	return l.grant.Fence.Token
}

// Fenced gives a view of the client whose writes fail with ErrLockLost once the present grant of
// the lock is over, however long this program was held up before them.
func (c *Client) Fenced(locker store.Locker) *Client {
	view := *c
	view.fence = &libdrax.Fence{}
	if lock, ok := locker.(*Lock); ok {
		*view.fence = libdrax.Fence{Key: lock.key, Token: lock.Token()}
	}
	return &view
}
