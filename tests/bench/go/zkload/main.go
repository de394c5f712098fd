// Zkload is load for ZooKeeper: the work of package race, a znode for each key.
package main

import (
	"errors"
	"io"
	"log"
	"time"

	"drax/tests/bench/go/race"

	"github.com/samuel/go-zookeeper/zk"
)

const session = 20 * time.Second

type conn struct{ zk *zk.Conn }

func main() {
	race.Flags().Run(dial)
}

func dial(endpoint string) race.Conn {
	c, _, err := zk.Connect([]string{endpoint}, session, zk.WithLogger(log.New(io.Discard, "", 0)))
	race.Check(err)
	_, _, err = c.Exists("/") // waits for the session
	race.Check(err)
	return conn{c}
}

func (c conn) Create(key string, value []byte) error {
	_, err := c.zk.Create(key, value, 0, zk.WorldACL(zk.PermAll))
	if errors.Is(err, zk.ErrNodeExists) {
		return nil
	}
	return err
}

func (c conn) Put(key string, value []byte) error {
	_, err := c.zk.Set(key, value, -1)
	return err
}

// Get is as near to linearizable as ZooKeeper has it: a sync, then the read.
func (c conn) Get(key string, stale bool) (err error) {
	if !stale {
		_, err = c.zk.Sync(key)
	}
	if err == nil {
		_, _, err = c.zk.Get(key)
	}
	return err
}
