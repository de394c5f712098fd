// Runs three nodes in one program, writes through the first and reads through the last.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"time"

	drax "drax/bindings/go"
)

func dial(addr string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", addr, timeout)
}

func main() {
	top, err := os.MkdirTemp("", "drax-example-")
	check(err)
	defer os.RemoveAll(top)

	var nodes []*drax.Cluster
	peer := "" // the first node bootstraps the cluster
	for _, name := range []string{"a", "b", "c"} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		home := filepath.Join(top, name)
		cluster, err := drax.New(listener, dial, home, listener.Addr().String(), peer)
		check(err)
		defer cluster.Shutdown()
		nodes, peer = append(nodes, cluster), cluster.Addr()
	}
	check(nodes[0].KVStore().Put("greeting", []byte("hello"), nil))
	pair, err := nodes[2].KVStore().Get("greeting")
	check(err)
	fmt.Printf("%s\n", pair.Value)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
