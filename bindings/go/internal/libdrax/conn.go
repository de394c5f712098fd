// Package libdrax adapts the C client to goroutines, which submit calls and wait on channels.
//
// Invariants
//  1. A client, its watches and its locks are used only under Conn.mutex, and never block there. So
//     a Conn has at most two threads in C: one holds the mutex, and one polls its descriptor.
//  2. Callbacks run under that mutex too, and never block.
package libdrax

/*
#cgo pkg-config: drax
#include <drax.h>
#include <poll.h>
#include <stdlib.h>
*/
import "C"

import (
	"runtime/cgo"
	"sync"
	"time"
	"unsafe"
)

const (
	detailBytes = 512
	// As many writes as libdrax takes at once; further calls queue in Go.
	callsMax = 512
)

// Conn is one drax_t.
type Conn struct {
	mutex   sync.Mutex
	drax    *C.drax_t // nil: closed
	timeout time.Duration
	slots   chan struct{}
	room    *sync.Cond // calls may have ended
	parts   map[part]struct{}
	pumped  chan struct{} // closed when the pump has ended
}

// A part is a watch or a lock. It ends when its Conn is closed, if not earlier.
type part interface{ end(error) }

func clientNew(endpoints string) (*C.drax_t, error) {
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
	return drax, failure(code)
}

// Resolve splits endpoints into a credentials file ("" if there is none) and addresses.
func Resolve(endpoints string) (credentials, addresses string, err error) {
	drax, err := clientNew(endpoints)
	if err != nil {
		return "", "", err
	}
	defer C.drax_destroy(&drax)
	return C.GoString(C.drax_credentials(drax)), C.GoString(C.drax_endpoints(drax)), nil
}

// Open creates a client. endpoints is as for drax_new, with "" for NULL.
func Open(endpoints string, timeout time.Duration) (*Conn, error) {
	drax, err := clientNew(endpoints)
	if err != nil {
		return nil, err
	}
	return Adopt(unsafe.Pointer(drax), timeout)
}

// Adopt takes ownership of a drax_t, even if it fails.
func Adopt(client unsafe.Pointer, timeout time.Duration) (*Conn, error) {
	drax := (*C.drax_t)(client)
	fd := C.drax_fd(drax)
	if fd < 0 {
		C.drax_destroy(&drax)
		return nil, failure(fd)
	}
	C.drax_timeout_set(drax, milliseconds(timeout))
	c := &Conn{
		drax:    drax,
		timeout: timeout,
		slots:   make(chan struct{}, callsMax),
		parts:   map[part]struct{}{},
		pumped:  make(chan struct{}),
	}
	c.room = sync.NewCond(&c.mutex)
	go c.pump(fd)
	return c, nil
}

func (c *Conn) pump(fd C.int) {
	defer close(c.pumped)
	item := C.struct_pollfd{fd: fd, events: C.POLLIN}
	for c.process() {
		C.poll(&item, 1, -1)
	}
}

func (c *Conn) process() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.drax != nil {
		C.drax_process(c.drax)
	}
	c.room.Broadcast()
	return c.drax != nil
}

// Close ends every wait with ErrClosed. Locks that are held expire.
func (c *Conn) Close() {
	c.mutex.Lock()
	drax := c.drax
	c.drax = nil
	for part := range c.parts {
		part.end(ErrClosed)
	}
	c.mutex.Unlock()
	if drax == nil {
		return
	}
	C.drax_interrupt(drax) // makes the descriptor readable
	<-c.pumped
	c.mutex.Lock()
	defer c.mutex.Unlock()
	C.drax_destroy(&drax)
}

// milliseconds rounds up, so that a short duration does not become 0.
func milliseconds(d time.Duration) C.uint64_t {
	if d <= 0 {
		return 0
	}
	return C.uint64_t((d-1)/time.Millisecond + 1)
}

// bytesOf copies data for one call into C. Only a nil slice gives NULL.
func bytesOf(data []byte) (unsafe.Pointer, C.size_t) {
	if data == nil {
		return nil, 0
	}
	copied := append(make([]byte, 0, len(data)+1), data...) // data may lie beside Go pointers
	return unsafe.Pointer(&copied[:1][0]), C.size_t(len(data))
}

// argNew returns a handle for value that C may keep and pass to callbacks, until argFree.
func argNew(value any) unsafe.Pointer {
	arg := C.malloc(C.sizeof_uintptr_t)
	*(*cgo.Handle)(arg) = cgo.NewHandle(value)
	return arg
}

func argValue(arg unsafe.Pointer) any {
	return (*cgo.Handle)(arg).Value()
}

func argFree(arg unsafe.Pointer) {
	(*cgo.Handle)(arg).Delete()
	C.free(arg)
}
