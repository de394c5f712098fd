// Who holds locks, and who waits for them.

package client

import (
	"context"
	"time"

	"drax/bindings/go/internal/libdrax"
)

// LockInfo describes a lock that is held.
type LockInfo struct {
	Key     string
	Token   uint64
	Holder  Party
	Waiters []Party // the first 100, in their order
	Waiting int     // the number of all waiters
}

// Party is the holder of a lock, or a waiter. A field that the cluster does not know is zero.
type Party struct {
	Host string
	PID  int
	Age  time.Duration // since the grant, or since the waiter's request
	User string
}

// Locks returns the held locks whose keys begin with prefix, in the order of their keys. It takes
// the option Stale.
func (c *Client) Locks(ctx context.Context, prefix string, options ...Option) ([]LockInfo, error) {
	options = append([]Option{allPages}, options...)
	result, err := c.call(ctx, read("lock_list", prefix, PrefixEnd(prefix)), options...)
	if err != nil {
		return nil, err
	}
	locks := []LockInfo{}
	for _, lock := range result.Maps("locks") {
		locks = append(locks, lockInfoOf(lock))
	}
	return locks, nil
}

func lockInfoOf(result libdrax.Result) LockInfo {
	lock := LockInfo{
		Key:     result.Text("key"),
		Token:   result.Uint("token"),
		Holder:  partyOf(result.Map("holder")),
		Waiting: int(result.Uint("waiting")),
	}
	for _, waiter := range result.Maps("waiters") {
		lock.Waiters = append(lock.Waiters, partyOf(waiter))
	}
	return lock
}

func partyOf(result libdrax.Result) Party {
	return Party{
		Host: result.Text("host"),
		PID:  int(result.Uint("pid")),
		Age:  time.Duration(result.Uint("age_ms")) * time.Millisecond,
		User: result.Text("user"),
	}
}
