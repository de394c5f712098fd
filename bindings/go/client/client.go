// Package client is docker/libkv's store.Store on a Drax cluster.
//
//	kv := client.New("10.0.0.1:2380,10.0.0.2:2380", 10*time.Second, nil)
//	defer kv.Close()
//	err := kv.Put("greeting", []byte("hello"), nil)
//
// Calls, watches and locks go on over lost nodes and connections, and a write is applied once
// however often it has to be sent. Keys are taken as they are: "/a", "a" and "a/" are three.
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

// DefaultTimeout stands for a retryTimeout of 0.
const DefaultTimeout = 5 * time.Second

// Error is a failure other than libkv's own values. When no node could serve, and nothing was
// written, it is store.ErrNotReachable to errors.Is.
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

// New makes a client of addr: "HOST:PORT[,...]" or the path of a credentials file; for "",
// DRAX_ENDPOINTS, else where drax-cli would look. Each call tries all nodes for retryTimeout.
// A dialer, unless it is nil, makes every connection.
//
// It connects with the first call. If addr is malformed, every call says so, and so does Err.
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

// Err tells why New could not make the client; nil if it could.
func (c *Client) Err() error {
	return c.err
}

// Close ends its calls and watches. Its locks count as lost, and run out.
func (c *Client) Close() {
	if c.conn != nil {
		c.conn.Close()
	}
	if c.tunnels != nil {
		c.tunnels.close()
	}
}
