// Package libdrax adapts the C client to goroutines, which submit calls and wait on channels.
//
// Invariants
//  1. A client and its watches, locks and leases are used only under its mutex, and never block
//     there. Only a lone caller waits in C, without the mutex. So a client has at most three
//     threads in C: that caller, one that holds the mutex, and one that polls its descriptor.
//  2. Callbacks never block. They run under that mutex too, except for draxGoPage.
package libdrax

/*
#cgo pkg-config: drax
#include <drax.h>
#include <poll.h>
#include <stdlib.h>
extern bool draxGoRoute(void *, char *, char *, size_t);
*/
import "C"

import (
	"errors"
	"runtime/cgo"
	"sync"
	"time"
	"unsafe"

	"drax/bindings/go/internal/tunnel"
)

const (
	detailBytes = 512
	// As many writes as libdrax takes at once; further calls queue in Go.
	callsMax = 512
	// How long Close waits for the cluster to confirm that its locks are released.
	releaseTimeout = 2 * time.Second
)

// Conn is one user of a drax_t. It owns the watches, locks and leases that it has created.
type Conn struct {
	*client
	borrowed bool // another Conn owns the drax_t
}

// A client is one drax_t.
type client struct {
	mutex     sync.Mutex
	drax      *C.drax_t  // nil: closed
	lone      sync.Mutex // held by the caller that waits in C
	embedded  bool       // its node is in this process
	timeout   time.Duration
	slots     chan struct{}
	progress  chan struct{} // closed when calls may have ended; nil if nobody waits for that
	parts     map[part]*Conn
	pumped    chan struct{} // closed when the pump has ended
	tunnels   *tunnel.Set   // nil without a dialer
	routeHint unsafe.Pointer
	destroy   sync.Once
}

// A part is a watch, a lock or a lease. It ends when its Conn is closed, if not earlier.
type part interface {
	// dispose ends the part under the mutex. It returns a call that Close should wait for, or nil.
	dispose() *call
}

// Open creates a client. endpoints is as for drax_new, with "" for NULL. dialer may be nil.
func Open(endpoints string, timeout time.Duration, dialer tunnel.Dialer) (*Conn, error) {
	var text *C.char
	if endpoints != "" {
		text = C.CString(endpoints)
		defer C.free(unsafe.Pointer(text))
	}
	var drax *C.drax_t
	var detail [detailBytes]C.char
	code := C.drax_new(&drax, text)
	if code != 0 && C.drax_endpoints_check(text, &detail[0], detailBytes) != 0 {
		return nil, Failure(int(code), "endpoints: "+C.GoString(&detail[0]))
	}
	if code != 0 {
		return nil, failure(code)
	}
	c, err := newConn(drax, timeout, false)
	if err == nil && dialer != nil {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		c.tunnels = tunnel.NewSet(dialer, timeout, nil)
		c.routeHint = NewHandle(c.tunnels)
		C.drax_route_set(drax, (*C.drax_route_fn)(C.draxGoRoute), c.routeHint)
	}
	return c, err
}

//export draxGoRoute
func draxGoRoute(hint unsafe.Pointer, address, path *C.char, size C.size_t) C.bool {
	name, err := HandleValue(hint).(*tunnel.Set).Route(C.GoString(address), "")
	return C.bool(err == nil && CopyText(unsafe.Pointer(path), int(size), name))
}

// Adopt takes ownership of the drax_t of an embedded node, even if it fails.
func Adopt(pointer unsafe.Pointer, timeout time.Duration) (*Conn, error) {
	return newConn((*C.drax_t)(pointer), timeout, true)
}

func newConn(drax *C.drax_t, timeout time.Duration, embedded bool) (*Conn, error) {
	fd := C.drax_fd(drax)
	if fd < 0 {
		C.drax_destroy(&drax)
		return nil, failure(fd)
	}
	C.drax_timeout_set(drax, C.uint64_t(Milliseconds(timeout)))
	c := &client{
		drax:     drax,
		embedded: embedded,
		timeout:  timeout,
		slots:    make(chan struct{}, callsMax),
		parts:    map[part]*Conn{},
		pumped:   make(chan struct{}),
	}
	go c.pump(fd)
	return &Conn{client: c}, nil
}

// Borrow returns another user of the same client. It costs nothing, and need not be closed.
func (c *Conn) Borrow() *Conn {
	return &Conn{client: c.client, borrowed: true}
}

