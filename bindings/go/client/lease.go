// Leases, whose keys are deleted together when the lease expires or is revoked.

package client

import (
	"context"
	"time"

	"drax/bindings/go/internal/libdrax"
)

// Lease is a lease that the client renews until it is lost, revoked or abandoned.
type Lease struct {
	client *Client
	id     uint64
	keeper *libdrax.Keeper
}

// NewLease grants a lease and keeps it alive. ctx limits only this call.
func (c *Client) NewLease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	id, err := c.GrantLease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	return c.KeepLease(ctx, id)
}

// GrantLease grants a lease that nobody renews, and returns its id.
func (c *Client) GrantLease(ctx context.Context, ttl time.Duration) (uint64, error) {
	if ttl <= 0 {
		return 0, libdrax.Usage("the TTL of a lease must be positive")
	}
	result, err := c.write(ctx, "lease_grant", nil, libdrax.Milliseconds(ttl))
	return result.Uint("lease"), err
}

// KeepLease keeps an existing lease alive, or returns ErrLeaseNotFound. ctx limits only this call.
func (c *Client) KeepLease(ctx context.Context, id uint64) (*Lease, error) {
	if c.err != nil {
		return nil, c.err
	}
	keeper, err := c.conn.Keep(ctx, id)
	if err != nil {
		return nil, err
	}
	return &Lease{c, id, keeper}, nil
}

// LeaseTTL returns the time until a lease expires unless it is renewed, or ErrLeaseNotFound.
func (c *Client) LeaseTTL(ctx context.Context, id uint64) (time.Duration, error) {
	result, err := c.call(ctx, read("lease_get", id))
	return time.Duration(result.Uint("ttl_ms")) * time.Millisecond, err
}

// RevokeLease ends a lease and deletes its keys, or returns ErrLeaseNotFound.
func (c *Client) RevokeLease(ctx context.Context, id uint64) error {
	_, err := c.write(ctx, "lease_revoke", nil, id)
	return err
}

// ID returns the id for WithLease.
func (l *Lease) ID() uint64 {
	return l.id
}

// Done is closed when the lease is lost or no longer renewed. If the client is cut off from the
// cluster, that happens before the lease's keys can expire. If another client revokes the lease, it
// happens at the next renewal.
func (l *Lease) Done() <-chan struct{} {
	return l.keeper.Over()
}

// Err returns why Done was closed, or nil. It matches ErrLeaseNotFound if the lease was lost, and
// ErrClosed after Revoke, Abandon or the client's Close.
func (l *Lease) Err() error {
	return l.keeper.Err()
}

// Alive reports whether the last renewal still covers this moment. Unlike Done, it is up to date
// even right after the process was paused.
func (l *Lease) Alive() bool {
	return l.keeper.Alive()
}

// Revoke ends the lease and deletes its keys. It takes no context, so that it also works in a
// deferred call after a context has ended.
func (l *Lease) Revoke() error {
	l.Abandon()
	return l.client.RevokeLease(context.Background(), l.id)
}

// Abandon stops renewing the lease, so that it expires.
func (l *Lease) Abandon() {
	l.keeper.Stop()
}
