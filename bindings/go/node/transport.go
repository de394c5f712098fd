// Carries a node's connections through the program's listener and dialer.
//
// A node has two ports, and the program gives it one listener. So a connection to the peer port
// begins with the extra byte peerPreface. A connection to the client port is plain ZeroMQ, which
// begins with 0xff, so that any client can use a listener that is plain TCP.

package node

// #include <drax_node.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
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
	// The interval at which a listener that has no room looks again.
	roomPoll = 10 * time.Millisecond
)

var (
	errNoRoom = errors.New("few file descriptors are left")
	errIdle   = errors.New("few file descriptors are left, and it had sent nothing")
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
	addr, err := tunnel.OwnAddress(context.Background(), given, listener)
	if err != nil {
		return nil, err
	}
	if tunnel.Wildcard(addr) {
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
	// Connections of one role reach the node one at a time, so each sees what the last has left.
	admitting [roles]sync.Mutex
}

func (s *server) serve() {
	for {
		for !incoming.mayAccept() && !s.closed.Load() {
			time.Sleep(roomPoll)
		}
		conn, err := s.listener.Accept()
		switch {
		case err == nil:
			go s.handle(incoming.add(conn))
		case s.closed.Load():
			return
		case isTemporary(err):
			s.refused(err)
			time.Sleep(tunnel.RetryPause)
		default: // a node that cannot be reached must not look healthy
			s.node.log.write(LevelError, "transport", "stopping: the listener failed: "+err.Error())
			s.node.end(fmt.Errorf("drax: the listener failed: %w", err))
			s.node.Hurry()
			s.node.Stop()
			return
		}
	}
}

func isTemporary(err error) bool {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		switch errno {
		case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM:
			return true
		}
	}
	var temporary interface{ Temporary() bool }
	return errors.As(err, &temporary) && temporary.Temporary()
}

func (s *server) handle(far *trackedConn) {
	defer incoming.release(far)
	s.node.tunnels.Use(far, func() {
		near, err := s.connect(far)
		if errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
			err = errIdle
		}
		if err == nil {
			tunnel.Forward(near, far, func(error) {})
		} else if !errors.Is(err, io.EOF) && !s.closed.Load() { // EOF: probably a health check
			s.refused(fmt.Errorf("%v: %w", far.RemoteAddr(), err))
		}
	})
}

// connect reads the first byte of a connection, and connects to the port that it selects.
func (s *server) connect(far *trackedConn) (net.Conn, error) {
	first := make([]byte, 1)
	_ = far.SetDeadline(time.Now().Add(firstByteTimeout)) // not every net.Conn has deadlines
	if _, err := io.ReadFull(far, first); err != nil {
		return nil, err
	}
	_ = far.SetDeadline(time.Time{})
	switch string(first) {
	case peerPreface:
		return s.admit(far, asPeer, C.DRAX_PORT_PEERS)
	case zeromqSignal:
		near, err := s.admit(far, asClient, C.DRAX_PORT_CLIENTS)
		if err == nil {
			_, _ = near.Write(first) // if this fails, so does forwarding
		}
		return near, err
	default:
		return nil, fmt.Errorf("not the Drax protocol: the first byte is %#x", first)
	}
}

func (s *server) admit(far *trackedConn, as role, port C.drax_node_port_t) (net.Conn, error) {
	s.admitting[as].Lock()
	defer s.admitting[as].Unlock()
	if !incoming.admit(far, as) {
		return nil, errNoRoom
	}
	near, err := s.node.connect(port)
	if err == nil {
		awaitGreeting(near.(*net.UnixConn))
	}
	return near, err
}

// awaitGreeting waits until ZeroMQ has accepted the connection, and so has taken a descriptor for
// it. Otherwise many connections could be waiting for one, and ZeroMQ aborts if it gets none.
func awaitGreeting(near *net.UnixConn) {
	raw, err := near.SyscallConn()
	if err != nil {
		return
	}
	_ = near.SetReadDeadline(time.Now().Add(dialTimeout))
	_ = raw.Read(func(fd uintptr) bool {
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		return err != syscall.EAGAIN
	})
	_ = near.SetReadDeadline(time.Time{})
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
