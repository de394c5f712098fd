// An application that embeds a node, as an instance of a fleet. main.py describes it.
// Unlike that one, it handles SIGTERM, as a Go program must.
//
// With the further setting "listen", the node's connections go through a listener at that address.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/node"

	"github.com/docker/libkv/store"
)

const (
	callTimeout = 2 * time.Second
	lockTTL     = 3 * time.Second
)

type result = map[string]any

type connection struct {
	kv    *client.Client
	grant *client.Grant
}

func main() {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	settings := map[string]string{}
	for _, word := range os.Args[2:] {
		name, value, _ := strings.Cut(word, "=")
		settings[name] = value
	}
	config := node.Config{Settings: settings, Log: node.LogTo(os.Stderr)}
	if addr, own := settings["listen"]; own {
		delete(settings, "listen")
		listener, err := net.Listen("tcp", addr)
		check(err)
		config.Listener = listener
		config.Dialer = func(addr string, timeout time.Duration) (net.Conn, error) {
			return net.DialTimeout("tcp", addr, timeout)
		}
	}
	embedded, err := node.OpenContext(stopping, config)
	check(err)
	defer embedded.Stop()
	kv := embedded.KVStore(callTimeout)
	defer kv.Close()

	listener, err := net.Listen("unix", os.Args[1])
	check(err)
	go func() {
		for {
			socket, err := listener.Accept()
			check(err)
			go (&connection{kv: kv}).serve(socket)
		}
	}()
	select {
	case <-stopping.Done():
	case <-embedded.Done():
		log.Fatal(embedded.Err())
	}
}

func (c *connection) serve(socket net.Conn) {
	defer socket.Close()
	requests, responses := json.NewDecoder(socket), json.NewEncoder(socket)
	for {
		var request []string
		if requests.Decode(&request) != nil {
			return
		}
		response, err := c.call(request[0], request[1:])
		if err != nil {
			response = result{"error": codeOf(err), "detail": err.Error()}
		}
		if responses.Encode(response) != nil {
			return
		}
	}
}

func (c *connection) call(method string, params []string) (result, error) {
	ctx := context.Background()
	switch method {
	case "ready":
		return result{}, nil
	case "status":
		status, err := c.kv.Status(ctx)
		if err != nil {
			return nil, err
		}
		return result{"members": len(status.Members)}, nil
	case "get":
		pair, err := c.kv.Get(params[0])
		if err != nil {
			return nil, err
		}
		return result{"value": string(pair.Value), "index": pair.LastIndex}, nil
	case "put":
		index, err := c.kv.PutContext(ctx, params[0], []byte(params[1]))
		return result{"index": index}, err
	case "atomic_put":
		index, err := strconv.ParseUint(params[2], 10, 64)
		check(err)
		previous := &store.KVPair{LastIndex: index}
		pair, err := c.kv.AtomicPutContext(ctx, params[0], []byte(params[1]), previous)
		if err != nil {
			return nil, err
		}
		return result{"index": pair.LastIndex}, nil
	case "delete":
		return result{}, c.kv.Delete(params[0])
	case "lock":
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		grant, err := c.kv.Acquire(ctx, params[0], &store.LockOptions{TTL: lockTTL})
		if err != nil {
			return nil, err
		}
		c.grant = grant
		return result{"token": grant.Token()}, nil
	case "fenced_put":
		index, err := c.grant.Fenced().PutContext(ctx, params[0], []byte(params[1]))
		return result{"index": index}, err
	case "unlock":
		return result{}, c.grant.Release()
	}
	return nil, errors.New("unknown method " + method)
}

// codeOf returns the protocol's word for an error.
func codeOf(err error) string {
	for code, known := range map[string]error{
		"KEY_NOT_FOUND": store.ErrKeyNotFound,
		"KEY_EXISTS":    store.ErrKeyExists,
		"KEY_MODIFIED":  store.ErrKeyModified,
		"CANNOT_LOCK":   store.ErrCannotLock,
	} {
		if errors.Is(err, known) {
			return code
		}
	}
	var failure *client.Error
	if errors.As(err, &failure) {
		return failure.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "TIMEOUT"
	}
	return "UNKNOWN"
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
