// The options of the calls that take a context.

package client

import (
	"time"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// An Option modifies a call. The cluster refuses an option that does not apply to the call.
type Option func(*libdrax.Options)

// Stale lets the node answer a read from its own data, without asking the cluster. That works
// without a quorum, but the answer may be out of date.
func Stale() Option {
	return func(o *libdrax.Options) { o.Stale = true }
}

// AtRevision makes GetContext or Range read the keys as they were at a revision. The node must run
// with history-previous on.
func AtRevision(revision uint64) Option {
	return func(o *libdrax.Options) { o.Revision = revision }
}

// KeysOnly makes ListContext or Range leave out the values.
func KeysOnly() Option {
	return func(o *libdrax.Options) { o.KeysOnly = true }
}

// Limit makes ListContext or Range return at most count pairs. 0 means no limit.
func Limit(count uint) Option {
	return func(o *libdrax.Options) { o.Limit = uint64(count) }
}

// Reverse makes Range begin with the last key.
func Reverse() Option {
	return func(o *libdrax.Options) { o.Reverse = true }
}

// WithTTL makes a written key expire after ttl. 0 means never.
func WithTTL(ttl time.Duration) Option {
	return func(o *libdrax.Options) { o.TTL = ttl }
}

// WithLease attaches a written key to a lease, so that it is deleted when the lease ends. 0 means
// no lease.
func WithLease(id uint64) Option {
	return func(o *libdrax.Options) { o.Lease = id }
}

var errTTL = libdrax.Usage("a TTL must not be negative")

func combine(options []Option) (combined libdrax.Options, err error) {
	for _, option := range options {
		option(&combined)
	}
	if combined.TTL < 0 {
		err = errTTL
	}
	return combined, err
}

func fromLibkv(options *store.WriteOptions) Option {
	if options == nil {
		return WithTTL(0)
	}
	return WithTTL(options.TTL)
}
