// Package drax embeds a node of a Drax cluster in a Go program, with the API of the original Drax
// (github.com/cpuguy83/drax). All traffic between nodes goes through the program's own listener and
// dialer, so the program chooses the transport, for example TLS.
//
//	peers := "10.0.0.1:2380,10.0.0.2:2380,10.0.0.3:2380" // the same on every node
//	cluster, err := drax.New(listener, dialer, "/var/lib/app", "10.0.0.2:2380", peers)
//	if err != nil {
//		return err
//	}
//	defer cluster.Shutdown()
//	if err := cluster.WaitVoters(ctx, 3); err != nil {
//		return err
//	}
//	err = cluster.KVStore().Put("greeting", []byte("hello"), nil)
package drax

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/internal/tunnel"
	"drax/bindings/go/node"

	"github.com/docker/libkv/store"
)

// DefaultJoinTimeout is how long New waits for a new node to join its cluster.
const DefaultJoinTimeout = 10 * time.Second

const joinPoll = 10 * time.Millisecond

// These are libkv's errors of the same names.
var (
	ErrKeyNotFound      = store.ErrKeyNotFound
	ErrKeyModified      = store.ErrKeyModified
	ErrCallNotSupported = store.ErrCallNotSupported
)

// DialerFn opens a connection to the node that has the address addr.
type DialerFn = client.DialerFn

// Config has the parameters of New, and further ones.
type Config struct {
	Listener         net.Listener
	Dialer           DialerFn
	Home, Addr, Peer string

	Log          node.LogFunc      // nil: the node logs nothing
	Settings     map[string]string // other flags of draxd, such as "quota" or "log-level"
	RetryTimeout time.Duration     // for the calls of KVStore; 0: client.DefaultTimeout
}

// Cluster is this program's node of a cluster. Any number of goroutines may use it.
type Cluster struct {
	node       *node.Node
	kv         *client.Client
	home, addr string
	errors     chan error
	down       chan struct{}
	shutdown   sync.Once
}

// New starts a node with the data directory home. The node accepts connections from listener, and
// opens connections with dialer, or over TCP if dialer is nil. addr is the address that the other
// nodes pass to their dialers to reach listener, and "" means the listener's own address. If a
// logger is given, the node writes its log there.
//
// peer should list the addresses of all nodes, including this one, separated by commas. New then
// does not wait for the others, so call WaitVoters. If a new node is not in its own list, New
// returns when it has joined the listed members. If that takes longer than DefaultJoinTimeout, the
// error says why. A node that is already a member does not wait for the others.
//
// An empty peer bootstraps a cluster whenever home has no node. Use that only for a single node,
// because a member that has lost its disk would acknowledge writes that its cluster never sees.
//
// The node closes listener when it is shut down, or if New fails.
func New(
	listener net.Listener, dialer DialerFn, home, addr, peer string, logger ...io.Writer,
) (*Cluster, error) {
	config := Config{Listener: listener, Dialer: dialer, Home: home, Addr: addr, Peer: peer}
	if len(logger) > 0 && logger[0] != nil {
		config.Log = node.LogTo(logger[0])
	}
	ctx, cancel := context.WithTimeout(context.Background(), DefaultJoinTimeout)
	defer cancel()
	return Start(ctx, config)
}

// Start is like New, but waits for the node to join until ctx ends. Afterwards ctx has no effect.
//
// With the setting "voters", the cluster is a fleet, and Peer may be one host name for all of its
// instances. Start then waits only if the node has never had the data, as node.Open does. If the
// listener has a wildcard address and Addr is "", the node uses its address on the route to that
// name.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	if config.Listener == nil {
		return nil, errors.New("drax: the listener is nil; package node runs a node without one")
	}
	var err error
	config.Addr, err = tunnel.OwnAddress(ctx, config.forNode().Settings, config.Listener)
	if err != nil {
		config.Listener.Close()
		return nil, err
	}
	embedded, err := node.OpenContext(ctx, config.forNode())
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		node:   embedded,
		kv:     embedded.KVStore(config.RetryTimeout),
		home:   config.Home,
		addr:   config.Addr,
		errors: make(chan error, 1),
		down:   make(chan struct{}),
	}
	if err = c.kv.Err(); err == nil && !config.bootstrapsTogether() {
		err = c.awaitJoin(ctx)
	}
	if err != nil {
		c.Shutdown()
		return nil, err
	}
	go func() {
		<-embedded.Done()
		c.Shutdown()
	}()
	return c, nil
}

