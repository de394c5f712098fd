// Reads and writes.

package client

import (
	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

func (c *Client) call(request libdrax.Request) (libdrax.Result, error) {
	if c.err != nil {
		return libdrax.Result{}, c.err
	}
	result, err := c.conn.Call(request)
	return result, c.tunnels.explain(err)
}

func (c *Client) write(
	method string, options *store.WriteOptions, params ...any,
) (libdrax.Result, error) {
	request := libdrax.Request{Method: method, Writes: true, Params: params}
	if options != nil {
		if request.TTL = options.TTL; request.TTL < 0 {
			return libdrax.Result{}, errTTL
		}
	}
	if c.fence != nil {
		if request.Fence = *c.fence; request.Fence.Token == 0 {
			return libdrax.Result{}, ErrLockLost
		}
	}
	return c.call(request)
}

var errTTL = libdrax.Usage("a TTL must not be negative")

// Get returns a key, or store.ErrKeyNotFound.
func (c *Client) Get(key string) (*store.KVPair, error) {
	result, err := c.call(libdrax.Request{Method: "get", Params: []any{key}})
	if err != nil {
		return nil, err
	}
	return &result.Pair, nil
}

// Exists reports whether the key exists.
func (c *Client) Exists(key string) (bool, error) {
	result, err := c.call(libdrax.Request{Method: "exists", Params: []any{key}})
	return result.Exists, err
}

// List returns all keys under a directory in order, or store.ErrKeyNotFound. The keys are read in
// pages of 1 MiB, and each page is from one revision.
func (c *Client) List(directory string) ([]*store.KVPair, error) {
	pairs := []*store.KVPair{}
	request := libdrax.Request{Method: "list", Params: []any{directory}}
	for {
		page, err := c.call(request)
		if err != nil {
			return nil, err
		}
		if pairs = append(pairs, page.Pairs...); !page.More {
			return pairs, nil
		}
		request.After = pairs[len(pairs)-1].Key
	}
}

// Put writes a key. IsDir is ignored, because directories need not be created.
func (c *Client) Put(key string, value []byte, options *store.WriteOptions) error {
	_, err := c.write("put", options, key, value)
	return err
}

// Delete deletes a key, or returns store.ErrKeyNotFound.
func (c *Client) Delete(key string) error {
	_, err := c.write("delete", nil, key)
	return err
}

// DeleteTree deletes all keys under a directory, or returns store.ErrKeyNotFound.
func (c *Client) DeleteTree(directory string) error {
	_, err := c.write("delete_tree", nil, directory)
	return err
}

func indexOf(previous *store.KVPair) any {
	if previous == nil || previous.LastIndex == 0 {
		return nil
	}
	return previous.LastIndex
}

// AtomicPut writes the key if it is unchanged since previous, and otherwise returns
// store.ErrKeyModified. If previous is nil, the key must not exist (store.ErrKeyExists).
func (c *Client) AtomicPut(
	key string, value []byte, previous *store.KVPair, options *store.WriteOptions,
) (bool, *store.KVPair, error) {
	result, err := c.write("atomic_put", options, key, value, indexOf(previous))
	if err != nil {
		return false, nil, err
	}
	return true, &result.Pair, nil
}

// AtomicDelete deletes the key if it is unchanged since previous.
func (c *Client) AtomicDelete(key string, previous *store.KVPair) (bool, error) {
	_, err := c.write("atomic_delete", nil, key, indexOf(previous))
	return err == nil, err
}
