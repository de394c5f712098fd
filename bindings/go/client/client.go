// Package client implements docker/libkv's store.Store on a Drax cluster.
//
//	kv := client.New("10.0.0.1:2380,10.0.0.2:2380", 10*time.Second, nil)
//	defer kv.Close()
//	err := kv.Put("greeting", []byte("hello"), nil)
//
// Calls, watches and locks survive the loss of a node or a connection. Retries are safe, because
// each write is applied only once. Keys are not normalized: "/a", "a" and "a/" are different keys.
//
// A call that takes a context retries until the context's deadline, or for the client's timeout if
// the context has none. If the context ends a call, the error matches the context's error too.
package client

import (
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"drax/bindings/go/internal/libdrax"
	"drax/bindings/go/internal/tunnel"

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
	ErrCompacted        = libdrax.ErrCompacted // the revision is no longer in the history
	ErrLeaseNotFound    = libdrax.ErrLeaseNotFound
	ErrLockLost         = libdrax.ErrLockLost
	ErrPermissionDenied = libdrax.ErrPermissionDenied
	ErrTimeout          = libdrax.ErrTimeout // a write may still be applied
)

// DialerFn makes a connection to the node at addr.
type DialerFn = func(addr string, timeout time.Duration) (net.Conn, error)

// Client may be used by any number of goroutines.
type Client struct {
	conn  *libdrax.Conn
	err   error // why there is no conn
	fence *libdrax.Fence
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
	if dialer != nil {
		addr = encodeEndpoints(addr)
	}
	return Of(libdrax.Open(addr, retryTimeout, dialer))
}

// encodeEndpoints encodes all addresses, but not the credentials file that may precede them.
func encodeEndpoints(endpoints string) string {
	first, rest, more := strings.Cut(endpoints, ",")
	switch info, err := os.Stat(first); {
	case !isPath.MatchString(first) || (err == nil && info.Mode()&os.ModeSocket != 0):
		return tunnel.Encode(endpoints)
	case more:
		return first + "," + tunnel.Encode(rest)
	default:
		return first
	}
}

var isPath = regexp.MustCompile(`^(\.{0,2}|~)/`)

// Of is for the other packages of this module, whose connections need no address.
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

// Session returns a client that shares the connections of c. Its Close only releases the locks and
// ends the watches and lease renewals that were started through it, and it stays usable afterwards.
// Closing c closes all its sessions.
func (c *Client) Session() *Client {
	session := *c
	if c.conn != nil {
		session.conn = c.conn.Borrow()
	}
	return &session
}

// SetDiscovery says whether the client may use the addresses of members that it has learned from
// the cluster, when none of the given addresses serves. The default is true, unless the environment
// has DRAX_DISCOVERY=off.
func (c *Client) SetDiscovery(enabled bool) {
	if c.conn != nil {
		c.conn.SetDiscovery(enabled)
	}
}

// Close releases the client's locks, and ends its calls and watches. It waits up to 2 s for the
// cluster to confirm the releases. Leases are no longer renewed, and expire.
func (c *Client) Close() {
	if c.conn != nil {
		c.conn.Close()
	}
}
