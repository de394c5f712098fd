// Package node runs a node of a Drax cluster inside a Go program, by libdrax_node.
//
// Package drax builds the API of the original Drax on this package.
package node

/*
#cgo pkg-config: drax_node
#include <drax_node.h>
#include <stdlib.h>
extern void draxGoEnded(void *, int, char *);
extern void draxGoLog(void *, drax_log_level_t, char *, char *);
extern bool draxGoNodeRoute(void *, drax_node_port_t, char *, char *, size_t);
*/
import "C"

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"drax/bindings/go/client"
	"drax/bindings/go/internal/libdrax"
	"drax/bindings/go/internal/tunnel"
)

// The longest wait in C, so that a cancelled context and Stop are noticed.
const lookMilliseconds = 100

const dataPoll = 50 * time.Millisecond

// Config describes a node.
type Config struct {
	// Settings are the flags of draxd, without their dashes. "home" is required, and drax_node.h
	// lists "addr", "peer", "key" and the others. Without "addr", "peer" and a Listener, the node
	// binds no port, and is a single-node cluster that other machines cannot reach. In a larger
	// cluster, give every node all addresses in "peer", so that it rejoins after losing its disk.
	// With "voters", the cluster is a fleet, and "peer" may be one name for all (docs/FLEETS.md).
	// "key" always secures the node. Without it, the node binds only loopback, unless "open" is on.
	Settings map[string]string

	// Log gets the node's log, if it is not nil. See LogFunc.
	Log LogFunc

	// If Listener is not nil, the node binds no port. All its connections come from Listener or
	// are opened by Dialer, which must then be set too. "addr" is the address that other nodes
	// pass to their dialers, and defaults to that of Listener. In a fleet, a wildcard means the
	// address on the route to "peer". All members of the cluster must be configured in this way.
	// The node closes Listener when it stops or fails to start.
	Listener net.Listener
	Dialer   client.DialerFn
}

// Node may be used by any number of goroutines.
type Node struct {
	mutex   sync.RWMutex
	node    *C.drax_node_t // nil: stopped
	handle  unsafe.Pointer // of this Node, for the callbacks
	log     *logger
	tunnels *tunnel.Set // nil without a listener
	server  *server     // likewise
	inFleet bool
	done    chan struct{}
	ending  sync.Once
	err     error // why done was closed
	stop    sync.Once
}

// Start is Open with only settings.
func Start(settings map[string]string) (*Node, error) {
	return Open(Config{Settings: settings})
}

// Open starts a node. It does not wait until the node has joined its cluster; WaitVoters does.
//
// Only a fleet's node that has never had the data waits until it is ready. Open then fails after
// "start-wait", or when SIGINT or SIGTERM arrives. Afterwards the program must call Stop on
// SIGTERM, because Go does not tell a library whether the program handles that signal.
func Open(config Config) (*Node, error) {
	return OpenContext(context.Background(), config)
}

