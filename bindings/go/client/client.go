// Package client implements docker/libkv's store.Store on a Drax cluster.
//
//	kv := client.New("10.0.0.1:2380,10.0.0.2:2380", 10*time.Second, nil)
//	defer kv.Close()
//	err := kv.Put("greeting", []byte("hello"), nil)
//
// Calls, watches and locks survive the loss of a node or a connection. Retries are safe, because
// each write is applied only once. Keys are not normalized: "/a", "a" and "a/" are different keys.
package client

import (
	"net"
	"os"
	"strings"
	"time"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv"
	"github.com/docker/libkv/store"
)

// Backend is the name for libkv.NewStore, after Register.
const Backend store.Backend = "drax"

// DefaultTimeout is used if retryTimeout is 0.
const DefaultTimeout = 5 * time.Second

// Error is any failure that libkv has no error value for. If no node could serve the request and
// nothing was written, errors.Is matches it with store.ErrNotReachable.
type Error = libdrax.Error

// For errors.Is.
var (
	ErrClosed           = libdrax.ErrClosed
	ErrLockLost         = libdrax.ErrLockLost
	ErrPermissionDenied = libdrax.ErrPermissionDenied
	ErrTimeout          = libdrax.ErrTimeout // a write may still be applied
)

// DialerFn makes a connection to the node at addr.
type DialerFn = func(addr string, timeout time.Duration) (net.Conn, error)

// Client may be used by any number of goroutines.
type Client struct {
	conn    *libdrax.Conn
	tunnels *tunnels // nil without a dialer
	err     error    // why there is no conn
	fence   *libdrax.Fence
}

var _ store.Store = (*Client)(nil)

// New creates a client. addr is "HOST:PORT[,...]" or the path of a credentials file. If it is
// empty, the client uses DRAX_ENDPOINTS, or else the same defaults as drax-cli. Each call retries
// on all nodes for retryTimeout. If dialer is not nil, it makes every connection.
//
// The client connects on the first call. If addr is malformed, Err and every call return an error.
func New(addr string, retryTimeout time.Duration, dialer DialerFn) *Client {
	if addr == "" {
		addr = os.Getenv("DRAX_ENDPOINTS")
	}
	if retryTimeout <= 0 {
		retryTimeout = DefaultTimeout
	}
	c := &Client{}
	if dialer != nil {
		if c.tunnels, c.err = tunnelsOpen(addr, retryTimeout, dialer); c.err != nil {
			return c
		}
		addr = c.tunnels.endpoints()
	}
	if c.conn, c.err = libdrax.Open(addr, retryTimeout); c.err != nil {
		c.Close()
	}
	return c
}

// Of is for package node, whose connections need no address.
func Of(conn *libdrax.Conn, err error) *Client {
	return &Client{conn: conn, err: err}
}

// Register makes Backend known to libkv.NewStore.
func Register() {
	libkv.AddStore(Backend, storeNew)
}

func storeNew(addrs []string, config *store.Config) (store.Store, error) {
	if config == nil {
		config = &store.Config{}
	}
	if config.TLS != nil || config.ClientTLS != nil || config.Username != "" {
		return nil, libdrax.Usage("no TLS or passwords: give a credentials file as the address")
	}
	c := New(strings.Join(addrs, ","), config.ConnectionTimeout, nil)
	if c.err != nil {
		return nil, c.err
	}
	return c, nil
}

// Err returns the reason why New failed, or nil if it succeeded.
func (c *Client) Err() error {
	return c.err
}

// Close ends the client's calls and watches. Its locks are reported as lost, and expire.
func (c *Client) Close() {
	if c.conn != nil {
		c.conn.Close()
	}
	if c.tunnels != nil {
		c.tunnels.close()
	}
}
