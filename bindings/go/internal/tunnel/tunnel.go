// Package tunnel carries the connections of the C libraries over the program's own net.Conn.
//
// ZeroMQ cannot use a net.Conn. So it connects to one Unix socket per destination, and this package
// dials the destination for each such connection and copies the bytes. The sockets are abstract, so
// they leave no files behind, and they accept only connections from this process.
package tunnel

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// RetryPause is the delay after a failure to accept or to dial.
	RetryPause = 100 * time.Millisecond
	// How long Close lets connections deliver the bytes that are already under way.
	drainTimeout = 500 * time.Millisecond
	// A node of a large fleet asks ever new addresses. So beyond this many tunnels, those that
	// nobody has used for idleTime are closed. ZeroMQ reconnects much sooner than that.
	tunnelsKept = 64
	idleTime    = 30 * time.Second
)

// Dialer opens a connection to the node at addr.
type Dialer = func(addr string, timeout time.Duration) (net.Conn, error)

// Set owns the tunnels of one client or node, and all their connections.
type Set struct {
	dialer  Dialer
	timeout time.Duration
	failed  func(addr string, err error)

	mutex     sync.Mutex
	listeners map[destination]*entrance // nil: closed
	failures  map[string]failure        // by address, until a connection to it works
	conns     map[net.Conn]struct{}
	active    sync.WaitGroup // counts conns
}

type destination struct {
	addr    string
	preface string // sent first on each connection
}

// An entrance is the Unix socket of one tunnel. The set's mutex guards its fields.
type entrance struct {
	net.Listener
	open int       // connections
	used time.Time // when it was last asked for, or a connection began or ended
}

type failure struct {
	err error
	at  time.Time
}

// NewSet returns a set that passes timeout to the dialer. It calls failed, which may be nil, when
// connections to an address begin to fail.
func NewSet(dialer Dialer, timeout time.Duration, failed func(addr string, err error)) *Set {
	return &Set{
		dialer:    dialer,
		timeout:   timeout,
		failed:    failed,
		listeners: map[destination]*entrance{},
		failures:  map[string]failure{},
		conns:     map[net.Conn]struct{}{},
	}
}

// Route returns the name of the Unix socket that leads to hostPort (see Encode). It does not wait.
func (s *Set) Route(hostPort, preface string) (string, error) {
	to := destination{Decode(hostPort), preface}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.listeners == nil {
		return "", net.ErrClosed
	}
	if s.listeners[to] == nil {
		s.closeIdle()
		listener, err := listen()
		if err != nil {
			s.failures[to.addr] = failure{err, time.Now()}
			return "", err
		}
		s.listeners[to] = &entrance{Listener: listener}
		go s.serve(s.listeners[to], to)
	}
	s.listeners[to].used = time.Now()
	return s.listeners[to].Addr().String(), nil
}

// The caller holds the mutex.
func (s *Set) closeIdle() {
	for to, each := range s.listeners {
		if len(s.listeners) >= tunnelsKept && each.open == 0 && time.Since(each.used) > idleTime {
			each.Close()
			delete(s.listeners, to)
			delete(s.failures, to.addr)
		}
	}
}

func (s *Set) count(at *entrance, opened int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	at.open += opened
	at.used = time.Now()
}

func listen() (net.Listener, error) {
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	return net.Listen("unix", fmt.Sprintf("@drax-%x", random))
}

func (s *Set) serve(listener *entrance, to destination) {
	for {
		near, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of file descriptors
			time.Sleep(RetryPause)
		case !fromThisProcess(near.(*net.UnixConn)) || s.failedJustNow(to.addr):
			near.Close()
		default:
			s.count(listener, 1)
			go func() {
				defer s.count(listener, -1)
				s.carry(near, to)
			}()
		}
	}
}

func fromThisProcess(conn *net.UnixConn) (own bool) {
	raw, err := conn.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) {
		peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
		own = err == nil && int(peer.Pid) == os.Getpid()
	}) == nil && own
}

// carry only records a failure, because the C library connects again when near is closed.
func (s *Set) carry(near net.Conn, to destination) {
	defer near.Close()
	far, err := s.dialer(to.addr, s.timeout)
	if err != nil {
		s.record(to.addr, err)
		return
	}
	s.Use(far, func() {
		if to.preface != "" {
			if _, err := (boundedWriter{far}).Write([]byte(to.preface)); err != nil {
				s.record(to.addr, err)
				return
			}
		}
		Forward(near, far, func(err error) { s.record(to.addr, err) })
	})
}

// Use calls use unless the set is closed, and then closes conn. Close closes it earlier.
func (s *Set) Use(conn net.Conn, use func()) {
	held := &struct{ net.Conn }{conn} // conn itself may not be comparable
	defer conn.Close()
	s.mutex.Lock()
	if s.listeners == nil {
		s.mutex.Unlock()
		return
	}
	s.conns[held] = struct{}{}
	s.active.Add(1)
	s.mutex.Unlock()
	defer s.active.Done()
	use()
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.conns, held)
}

func (s *Set) record(addr string, err error) {
	s.mutex.Lock()
	_, known := s.failures[addr]
	delete(s.failures, addr)
	if err != nil {
		s.failures[addr] = failure{err, time.Now()}
	}
	s.mutex.Unlock()
	if err != nil && !known && s.failed != nil {
		s.failed(addr, err)
	}
}

func (s *Set) failedJustNow(addr string) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return time.Since(s.failures[addr].at) < RetryPause
}

// Explain completes a message of the C library with the reasons why the addresses in it cannot be
// reached, which only the dialer knows. s may be nil.
func (s *Set) Explain(text string) string {
	if s == nil {
		return text
	}
	text = Decode(text)
	var reasons []string
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for addr, failure := range s.failures {
		if strings.Contains(text, addr) {
			reasons = append(reasons, fmt.Sprintf("; cannot connect to %s: %v", addr, failure.err))
		}
	}
	sort.Strings(reasons)
	return text + strings.Join(reasons, "")
}

// Close ends all tunnels. Call it when the C library has closed its connections. A call of the
// dialer may still be running afterwards, and its connection is then closed at once. s may be nil.
func (s *Set) Close() {
	if s == nil {
		return
	}
	s.mutex.Lock()
	for _, listener := range s.listeners {
		listener.Close()
	}
	s.listeners = nil
	s.mutex.Unlock()
	drained := make(chan struct{})
	go func() {
		s.active.Wait()
		close(drained)
	}()
	select {
	case <-drained:
	case <-time.After(drainTimeout):
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for conn := range s.conns {
		go conn.Close() // closing a TLS connection can block for seconds
	}
}
