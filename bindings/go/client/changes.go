// Watches that report each change, one revision at a time, and that can start at a revision.

package client

import (
	"context"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// Target selects the keys of a watch.
type Target struct{ request libdrax.WatchRequest }

// Key selects one key.
func Key(key string) Target {
	return Target{libdrax.WatchRequest{Kind: libdrax.WatchKey, Key: key}}
}

// Directory selects the keys that List would return.
func Directory(directory string) Target {
	return Target{libdrax.WatchRequest{Kind: libdrax.WatchTree, Key: directory}}
}

// Between selects the keys that Range would return.
func Between(start, end string) Target {
	return Target{libdrax.WatchRequest{Kind: libdrax.WatchRange, Key: start, End: end}}
}

// Prefix selects the keys that begin with prefix.
func Prefix(prefix string) Target {
	return Between(prefix, PrefixEnd(prefix))
}

// HolderOf selects the key of a lock, which appears to exist only while the lock is held. Such a
// watch cannot start at a revision.
func HolderOf(key string) Target {
	return Target{libdrax.WatchRequest{Kind: libdrax.WatchHolder, Key: key}}
}

// Event is the change of one key. After a deletion, Value is nil and LastIndex is the revision of
// the deletion.
type Event struct {
	store.KVPair
	Deleted bool
	Expired bool // the key was deleted because its TTL or lease ran out
}

// Update is either all changes of one revision, or a snapshot of the watched keys.
type Update struct {
	Revision uint64 // to resume after this update, watch from Revision+1
	Snapshot bool   // Events has one entry for each key that exists at Revision
	Events   []Event
}

// Watcher is a running watch. Only one goroutine at a time may call Next.
type Watcher struct {
	watch   *libdrax.Watch
	resumed bool // it has started at a revision, so it has no snapshot
	unread  []libdrax.Event
	partial []Event // of the next update
}

// WatchChanges starts a watch, which the caller must close. ctx limits only this call. If from is
// 0, the first update is a snapshot. Otherwise the watch begins with the changes of that revision.
func (c *Client) WatchChanges(ctx context.Context, target Target, from uint64) (*Watcher, error) {
	if c.err != nil {
		return nil, c.err
	}
	if from != 0 && target.request.Kind == libdrax.WatchHolder {
		return nil, libdrax.Usage("a watch of a lock's holder cannot start at a revision")
	}
	target.request.From = from
	watch, err := c.conn.Watch(ctx, target.request)
	if err != nil {
		return nil, err
	}
	return &Watcher{watch: watch, resumed: from != 0}, nil
}

// Next waits for the next update. Each change is reported once and in order, also across failures
// of nodes. If ctx ends first, Next returns its error and may be called again. Any other error has
// ended the watch. After ErrCompacted, start a new watch with a snapshot.
func (w *Watcher) Next(ctx context.Context) (Update, error) {
	for ctx.Err() == nil {
		if update, ok := w.assemble(); ok {
			return update, nil
		}
		var ok bool
		if w.unread, ok = w.watch.Next(ctx.Done()); !ok && ctx.Err() == nil {
			return Update{}, w.watch.Err()
		}
	}
	return Update{}, ctx.Err()
}

// assemble consumes unread events until an update is complete.
func (w *Watcher) assemble() (update Update, complete bool) {
	for len(w.unread) > 0 && !complete {
		event := w.unread[0]
		w.unread = w.unread[1:]
		switch event.Type {
		case libdrax.Restart:
			w.partial = nil
		case libdrax.Current, libdrax.Put:
			w.partial = append(w.partial, Event{KVPair: event.Pair})
		case libdrax.Delete, libdrax.Expire:
			event.Pair.Value = nil
			w.partial = append(w.partial, Event{event.Pair, true, event.Type == libdrax.Expire})
		}
		if complete = event.Whole && !(w.resumed && event.Type == libdrax.Synced); complete {
			update = Update{event.Pair.LastIndex, event.Type == libdrax.Synced, w.partial}
			w.partial = nil
		}
	}
	return update, complete
}

// Close ends the watch, and makes a waiting Next return ErrClosed. Any goroutine may call it.
func (w *Watcher) Close() {
	w.watch.Close()
}
