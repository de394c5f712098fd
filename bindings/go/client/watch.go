// libkv's watches, which send states on a channel. The states are built from Drax's changes.

package client

import (
	"context"
	"sort"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// Watch sends the key's current value if the key exists, and then its value after every change. A
// deleted key is sent with a nil Value. If the reader falls behind the retained history, the watch
// continues with the current value.
//
// The channel is closed when stopCh fires, the client is closed, or the right to read is revoked.
func (c *Client) Watch(key string, stopCh <-chan struct{}) (<-chan *store.KVPair, error) {
	return follow(c, Key(key), stopCh, (&keyView{key: key}).apply)
}

// WatchTree sends all keys under the directory in order, immediately and then after changes. Each
// list is from one revision, and a slow reader skips some lists. Lists share the bytes of values.
// Otherwise it works like Watch.
func (c *Client) WatchTree(
	directory string, stopCh <-chan struct{},
) (<-chan []*store.KVPair, error) {
	return follow(c, Directory(directory), stopCh, treeView{}.apply)
}

func follow[T any](
	c *Client, target Target, stop <-chan struct{}, apply func([]libdrax.Event) []T,
) (<-chan T, error) {
	if c.err != nil {
		return nil, c.err
	}
	target.request.Restart = true
	watch, err := c.conn.Watch(context.Background(), target.request)
	if err != nil {
		return nil, err
	}
	states := make(chan T)
	go func() {
		defer close(states)
		defer watch.Close()
		for events, ok := watch.Next(stop); ok; events, ok = watch.Next(stop) {
			for _, state := range apply(events) {
				select {
				case states <- state:
				case <-stop:
					return
				case <-watch.Ended():
					return
				}
			}
		}
	}()
	return states, nil
}

type keyView struct {
	key        string
	have, sent uint64 // the key's index, and as the reader knows it; 0: missing
	value      []byte
}

func (v *keyView) apply(events []libdrax.Event) (states []*store.KVPair) {
	for _, event := range events {
		switch event.Type {
		case libdrax.Current, libdrax.Put:
			v.have, v.value = event.Pair.LastIndex, event.Pair.Value
		case libdrax.Delete, libdrax.Expire, libdrax.Restart:
			v.have, v.value = 0, nil
		}
		if event.Whole && v.have != v.sent {
			v.sent = v.have
			states = append(states, &store.KVPair{Key: v.key, Value: v.value, LastIndex: v.have})
		}
	}
	return states
}

type treeView map[string]store.KVPair

func (v treeView) apply(events []libdrax.Event) (states [][]*store.KVPair) {
	last := len(events) - 1
	for last >= 0 && !events[last].Whole {
		last--
	}
	for i, event := range events {
		v.change(event)
		if i == last || event.Type == libdrax.Synced {
			states = append(states, v.list())
		}
	}
	return states
}

func (v treeView) change(event libdrax.Event) {
	switch event.Type {
	case libdrax.Current, libdrax.Put:
		v[event.Pair.Key] = event.Pair
	case libdrax.Delete, libdrax.Expire:
		delete(v, event.Pair.Key)
	case libdrax.Restart:
		for key := range v {
			delete(v, key)
		}
	}
}

func (v treeView) list() []*store.KVPair {
	pairs := make([]*store.KVPair, 0, len(v))
	for key := range v {
		pair := v[key]
		pairs = append(pairs, &pair)
	}
	sort.Slice(pairs, func(a, b int) bool { return pairs[a].Key < pairs[b].Key })
	return pairs
}