// OpenContext is like Open, but its wait also ends with ctx. Afterwards ctx has no effect.
func OpenContext(ctx context.Context, config Config) (*Node, error) {
	n := &Node{log: newLogger(config.Log), done: make(chan struct{})}
	n.inFleet = tunnel.InFleet(config.Settings)
	n.handle = libdrax.NewHandle(n)
	settings, err := n.prepareTransport(config)
	if err == nil {
		err = n.start(settings)
	}
	if err == nil && n.server != nil {
		go n.server.serve()
	}
	if err == nil && n.inFleet {
		err = n.awaitData(ctx)
	}
	if err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

// awaitData is the wait of a fleet's first start. The program's own channels get the signals too.
func (n *Node) awaitData(ctx context.Context) error {
	stops := make(chan os.Signal, 1)
	defer signal.Stop(stops)
	for {
		var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
		code := n.use(func() C.int {
			return C.drax_node_start_poll(n.node, &detail[0], C.size_t(len(detail)))
		})
		if code != C.DRAX_WOULD_WAIT {
			signal.Stop(stops)
			if len(stops) == 0 {
				return libdrax.Failure(int(code), n.tunnels.Explain(C.GoString(&detail[0])))
			}
		} else {
			notifyUnlessIgnored(stops, os.Interrupt, syscall.SIGTERM)
		}
		select {
		case <-time.After(dataPoll):
		case <-n.done:
			return n.err
		case <-ctx.Done():
			n.Hurry()
			return fmt.Errorf("drax: the node is not ready: %w: %s", ctx.Err(), n.Explain())
		case arrived := <-stops:
			if arrived == os.Interrupt {
				n.Hurry()
			}
			return libdrax.Failure(C.DRAX_ERR_INTERRUPTED, "the start got a signal: "+arrived.String())
		}
	}
}

func notifyUnlessIgnored(channel chan<- os.Signal, signals ...os.Signal) {
	for _, each := range signals {
		if !signal.Ignored(each) {
			signal.Notify(channel, each)
		}
	}
}

func (n *Node) start(settings map[string]string) error {
	options := C.drax_node_options_new()
	if options == nil {
		return libdrax.Failure(C.DRAX_ERR_NO_MEMORY, "")
	}
	defer C.drax_node_options_destroy(&options)
	for name, value := range settings {
		if err := set(options, name, value); err != nil {
			return err
		}
	}
	C.drax_node_options_unbound_set(options, settings["addr"] == "" && settings["peer"] == "")
	C.drax_node_options_start_wait_set(options, C.bool(!n.inFleet)) // see awaitData
	C.drax_node_options_ended_set(options, (*C.drax_node_ended_fn)(C.draxGoEnded), n.handle)
	if n.log != nil {
		C.drax_node_options_log_set(options, (*C.drax_node_log_fn)(C.draxGoLog), n.handle)
	}
	if n.tunnels != nil {
		route := (*C.drax_node_route_fn)(C.draxGoNodeRoute)
		C.drax_node_options_transport_set(options, route, n.handle)
	}
	var node *C.drax_node_t
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := C.drax_node_start(&node, options, &detail[0], C.size_t(len(detail)))
	n.node = node
	return libdrax.Failure(int(code), n.tunnels.Explain(C.GoString(&detail[0])))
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

// WaitVoters waits until the node serves as one of at least count voters, or in a fleet as a spare
// beside them. If ctx ends first, the error wraps that of ctx, and says what the node is waiting
// for.
func (n *Node) WaitVoters(ctx context.Context, count uint) error {
	look := func() C.int {
		return C.drax_node_voters_wait(n.node, C.size_t(count), lookMilliseconds)
	}
	for ctx.Err() == nil {
		switch code := n.use(look); code {
		case 0:
			return nil
		case C.DRAX_ERR_TIMEOUT:
		default:
			return libdrax.Failure(int(code), n.Explain())
		}
	}
	return fmt.Errorf("%w: %s", ctx.Err(), n.Explain())
}

// Explain returns a sentence about the node's state, such as the reason why it cannot join its
// cluster or elect a leader. The text is for people, and may change between releases.
func (n *Node) Explain() string {
	var text [C.DRAX_NODE_DETAIL_BYTES]C.char
	if n.use(func() C.int {
		C.drax_node_explain(n.node, &text[0], C.size_t(len(text)))
		return 0
	}) != 0 {
		return stopped
	}
	return n.tunnels.Explain(C.GoString(&text[0]))
}

// MetricsContentType is the HTTP Content-Type of the text that Metrics returns.
const MetricsContentType = C.DRAX_NODE_METRICS_CONTENT_TYPE

// Metrics returns the node's metrics in Prometheus' text format. It does not wait for the node, so
// it also works while the node hangs. After Stop, its error matches client.ErrClosed.
func (n *Node) Metrics() (string, error) {
	var text *C.char
	code := n.use(func() C.int { return C.drax_node_metrics(n.node, &text) })
	defer C.free(unsafe.Pointer(text))
	return C.GoString(text), libdrax.Failure(int(code), "")
}

const stopped = "the node has been stopped"

//export draxGoEnded
func draxGoEnded(handle unsafe.Pointer, code C.int, detail *C.char) {
	libdrax.HandleValue(handle).(*Node).end(libdrax.Failure(int(code), C.GoString(detail)))
}

// end records the first reason.
func (n *Node) end(reason error) {
	n.ending.Do(func() {
		n.err = reason
		close(n.done)
	})
}

// Done is closed when the node has failed or has been stopped. A failed node must still be stopped.
func (n *Node) Done() <-chan struct{} {
	return n.done
}

// Err returns nil while the node runs, and then the reason why it ended, such as a failed disk or
// listener. After Stop, a node that had not failed returns an error that matches client.ErrClosed.
func (n *Node) Err() error {
	select {
	case <-n.done:
		return n.err
	default:
		return nil
	}
}

// KVStore returns a new in-process client of this node, which the caller must close. It talks to no
// other node. retryTimeout is as for client.New.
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

// SaveSnapshot saves a backup of the running cluster. It replaces file only when the snapshot is
// complete and verified. Stop makes it fail.
func (n *Node) SaveSnapshot(file string) (revision uint64, err error) {
	var store *C.drax_t
	if code := n.use(func() C.int { return C.drax_node_store(n.node, &store) }); code != 0 {
		return 0, libdrax.Failure(int(code), "")
	}
	defer C.drax_destroy(&store)
	path := C.CString(file)
	defer C.free(unsafe.Pointer(path))
	var saved C.uint64_t
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := C.drax_node_snapshot_save(store, path, &saved, &detail[0], C.size_t(len(detail)))
	return uint64(saved), libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// Restore creates the data directory home from a backup. Restore only one node, and let the others
// join it with empty directories, because each restored directory is a cluster of its own.
func Restore(file, home string) error {
	options := C.drax_node_options_new()
	if options == nil {
		return libdrax.Failure(C.DRAX_ERR_NO_MEMORY, "")
	}
	defer C.drax_node_options_destroy(&options)
	if err := set(options, "home", home); err != nil {
		return err
	}
	path := C.CString(file)
	defer C.free(unsafe.Pointer(path))
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := C.drax_node_restore_by_clock(options, path, nil, &detail[0], C.size_t(len(detail)))
	return libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// Saved describes the snapshot of a saved node. Of several, the one with the highest Term, and
// then the highest Index, has the newest data.
type Saved struct {
	Revision, Term, Index uint64
}

// SaveStopped saves the data of the node in home to file, for Restore. It needs no quorum,
// and does not change home. Damaged data is left out, with a warning to log, which may be nil. The
// call then writes file, unless that is a snapshot already, and returns an error. The node may
// also run, if it writes nothing during the save.
func SaveStopped(file, home string, log LogFunc) (Saved, error) {
	options := C.drax_node_options_new()
	if options == nil {
		return Saved{}, libdrax.Failure(C.DRAX_ERR_NO_MEMORY, "")
	}
	defer C.drax_node_options_destroy(&options)
	if err := set(options, "home", home); err != nil {
		return Saved{}, err
	}
	receiver := &Node{log: newLogger(log)} // only for draxGoLog
	defer receiver.log.close()
	handle := libdrax.NewHandle(receiver)
	defer libdrax.FreeHandle(handle)
	C.drax_node_options_log_set(options, (*C.drax_node_log_fn)(C.draxGoLog), handle)
	path := C.CString(file)
	defer C.free(unsafe.Pointer(path))
	var saved C.drax_node_saved_t
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := C.drax_node_save(options, path, &saved, &detail[0], C.size_t(len(detail)))
	return Saved{uint64(saved.revision), uint64(saved.term), uint64(saved.index)},
		libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// NewKey creates a cluster secret file, for the setting "key". It fails if the file exists.
func NewKey(file string) error {
	path := C.CString(file)
	defer C.free(unsafe.Pointer(path))
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := C.drax_key_new(path, &detail[0], C.size_t(len(detail)))
	return libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// ReloadKey makes the node read its cluster secret file again, as SIGHUP does for draxd.
func (n *Node) ReloadKey() error {
	var detail [C.DRAX_NODE_DETAIL_BYTES]C.char
	code := n.use(func() C.int {
		return C.drax_node_key_reload(n.node, &detail[0], C.size_t(len(detail)))
	})
	return libdrax.Failure(int(code), C.GoString(&detail[0]))
}

// Hurry makes Stop skip "stop-wait", or ends that wait. Call it on Ctrl-C, for example.
func (n *Node) Hurry() {
	n.use(func() C.int {
		C.drax_node_hurry(n.node)
		return 0
	})
}

// Stop transfers leadership, flushes the state, and closes the data directory. It may be called
// more than once. A fleet's voter that the quorum needs first waits to be replaced, for up to
// "stop-wait".
func (n *Node) Stop() {
	n.stop.Do(func() {
		if n.inFleet { // the replacement joins through the listener
			n.use(func() C.int {
				C.drax_node_leave(n.node, C.DRAX_FOREVER)
				return 0
			})
		}
		n.server.close()
		n.mutex.Lock()
		node := n.node
		n.node = nil
		n.mutex.Unlock()
		C.drax_node_stop(&node)
		n.tunnels.Close()
		libdrax.FreeHandle(n.handle)
		n.log.close()
		n.end(libdrax.Failure(C.DRAX_ERR_CLOSED, stopped))
	})
}
