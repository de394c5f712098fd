// libkv's Locker, which stands for a series of grants.
//
// Its methods do not say which grant they mean. Normally that is the latest. But if one goroutine
// loses the lock and another acquires it through the same Lock, the first must not write under the
// new token or release the new grant. Only the identity of the caller tells the two apart, so a
// Lock remembers which goroutine acquired each grant that has not been unlocked.

package client

import (
	"bytes"
	"runtime"
	"sync"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// Lock implements store.Locker, and goroutines may share it. Unlock, Token and Client.Fenced refer
// to the latest grant, except in a goroutine whose own grant was lost and has been replaced: there
// they refer to the lost grant, until that goroutine calls Unlock or Lock.
//
// If the work under the lock is spread over several goroutines, pass them the result of Fenced, or
// use Client.Acquire instead.
type Lock struct {
	client  *Client
	key     string
	options store.LockOptions

	mutex    sync.Mutex
	latest   *Grant            // nil: never acquired, or unlocked
	acquirer string            // the goroutine that acquired latest
	replaced map[string]*Grant // by goroutine
}

// NewLock returns a *Lock that is not acquired yet. While it is held, the key has the value
// options.Value, and the lock is renewed until options.RenewLock fires.
func (c *Client) NewLock(key string, options *store.LockOptions) (store.Locker, error) {
	complete, err := c.lockOptions(options)
	if err != nil {
		return nil, err
	}
	return &Lock{client: c, key: key, options: complete, replaced: map[string]*Grant{}}, nil
}

// Lock waits until the lock is acquired, even while no node is available. If stopChan fires first,
// it leaves the queue and returns store.ErrCannotLock. The returned channel is closed when the lock
// is no longer held, before its TTL lets another client acquire it.
func (l *Lock) Lock(stopChan chan struct{}) (<-chan struct{}, error) {
	grant, err := l.client.acquire(libdrax.LockRequest{Key: l.key}, &l.options, stopChan)
	if err != nil {
		return nil, err
	}
	l.record(grant, goroutine())
	return grant.Done(), nil
}

func (l *Lock) record(grant *Grant, caller string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.latest != nil && l.latest.Token() > grant.Token() { // the caller was overtaken
		l.replaced[caller] = grant
		return
	}
	if l.latest != nil {
		l.replaced[l.acquirer] = l.latest
	}
	delete(l.replaced, caller)
	l.latest, l.acquirer = grant, caller
}

// callersGrant returns the grant that the calling goroutine means, or nil.
func (l *Lock) callersGrant(forget bool) *Grant {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if len(l.replaced) > 0 {
		caller := goroutine()
		if lost := l.replaced[caller]; lost != nil {
			if forget {
				delete(l.replaced, caller)
			}
			return lost
		}
	}
	grant := l.latest
	if forget {
		l.latest = nil
	}
	return grant
}

// goroutine returns the caller's id, which is never reused. A stack trace begins "goroutine 7 [".
func goroutine() string {
	var trace [64]byte
	id, _, _ := bytes.Cut(trace[:runtime.Stack(trace[:], false)], []byte("["))
	return string(id)
}

// Unlock releases the lock. It returns ErrLockLost if the lock was already lost, in which case
// other clients may have held it meanwhile.
func (l *Lock) Unlock() error {
	if grant := l.callersGrant(true); grant != nil {
		return grant.Release()
	}
	return libdrax.Usage("the lock is not held")
}

// Token returns the fencing token, which grows with every grant of this key. It is 0 if the lock is
// not held.
func (l *Lock) Token() uint64 {
	if grant := l.callersGrant(false); grant != nil && grant.Held() {
		return grant.Token()
	}
	return 0
}

// Fenced returns a view of the client whose writes fail with ErrLockLost once the current grant of
// the lock has ended, even if this program was paused before it sent them.
func (c *Client) Fenced(locker store.Locker) *Client {
	if lock, ok := locker.(*Lock); ok {
		if grant := lock.callersGrant(false); grant != nil {
			return c.fencedBy(grant.grant.Fence)
		}
	}
	return c.fencedBy(libdrax.Fence{})
}
