// Watches. Unread events wait in the cluster, not in this process.

package libdrax

/*
#include <drax.h>
extern void draxGoEvent(void *, drax_watch_t *, int, drax_event_t *);
*/
import "C"

import (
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
	Pair store.KVPair
	// Whole: the events up to this one give a state that the store has had.
	Whole bool
}

// Watch restarts if the history that it needs is no longer retained.
type Watch struct {
	conn   *Conn
	watch  *C.drax_watch_t
	arg    unsafe.Pointer
	unread []Event
	news   chan struct{} // has a token when there may be something unread
	ended  chan struct{}
	err    error // why it ended
}

// Watch returns when a node has begun to watch the key or directory.
func (c *Conn) Watch(key string, tree bool) (*Watch, error) {
	w := &Watch{conn: c, news: make(chan struct{}, 1), ended: make(chan struct{})}
	if err := w.open(key, tree); err != nil {
		return nil, err
	}
	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	select {
	case <-w.news:
		w.announce()
		return w, nil
	case <-w.ended:
		return nil, w.err
	case <-timer.C:
		w.Close()
		return nil, Failure(C.DRAX_ERR_UNAVAILABLE, "no node began the watch in time")
	}
}

func (w *Watch) open(key string, tree bool) error {
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	var watch *C.drax_watch_t
	var code C.int
	switch data, size := bytesOf([]byte(key)); {
	case w.conn.drax == nil:
		return ErrClosed
	case tree:
		code = C.drax_watch_tree(w.conn.drax, data, size, 0, &watch)
	default:
		code = C.drax_watch(w.conn.drax, data, size, 0, &watch)
	}
	if code == 0 {
		w.watch, w.arg = watch, argNew(w)
		w.conn.parts[w] = struct{}{}
		C.drax_watch_restart_set(watch, C.DRAX_RESTART_ALWAYS)
		C.drax_watch_event_set(watch, (*C.drax_event_fn)(C.draxGoEvent), w.arg)
	}
	return failure(code)
}

//export draxGoEvent
func draxGoEvent(arg unsafe.Pointer, watch *C.drax_watch_t, code C.int, event *C.drax_event_t) {
	w := argValue(arg).(*Watch)
	if code != 0 {
		var detail [detailBytes]C.char
		C.drax_error_detail(w.conn.drax, &detail[0], detailBytes)
		w.end(Failure(int(code), C.GoString(&detail[0])))
		return
	}
	w.unread = append(w.unread, Event{
		Type:  EventType(event._type),
		Pair:  pairOf(event.key, event.value, event.key_size, event.value_size, event.index),
		Whole: C.drax_watch_from(watch) > event.index,
	})
	if len(w.unread) >= unreadMax {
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

// Next waits for events. False: stop has fired, or the watch has ended.
func (w *Watch) Next(stop <-chan struct{}) ([]Event, bool) {
	select {
	case <-w.news:
	case <-w.ended:
		return nil, false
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
	return events, true
}

// Ended is closed when nothing more will come.
func (w *Watch) Ended() <-chan struct{} {
	return w.ended
}

// Close may be called more than once.
func (w *Watch) Close() {
	w.conn.mutex.Lock()
	defer w.conn.mutex.Unlock()
	w.end(ErrClosed)
}

func (w *Watch) end(err error) {
	if watch := w.watch; watch != nil {
		C.drax_watch_close(&watch)
		argFree(w.arg)
		delete(w.conn.parts, w)
		w.watch, w.err = nil, err
		close(w.ended)
	}
}
