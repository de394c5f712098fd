// Keeps the incoming connections of all nodes in this process from using up its file descriptors.
//
// A listener cannot tell a peer from a client before it has accepted the connection. So it keeps
// accepting when descriptors run short, and makes room by closing idle connections. Only if none is
// idle does it refuse clients.

package node

import (
	"math"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// A role is what the first byte of a connection has shown it to be.
type role int

const (
	undecided role = iota
	asClient
	asPeer
	roles
)

const (
	// Clients leave a quarter of the limit free, within these bounds, and peers half as much. That
	// is for the nodes' files and outgoing connections, and for the program.
	leastReserve, mostReserve = 64, 2048
	// A forwarded connection has its own descriptor, and both ends of a Unix socket.
	forwardedDescriptors = 3
	// This many connections may wait for their first byte even if there is no room.
	spareUndecided = 16
	// The longest wait for a closed connection to release its descriptors.
	releaseTimeout = 100 * time.Millisecond
)

// How long a connection must have been idle before it is closed to make room. The clients of
// libdrax send a heartbeat twice a second, so they are never idle.
var idleTime = [roles]time.Duration{250 * time.Millisecond, time.Second, time.Second}

var (
	incoming = connectionTable{conns: map[*trackedConn]role{}}
	began    = time.Now()
)

// A trackedConn remembers when it last carried a byte.
type trackedConn struct {
	net.Conn
	active   atomic.Int64 // the time since began
	released chan struct{}
}

func (c *trackedConn) touch() {
	c.active.Store(int64(time.Since(began)))
}

func (c *trackedConn) Read(data []byte) (int, error) {
	defer c.touch()
	return c.Conn.Read(data)
}

func (c *trackedConn) Write(data []byte) (int, error) {
	defer c.touch()
	return c.Conn.Write(data)
}

type connectionTable struct {
	mutex  sync.Mutex
	conns  map[*trackedConn]role
	counts [roles]int
}

// add tracks a new connection until release is called for it.
func (t *connectionTable) add(conn net.Conn) *trackedConn {
	tracked := &trackedConn{Conn: conn, released: make(chan struct{})}
	tracked.touch()
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.conns[tracked] = undecided
	t.counts[undecided]++
	return tracked
}

// release is called after the connection has been closed.
func (t *connectionTable) release(conn *trackedConn) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.remove(conn)
	close(conn.released)
}

// remove needs the mutex, and reports whether the connection was still in the table.
func (t *connectionTable) remove(conn *trackedConn) bool {
	was, found := t.conns[conn]
	if found {
		delete(t.conns, conn)
		t.counts[was]--
	}
	return found
}

// mayAccept reports whether a listener may accept one more connection now.
func (t *connectionTable) mayAccept() bool {
	return t.makeRoom() || t.count(undecided) < spareUndecided
}

// admit reports whether the connection may be forwarded, and if so gives it its role.
func (t *connectionTable) admit(conn *trackedConn, as role) bool {
	conn.touch()
	if !t.makeRoom() && (as != asPeer || !hasFree(reserve()/2)) {
		return false
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if !t.remove(conn) {
		return false
	}
	t.conns[conn] = as
	t.counts[as]++
	return true
}

func (t *connectionTable) count(of role) int {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.counts[of]
}

// makeRoom closes idle connections until there is room for a client, and reports whether there is.
// Connections may always have 1/16 of the descriptors, however many the program itself uses.
func (t *connectionTable) makeRoom() bool {
	for {
		used := t.count(undecided) + forwardedDescriptors*(t.count(asClient)+t.count(asPeer))
		if used < descriptorLimit()/16 || hasFree(reserve()) {
			return true
		}
		if !t.closeIdlest() {
			return false
		}
	}
}

// closeIdlest reports whether it found an idle connection to close.
func (t *connectionTable) closeIdlest() bool {
	conn, was := t.takeIdlest()
	if conn == nil {
		return false
	}
	freed := make(chan struct{})
	go func() { // closing a TLS connection can block for seconds
		conn.Close()
		if was != undecided { // otherwise it has no other descriptor, and may be waiting for us
			<-conn.released
		}
		close(freed)
	}()
	timeout := time.NewTimer(releaseTimeout)
	defer timeout.Stop()
	select {
	case <-freed:
	case <-timeout.C:
	}
	return true
}

// takeIdlest spares the connections of peers, unless they have over 1/8 of the descriptors.
func (t *connectionTable) takeIdlest() (idlest *trackedConn, was role) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	fewPeers := forwardedDescriptors*t.counts[asPeer] <= descriptorLimit()/8
	earliest := time.Since(began)
	for conn, is := range t.conns {
		due := time.Duration(conn.active.Load()) + idleTime[is]
		if due < earliest && (is != asPeer || !fewPeers) {
			idlest, was, earliest = conn, is, due
		}
	}
	t.remove(idlest)
	return idlest, was
}

func descriptorLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil || limit.Cur > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(limit.Cur)
}

func reserve() int {
	switch quarter := descriptorLimit() / 4; {
	case quarter < leastReserve:
		return leastReserve
	case quarter > mostReserve:
		return mostReserve
	default:
		return quarter
	}
}

// hasFree reports whether the process can open count more descriptors. It looks from the limit
// downwards, because the kernel assigns the lowest free number.
func hasFree(count int) bool {
	const notOpen = 0x20 // POLLNVAL
	var items [256]struct {
		fd              int32
		events, revents int16
	}
	for end := descriptorLimit(); end > 0 && count > 0; {
		size := 0
		for ; size < len(items) && end > 0; size++ {
			end--
			items[size].fd, items[size].revents = int32(end), 0
		}
		var noWait syscall.Timespec
		_, _, _ = syscall.Syscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&items)),
			uintptr(size), uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
		for _, item := range items[:size] {
			if item.revents&notOpen != 0 {
				count--
			}
		}
	}
	return count <= 0
}
