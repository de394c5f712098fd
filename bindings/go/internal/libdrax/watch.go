// Watches. Unread events wait in the cluster, not in this process.

package libdrax

/*
#include <drax.h>
extern void draxGoEvent(void *, drax_watch_t *, int, drax_event_t *);
*/
import "C"

import (
	"context"
	"time"
	"unsafe"

	"github.com/docker/libkv/store"
)

const unreadMax = 256

// EventType is drax_event_type_t.
type EventType int

// See drax.h.
const (
	Current EventType = C.DRAX_EVENT_CURRENT
	Synced  EventType = C.DRAX_EVENT_SYNCED
	Put     EventType = C.DRAX_EVENT_PUT
	Delete  EventType = C.DRAX_EVENT_DELETE
	Expire  EventType = C.DRAX_EVENT_EXPIRE
	Restart EventType = C.DRAX_EVENT_RESTART
)

// Event is one change that a watch reports.
type Event struct {
	Type EventType
	Pair store.KVPair // for Synced, LastIndex is the revision of the initial state
	// Whole: the events up to this one give a state that the store has had.
	Whole bool
}

// WatchKind says which keys a watch covers.
type WatchKind int

// Each is a function of drax.h that starts a watch.
const (
	WatchKey WatchKind = iota
	WatchTree
	WatchRange
	WatchHolder
)

// WatchRequest says what to watch.
type WatchRequest struct {
	Kind     WatchKind
	Key, End string
	From     uint64 // 0: begin with the current keys
	// Restart: if the history that the watch needs is gone, it restarts instead of failing.
	Restart bool
}

// Watch is one drax_watch_t.
type Watch struct {
	conn   *Conn
	watch  *C.drax_watch_t
	arg    unsafe.Pointer
	unread []Event
	news   chan struct{} // has a token when there may be something unread
	ended  chan struct{}
	err    error // why it ended
}

// Watch returns when a node has begun the watch. ctx limits only that wait, as it does for Call.
func (c *Conn) Watch(ctx context.Context, request WatchRequest) (*Watch, error) {
	w := &Watch{conn: c, news: make(chan struct{}, 1), ended: make(chan struct{})}
	if err := w.open(request); err != nil {
		return nil, err
	}
	var expired <-chan time.Time
	if _, ok := ctx.Deadline(); !ok {
		timer := time.NewTimer(c.timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-w.news:
		w.announce()
		return w, nil
	case <-w.ended:
		return nil, w.err
	case <-expired:
	case <-ctx.Done():
	}
	w.Close()
	return nil, withCause(ctx, Failure(C.DRAX_ERR_UNAVAILABLE, "no node began the watch in time"))
}

func (w *Watch) open(request WatchRequest) error {
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	if w.conn.drax == nil {
		return ErrClosed
	}
	watch, code := request.start(w.conn.drax)
	if code != 0 {
		return failure(code)
	}
	w.watch, w.arg = watch, NewHandle(w)
	w.conn.parts[w] = w.conn
	var restart C.drax_restart_t = C.DRAX_RESTART_TOLD
	if request.Restart {
		restart = C.DRAX_RESTART_ALWAYS
	}
	C.drax_watch_restart_set(watch, restart)
	C.drax_watch_event_set(watch, (*C.drax_event_fn)(C.draxGoEvent), w.arg)
	return nil
}

func (r *WatchRequest) start(drax *C.drax_t) (*C.drax_watch_t, C.int) {
	var watch *C.drax_watch_t
	var code C.int
	key, keySize := bytesOf([]byte(r.Key))
	switch r.Kind {
	case WatchKey:
		code = C.drax_watch(drax, key, keySize, C.uint64_t(r.From), &watch)
	case WatchTree:
		code = C.drax_watch_tree(drax, key, keySize, C.uint64_t(r.From), &watch)
	case WatchHolder:
		code = C.drax_watch_holder(drax, key, keySize, &watch)
	case WatchRange:
		options := C.drax_options_new()
		if options == nil {
			return nil, C.DRAX_ERR_NO_MEMORY
		}
		defer C.drax_options_destroy(&options)
		C.drax_options_from_set(options, C.uint64_t(r.From))
		end, endSize := bytesOf([]byte(r.End))
		code = C.drax_watch_range(drax, key, keySize, end, endSize, options, &watch)
	}
	return watch, code
}

//export draxGoEvent
func draxGoEvent(arg unsafe.Pointer, watch *C.drax_watch_t, code C.int, event *C.drax_event_t) {
	w := HandleValue(arg).(*Watch)
	if code != 0 {
		w.end(w.conn.lastFailure(code))
		return
	}
	next := Event{
		Type:  EventType(event._type),
		Pair:  pairOf(event.key, event.value, event.key_size, event.value_size, event.index),
		Whole: bool(C.drax_watch_revision_ends(watch)),
	}
	if next.Type == Synced {
		next.Pair.LastIndex = uint64(C.drax_watch_from(watch)) - 1
	}
	if w.unread = append(w.unread, next); len(w.unread) >= unreadMax {
		C.drax_watch_pause_set(watch, true)
	}
	w.announce()
}

func (w *Watch) announce() {
	select {
	case w.news <- struct{}{}:
	default:
	}
}

// Next waits for events. False: stop has fired, or the watch has ended and all events are read.
func (w *Watch) Next(stop <-chan struct{}) ([]Event, bool) {
	select {
	case <-w.news:
	case <-w.ended:
	case <-stop:
		return nil, false
	}
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	events := w.unread
	w.unread = nil
	if w.watch != nil {
		C.drax_watch_pause_set(w.watch, false)
	}
	return events, len(events) > 0 || w.watch != nil
}

// Ended is closed when nothing more will come.
func (w *Watch) Ended() <-chan struct{} {
	return w.ended
}

// Err returns why the watch has ended, or nil.
func (w *Watch) Err() error {
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	return w.err
}

// Close may be called more than once.
func (w *Watch) Close() {
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	w.dispose()
}

func (w *Watch) dispose() *call {
	w.unread = nil
	w.end(ErrClosed)
	return nil
}

func (w *Watch) end(err error) {
	if watch := w.watch; watch != nil {
		C.drax_watch_close(&watch)
		FreeHandle(w.arg)
		delete(w.conn.parts, w)
		w.watch, w.err = nil, err
		close(w.ended)
	}
}