func (config Config) forNode() node.Config {
	settings := map[string]string{}
	for name, value := range config.Settings {
		settings[name] = value
	}
	settings["home"], settings["addr"], settings["peer"] = config.Home, config.Addr, config.Peer
	dialer := config.Dialer
	if dialer == nil {
		dialer = func(addr string, timeout time.Duration) (net.Conn, error) {
			return net.DialTimeout("tcp", addr, timeout)
		}
	}
	return node.Config{
		Settings: settings, Log: config.Log, Listener: config.Listener, Dialer: dialer,
	}
}

// bootstrapsTogether reports whether the node may have to wait for peers that start after it.
func (config Config) bootstrapsTogether() bool {
	return tunnel.InFleet(config.Settings) ||
		strings.Contains(","+strings.ReplaceAll(config.Peer, " ", "")+",", ","+config.Addr+",")
}

// awaitJoin waits until the node is a voter. A learner that is still catching up when ctx ends has
// joined too, but only if the leader can reach it.
func (c *Cluster) awaitJoin(ctx context.Context) error {
	ticker := time.NewTicker(joinPoll)
	defer ticker.Stop()
	for joined := false; ; {
		if status, err := c.kv.Status(ctx); err == nil && status.Cluster != 0 {
			if isVoter(status) {
				return nil
			}
			joined = joined || status.Leader != 0
		}
		select {
		case <-ticker.C:
		case <-c.node.Done():
			return c.node.Err()
		case <-ctx.Done():
			if joined {
				return nil
			}
			return fmt.Errorf("drax: cannot join a cluster: %w: %s", ctx.Err(), c.Explain())
		}
	}
}

func isVoter(status *client.Status) bool {
	for _, member := range status.Members {
		if member.ID == status.Node {
			return member.Voter
		}
	}
	return false
}

// KVStore returns the store, which implements libkv's store.Store. It talks only to this node.
//
// The result shares one in-process connection with all others, so it is cheap and need not be
// closed. Its Close releases the locks and ends the watches and lease renewals that were started
// through it, and it stays usable afterwards.
func (c *Cluster) KVStore() *client.Client {
	return c.kv.Session()
}

// WaitVoters waits until the node serves as one of at least count voters, or in a fleet as a spare
// beside them. If ctx ends first, the error says what the node is waiting for.
func (c *Cluster) WaitVoters(ctx context.Context, count uint) error {
	return c.node.WaitVoters(ctx, count)
}

// Explain returns a sentence about the node's state, such as the reason why it has no leader.
func (c *Cluster) Explain() string {
	return c.node.Explain()
}

// Metrics returns the node's metrics in Prometheus' text format. Serve them with the Content-Type
// node.MetricsContentType. After the node has stopped, the error matches client.ErrClosed.
func (c *Cluster) Metrics() (string, error) {
	return c.node.Metrics()
}

// SaveSnapshot saves a backup of the cluster, for node.Restore. See node.Node.SaveSnapshot.
func (c *Cluster) SaveSnapshot(file string) (revision uint64, err error) {
	return c.node.SaveSnapshot(file)
}

// ReloadKey makes the node read its cluster secret file again.
func (c *Cluster) ReloadKey() error {
	return c.node.ReloadKey()
}

// Shutdown releases the locks that were acquired through KVStore, transfers leadership and stops
// the node, which stays a member of its cluster unless a fleet replaces it. It may be called more
// than once.
func (c *Cluster) Shutdown() {
	c.shutdown.Do(func() {
		c.kv.Close()
		c.node.Stop()
		if err := c.node.Err(); !errors.Is(err, client.ErrClosed) {
			c.errors <- err
		}
		close(c.down)
	})
}

// Hurry makes Shutdown skip the wait of a fleet's voter for its replacement, or ends that wait.
func (c *Cluster) Hurry() {
	c.node.Hurry()
}

// ShutdownCh is closed when the node has stopped, after Shutdown or after a failure.
func (c *Cluster) ShutdownCh() <-chan struct{} {
	return c.down
}

// Errors gets the reason if the node stops because of a failure, for example of its disk or its
// listener. The error is sent before ShutdownCh is closed.
func (c *Cluster) Errors() <-chan error {
	return c.errors
}

// Addr returns the address at which other nodes reach this one.
func (c *Cluster) Addr() string {
	return c.addr
}

// Home returns the data directory.
func (c *Cluster) Home() string {
	return c.home
}