// SetDiscovery is drax_discovery_set.
func (c *Conn) SetDiscovery(enabled bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.drax != nil {
		C.drax_discovery_set(c.drax, C.bool(enabled))
	}
}

func (c *client) pump(fd C.int) {
	defer close(c.pumped)
	item := C.struct_pollfd{fd: fd, events: C.POLLIN}
	for c.process() {
		C.poll(&item, 1, -1)
	}
}

func (c *client) process() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.drax != nil {
		C.drax_process(c.drax)
	}
	c.announceProgress()
	return c.drax != nil
}

// announceProgress must be called with the mutex held.
func (c *client) announceProgress() {
	if c.progress != nil {
		close(c.progress)
		c.progress = nil
	}
}

// nextProgress must be called with the mutex held.
func (c *client) nextProgress() <-chan struct{} {
	if c.progress == nil {
		c.progress = make(chan struct{})
	}
	return c.progress
}

// lastFailure is the error that a callback was given, with libdrax's reason for it.
func (c *client) lastFailure(code C.int) error {
	var detail [detailBytes]C.char
	C.drax_error_detail(c.drax, &detail[0], detailBytes)
	return c.explain(Failure(int(code), C.GoString(&detail[0])))
}

// explain adds the dialer's errors to a failure.
func (c *client) explain(err error) error {
	var failure *Error
	if c.tunnels == nil || !errors.As(err, &failure) {
		return err
	}
	return &Error{failure.Code, c.tunnels.Explain(failure.Detail)}
}

// Close releases the locks of c, and ends its watches and the renewal of its leases. Unless c is
// borrowed, it does the same for all users of the client, and every call then fails with ErrClosed.
func (c *Conn) Close() {
	if !c.borrowed {
		c.destroy.Do(c.client.close)
		return
	}
	c.mutex.Lock()
	releases := c.disposeParts(c)
	c.mutex.Unlock()
	deadline := time.Now().Add(releaseTimeout)
	for _, release := range releases {
		release.waitUntil(deadline)
	}
}

// disposeParts ends the parts of owner, or all parts if owner is nil.
func (c *client) disposeParts(owner *Conn) (calls []*call) {
	for part, its := range c.parts {
		if owner != nil && its != owner {
			continue
		}
		if pending := part.dispose(); pending != nil {
			calls = append(calls, pending)
		}
	}
	return calls
}

func (c *client) close() {
	c.mutex.Lock()
	c.disposeParts(nil)
	drax := c.drax
	c.drax = nil
	c.mutex.Unlock()
	C.drax_interrupt(drax) // makes the descriptor readable, and ends the lone caller's wait
	<-c.pumped
	c.lone.Lock()
	defer c.lone.Unlock()
	C.drax_resume(drax)
	c.mutex.Lock()
	C.drax_destroy(&drax) // waits for the releases, as long as releaseTimeout
	c.mutex.Unlock()
	if c.tunnels != nil {
		c.tunnels.Close()
		FreeHandle(c.routeHint)
	}
}

// Milliseconds rounds up, so that a short duration does not become 0.
func Milliseconds(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	return uint64((d-1)/time.Millisecond + 1)
}

// bytesOf copies data for one call into C. Only a nil slice gives NULL.
func bytesOf(data []byte) (unsafe.Pointer, C.size_t) {
	if data == nil {
		return nil, 0
	}
	copied := append(make([]byte, 0, len(data)+1), data...) // data may lie beside Go pointers
	return unsafe.Pointer(&copied[:1][0]), C.size_t(len(data))
}

// CopyText writes text and a NUL to a C buffer of size bytes. It returns false if they do not fit.
func CopyText(buffer unsafe.Pointer, size int, text string) bool {
	if len(text) >= size {
		return false
	}
	copy(unsafe.Slice((*byte)(buffer), size), text+"\x00")
	return true
}

// NewHandle returns a handle for value that C may keep and pass to callbacks, until FreeHandle.
func NewHandle(value any) unsafe.Pointer {
	arg := C.malloc(C.sizeof_uintptr_t)
	*(*cgo.Handle)(arg) = cgo.NewHandle(value)
	return arg
}

// HandleValue returns the value that was given to NewHandle.
func HandleValue(arg unsafe.Pointer) any {
	return (*cgo.Handle)(arg).Value()
}

// FreeHandle ends a handle.
func FreeHandle(arg unsafe.Pointer) {
	(*cgo.Handle)(arg).Delete()
	C.free(arg)
}
