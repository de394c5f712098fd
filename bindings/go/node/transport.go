// Carries a node's connections through the program's listener and dialer.
//
// A node has two ports, and the program gives it one listener. So a connection to the peer port
// begins with the extra byte peerPreface. A connection to the client port is plain ZeroMQ, which
// begins with 0xff, so that any client can use a listener that is plain TCP.

package node

// #include <drax_node.h>
import "C"

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"drax/bindings/go/internal/libdrax"
	"drax/bindings/go/internal/tunnel"
)

const (
	peerPreface  = "R"
	zeromqSignal = "\xff"
	// After this time the node gives up a connection whose handshake is not complete.
	dialTimeout = 2 * time.Second
	// How long an incoming connection may take for its first byte, including a TLS handshake.
	firstByteTimeout = 10 * time.Second
	// The shortest interval between two warnings about refused connections.
	warningInterval = 10 * time.Second
)

// prepareTransport returns the settings for libdrax_node.
func (n *Node) prepareTransport(config Config) (map[string]string, error) {
	if config.Listener != nil {
		n.server = &server{node: n, listener: config.Listener}
	}
	if (config.Listener == nil) != (config.Dialer == nil) {
		return nil, libdrax.Usage("give both a listener and a dialer, or neither")
	}
	if config.Listener == nil {
		return config.Settings, nil
	}
	n.server.quiet = strings.EqualFold(config.Settings["log-level"], "error")
	n.tunnels = tunnel.NewSet(config.Dialer, dialTimeout, n.server.dialFailed)
	return transportSettings(config.Settings, config.Listener)
}

func transportSettings(given map[string]string, listener net.Listener) (map[string]string, error) {
	settings := map[string]string{}
	addr := given["addr"]
	for name, value := range given {
		switch name {
		case "raft-addr", "advertise", "raft-advertise":
			return nil, libdrax.Usage(name + " does not apply to a node with a listener: set addr")
		case "addr":
		case "peer":
			if value != "" {
				settings[name] = tunnel.Encode(value)
			}
		default:
			settings[name] = value
		}
	}
	if addr == "" {
		addr = listener.Addr().String()
	}
	if host, _, err := net.SplitHostPort(addr); err == nil &&
		(host == "" || net.ParseIP(host).IsUnspecified()) {
		return nil, libdrax.Usage("other nodes cannot dial " + addr + ": give a specific addr")
	}
	settings["advertise"] = tunnel.Encode(addr)
	settings["raft-advertise"] = settings["advertise"]
	return settings, nil
}

//export draxGoNodeRoute
func draxGoNodeRoute(
	handle unsafe.Pointer, port C.drax_node_port_t, address, path *C.char, size C.size_t,
) C.bool {
	preface := ""
	if port == C.DRAX_PORT_PEERS {
		preface = peerPreface
	}
	name, err := libdrax.HandleValue(handle).(*Node).tunnels.Route(C.GoString(address), preface)
	return C.bool(err == nil && libdrax.CopyText(unsafe.Pointer(path), int(size), name))
}

// A server passes the connections of a listener to the node.
type server struct {
	node     *Node
	listener net.Listener
	quiet    bool // warnings are not logged
	closed   atomic.Bool
	warned   atomic.Int64 // the time of the last warning, in Unix nanoseconds
}

func (s *server) serve() {
	for {
		conn, err := s.listener.Accept()
		var temporary interface{ Temporary() bool }
		switch {
		case err == nil:
			go s.node.tunnels.Use(conn, func() { s.handle(conn) })
		case s.closed.Load():
			return
		case errors.As(err, &temporary) && temporary.Temporary(): // such as too many open files
			s.refused(err)
			time.Sleep(tunnel.RetryPause)
		default: // a node that cannot be reached must not look healthy
			s.node.log.write(LevelError, "transport", "stopping: the listener failed: "+err.Error())
			s.node.end(fmt.Errorf("drax: the listener failed: %w", err))
			s.node.Stop()
			return
		}
	}
}

func (s *server) handle(far net.Conn) {
	near, err := s.connect(far)
	if err == nil {
		tunnel.Forward(near, far, func(error) {})
	} else if !errors.Is(err, io.EOF) && !s.closed.Load() { // EOF: probably a health check
		s.refused(fmt.Errorf("%v: %w", far.RemoteAddr(), err))
	}
}

// connect reads the first byte of a connection, and connects to the port that it selects.
func (s *server) connect(far net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	_ = far.SetDeadline(time.Now().Add(firstByteTimeout)) // not every net.Conn has deadlines
	if _, err := io.ReadFull(far, first); err != nil {
		return nil, err
	}
	_ = far.SetDeadline(time.Time{})
	switch string(first) {
	case peerPreface:
		return s.node.connect(C.DRAX_PORT_PEERS)
	case zeromqSignal:
		near, err := s.node.connect(C.DRAX_PORT_CLIENTS)
		if err == nil {
			_, _ = near.Write(first) // if this fails, so does forwarding
		}
		return near, err
	default:
		return nil, fmt.Errorf("not the Drax protocol: the first byte is %#x", first)
	}
}

func (n *Node) connect(port C.drax_node_port_t) (net.Conn, error) {
	fd := n.use(func() C.int { return C.drax_node_connect(n.node, port) })
	if fd < 0 {
		return nil, libdrax.Failure(int(fd), "")
	}
	file := os.NewFile(uintptr(fd), "drax")
	defer file.Close()
	return net.FileConn(file)
}

func (s *server) refused(err error) {
	last, now := s.warned.Load(), time.Now().UnixNano()
	if !s.quiet && now-last >= int64(warningInterval) && s.warned.CompareAndSwap(last, now) {
		s.node.log.write(LevelWarning, "transport", "refused a connection: "+err.Error())
	}
}

func (s *server) dialFailed(addr string, err error) {
	if !s.quiet && !s.closed.Load() {
		s.node.log.write(LevelWarning, "transport", "cannot connect to "+addr+": "+err.Error())
	}
}

// close stops accepting. s may be nil.
func (s *server) close() {
	if s != nil {
		s.closed.Store(true)
		s.listener.Close()
	}
}
