// Connections that the program's dialer makes. ZeroMQ cannot use a net.Conn, so libdrax connects to
// one Unix socket per node, in a private directory, and this file forwards the bytes.

package client

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"drax/bindings/go/internal/libdrax"
)

const acceptPause = 100 * time.Millisecond

type tunnels struct {
	dial        func(addr string) (net.Conn, error)
	credentials string
	directory   string
	all         []*tunnel
}

type tunnel struct {
	addr     string
	listener net.Listener
	name     atomic.Value // for people: addr, and why its last dial failed
}

func tunnelsOpen(endpoints string, timeout time.Duration, dialer DialerFn) (*tunnels, error) {
	credentials, addresses, err := libdrax.Resolve(endpoints)
	if err != nil {
		return nil, err
	}
	t := &tunnels{credentials: credentials}
	t.dial = func(addr string) (net.Conn, error) { return dialer(addr, timeout) }
	if t.directory, err = os.MkdirTemp("", "drax-"); err != nil {
		return nil, err
	}
	for i, addr := range strings.Split(addresses, ",") {
		listener, err := net.Listen("unix", filepath.Join(t.directory, strconv.Itoa(i)+".sock"))
		if err != nil {
			t.close()
			return nil, err
		}
		one := &tunnel{addr: addr, listener: listener}
		one.name.Store(addr)
		t.all = append(t.all, one)
		go t.serve(one)
	}
	return t, nil
}

func (t *tunnel) endpoint() string {
	return "ipc://" + t.listener.Addr().String()
}

// endpoints returns the endpoints that libdrax must connect to.
func (t *tunnels) endpoints() string {
	list := t.credentials
	for _, one := range t.all {
		list += "," + one.endpoint()
	}
	return strings.TrimPrefix(list, ",")
}

func (t *tunnels) serve(one *tunnel) {
	for {
		near, err := one.listener.Accept()
		switch {
		case err == nil:
			go t.carry(one, near)
		case errors.Is(err, net.ErrClosed):
			return
		default: // no descriptor just now
			time.Sleep(acceptPause)
		}
	}
}

// carry closes both connections when either ends. It ignores errors, because libdrax reconnects.
func (t *tunnels) carry(one *tunnel, near net.Conn) {
	defer near.Close()
	far, err := t.dial(one.addr)
	if err != nil {
		one.name.Store(fmt.Sprintf("%s (%v)", one.addr, err))
		return
	}
	one.name.Store(one.addr)
	go func() {
		defer far.Close()
		_, _ = io.Copy(far, near)
	}()
	_, _ = io.Copy(near, far)
}

// explain replaces the socket paths in an error with the nodes' addresses. t may be nil.
func (t *tunnels) explain(err error) error {
	var failure *Error
	if t == nil || !errors.As(err, &failure) {
		return err
	}
	told := *failure
	for _, one := range t.all {
		told.Detail = strings.ReplaceAll(told.Detail, one.endpoint(), one.name.Load().(string))
	}
	return &told
}

func (t *tunnels) close() {
	for _, one := range t.all {
		one.listener.Close()
	}
	os.Remove(t.directory)
}
