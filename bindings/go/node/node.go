// Package node runs a node of a Drax cluster inside a Go program, by libdrax_node.
package node

/*
#cgo pkg-config: drax_node
#include <drax_node.h>
#include <stdlib.h>
*/
import "C"

import (
	"context"
	"sync"
	"time"
	"unsafe"

	"drax/bindings/go/client"
	"drax/bindings/go/internal/libdrax"
)

// The longest wait in C, so that a cancelled context and Stop are noticed.
const lookMilliseconds = 100

// Node may be used by any number of goroutines.
type Node struct {
	mutex sync.RWMutex
	node  *C.drax_node_t // nil: stopped
}

// Start starts a node with the flags of draxd, without their dashes. "home" is required, and
// drax_node.h lists "addr", "peer", "key" and the others. Without "addr" and "peer" the node binds
// no port, and is a single-node cluster that only KVStore can reach.
func Start(settings map[string]string) (*Node, error) {
	options := C.drax_node_options_new()
	if options == nil {
		return nil, libdrax.Failure(C.DRAX_ERR_NO_MEMORY, "")
	}
	defer C.drax_node_options_destroy(&options)
	for name, value := range settings {
		if err := set(options, name, value); err != nil {
			return nil, err
		}
	}
	C.drax_node_options_unbound_set(options, settings["addr"] == "" && settings["peer"] == "")
	var node *C.drax_node_t
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	if code := C.drax_node_start(&node, options, &detail[0], C.size_t(len(detail))); code != 0 {
		return nil, libdrax.Failure(int(code), C.GoString(&detail[0]))
	}
	return &Node{node: node}, nil
}

func set(options *C.drax_node_options_t, name, value string) error {
	cName, cValue := C.CString(name), C.CString(value)
	defer C.free(unsafe.Pointer(cName))
	defer C.free(unsafe.Pointer(cValue))
	return libdrax.Failure(int(C.drax_node_options_set(options, cName, cValue)), "")
}

func (n *Node) use(function func() C.int) C.int {
	n.mutex.RLock()
	defer n.mutex.RUnlock()
	if n.node == nil {
		return C.DRAX_ERR_CLOSED
	}
	return function()
}

// WaitVoters waits until the node serves as one of at least count voters.
func (n *Node) WaitVoters(ctx context.Context, count uint) error {
	look := func() C.int { return C.drax_node_voters_wait(n.node, C.size_t(count), lookMilliseconds) }
	for ctx.Err() == nil {
		if code := n.use(look); code != C.DRAX_ERR_TIMEOUT {
			return libdrax.Failure(int(code), "")
		}
	}
	return ctx.Err()
}

// Err returns nil while the node runs, and then the reason why it ended, such as a failed disk.
func (n *Node) Err() error {
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := n.use(func() C.int {
		return C.drax_node_end_wait(n.node, 0, &detail[0], C.size_t(len(detail)))
	})
	if code == C.DRAX_ERR_TIMEOUT {
		return nil
	}
	return libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// KVStore returns a new in-process client of this node, which the caller must close. retryTimeout
// is as for client.New.
func (n *Node) KVStore(retryTimeout time.Duration) *client.Client {
	var drax *C.drax_t
	if code := n.use(func() C.int { return C.drax_node_store(n.node, &drax) }); code != 0 {
		return client.Of(nil, libdrax.Failure(int(code), ""))
	}
	if retryTimeout <= 0 {
		retryTimeout = client.DefaultTimeout
	}
	return client.Of(libdrax.Adopt(unsafe.Pointer(drax), retryTimeout))
}

// Stop transfers leadership, flushes the state, and closes the data directory.
func (n *Node) Stop() {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	node := n.node
	n.node = nil
	C.drax_node_stop(&node)
}
