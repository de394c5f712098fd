// Writes a report, one program at a time.
package main

import (
	"log"

	"drax/bindings/go/client"
)

func main() {
	kv := client.New("", 0, nil)
	defer kv.Close()
	lock, err := kv.NewLock("report.lock", nil)
	check(err)
	_, err = lock.Lock(nil)
	check(err)
	check(kv.Fenced(lock).Put("report", []byte("done"), nil)) // refused if the lock was lost
	check(lock.Unlock())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
