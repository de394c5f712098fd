// Reads and writes of keys. Each method of libkv has a counterpart that takes a context.

package client

import (
	"context"
	"strconv"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

func (c *Client) call(
	ctx context.Context, request libdrax.Request, options ...Option,
) (result libdrax.Result, err error) {
	if c.err != nil {
		return nil, c.err
	}
	if request.Options, err = combine(options); err != nil {
		return nil, err
	}
	return c.conn.Call(ctx, request)
}

// allPages makes libdrax read every page of a list.
func allPages(o *libdrax.Options) { o.AllPages = true }

func read(method string, params ...any) libdrax.Request {
	return libdrax.Request{Method: method, Params: params}
}

func (c *Client) write(
	ctx context.Context, method string, options []Option, params ...any,
) (libdrax.Result, error) {
	if c.fence != nil {
		if c.fence.Token == 0 {
			return nil, ErrLockLost
		}
		options = append([]Option{func(o *libdrax.Options) { o.Fence = *c.fence }}, options...)
	}
	request := libdrax.Request{Method: method, Kind: libdrax.Write, Params: params}
	return c.call(ctx, request, options...)
}

// Get returns a key, or store.ErrKeyNotFound.
func (c *Client) Get(key string) (*store.KVPair, error) {
	return c.GetContext(context.Background(), key)
}

// GetContext is Get with the options Stale and AtRevision.
func (c *Client) GetContext(
	ctx context.Context, key string, options ...Option,
) (*store.KVPair, error) {
	if c.err != nil {
		return nil, c.err
	}
	combined, err := combine(options)
	if err != nil {
		return nil, err
	}
	return c.conn.Get(ctx, key, combined)
}

// Exists reports whether the key exists.
func (c *Client) Exists(key string) (bool, error) {
	return c.ExistsContext(context.Background(), key)
}

// ExistsContext is Exists with the option Stale.
func (c *Client) ExistsContext(ctx context.Context, key string, options ...Option) (bool, error) {
	if c.err != nil {
		return false, c.err
	}
	combined, err := combine(options)
	if err != nil {
		return false, err
	}
	return c.conn.Exists(ctx, key, combined)
}

// List returns all keys under a directory in order, or store.ErrKeyNotFound. The keys are from one
// revision, unless they exceed 1 MiB and the node cannot write to its disk.
func (c *Client) List(directory string) ([]*store.KVPair, error) {
	return c.ListContext(context.Background(), directory)
}

// ListContext is List with the options Stale, KeysOnly and Limit.
func (c *Client) ListContext(
	ctx context.Context, directory string, options ...Option,
) ([]*store.KVPair, error) {
	result, err := c.call(ctx, read("list", directory), append([]Option{allPages}, options...)...)
	if err != nil {
		return nil, err
	}
	return result.Pairs(), nil
}

// Range returns the keys with start <= key < end in order. An empty end means no upper bound, and
// PrefixEnd gives the end for a prefix. It takes all options of reads.
//
// The keys are from the returned revision, so a watch from revision+1 reports every later change.
// With the exception that List describes, later pages can be newer than that revision.
func (c *Client) Range(
	ctx context.Context, start, end string, options ...Option,
) (pairs []*store.KVPair, revision uint64, err error) {
	uncounted := func(o *libdrax.Options) { o.NoCount = true }
	options = append([]Option{allPages, uncounted}, options...)
	result, err := c.call(ctx, read("range", start, end), options...)
	if err != nil {
		return nil, 0, err
	}
	if all, _ := combine(options); all.Revision != 0 {
		return result.Pairs(), all.Revision, nil
	}
	return result.Pairs(), result.Uint("revision"), nil
}

// PrefixEnd returns the end of the range of all keys that begin with prefix.
func PrefixEnd(prefix string) string {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last != 0xff {
			*last++
			return string(end)
		}
	}
	return ""
}

// Put writes a key. IsDir is ignored, because directories need not be created.
func (c *Client) Put(key string, value []byte, options *store.WriteOptions) error {
	_, err := c.PutContext(context.Background(), key, value, fromLibkv(options))
	return err
}

// PutContext is Put with the options WithTTL and WithLease. It returns the key's new index, which
// is the revision of the write.
func (c *Client) PutContext(
	ctx context.Context, key string, value []byte, options ...Option,
) (uint64, error) {
	result, err := c.write(ctx, "put", options, key, value)
	return result.Uint("index"), err
}

// Add adds n, which may be negative, to the decimal number in a key, and returns the sum. A missing
// key counts as 0. The key keeps its TTL or lease. If it has neither, it gets that of WithTTL.
func (c *Client) Add(ctx context.Context, key string, n int64, options ...Option) (int64, error) {
	result, err := c.write(ctx, "add", options, key, strconv.FormatInt(n, 10))
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(result.Text("value"), 10, 64)
}

// Delete deletes a key, or returns store.ErrKeyNotFound.
func (c *Client) Delete(key string) error {
	return c.DeleteContext(context.Background(), key)
}

// DeleteContext is Delete with a context.
func (c *Client) DeleteContext(ctx context.Context, key string) error {
	_, err := c.write(ctx, "delete", nil, key)
	return err
}

// DeleteTree deletes all keys under a directory, or returns store.ErrKeyNotFound. It refuses "" and
// "/", which would be every key; see DeleteRange.
func (c *Client) DeleteTree(directory string) error {
	return c.DeleteTreeContext(context.Background(), directory)
}

// DeleteTreeContext is DeleteTree with a context.
func (c *Client) DeleteTreeContext(ctx context.Context, directory string) error {
	_, err := c.write(ctx, "delete_tree", nil, directory)
	return err
}

// DeleteRange deletes the keys that Range would return, at one revision, and returns their number.
// It refuses two empty ends. To delete every key, use the range from "\x00" to "".
func (c *Client) DeleteRange(ctx context.Context, start, end string) (uint64, error) {
	result, err := c.write(ctx, "delete_range", nil, start, end)
	return result.Uint("deleted"), err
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
	pair, err := c.AtomicPutContext(context.Background(), key, value, previous, fromLibkv(options))
	return err == nil, pair, err
}

// AtomicPutContext is AtomicPut with the options WithTTL and WithLease.
func (c *Client) AtomicPutContext(
	ctx context.Context, key string, value []byte, previous *store.KVPair, options ...Option,
) (*store.KVPair, error) {
	result, err := c.write(ctx, "atomic_put", options, key, value, indexOf(previous))
	if err != nil {
		return nil, err
	}
	return result.Pair(), nil
}

// AtomicDelete deletes the key if it is unchanged since previous.
func (c *Client) AtomicDelete(key string, previous *store.KVPair) (bool, error) {
	err := c.AtomicDeleteContext(context.Background(), key, previous)
	return err == nil, err
}

// AtomicDeleteContext is AtomicDelete with a context.
func (c *Client) AtomicDeleteContext(
	ctx context.Context, key string, previous *store.KVPair,
) error {
	_, err := c.write(ctx, "atomic_delete", nil, key, indexOf(previous))
	return err
}
