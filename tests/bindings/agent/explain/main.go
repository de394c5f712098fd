// explain [NAME VALUE]...: as ../../explain.c.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"

	"drax/bindings/go/node"
)

func main() {
	settings := map[string]string{}
	for i := 1; i+1 < len(os.Args); i += 2 {
		settings[os.Args[i]] = os.Args[i+1]
	}
	embedded, err := node.Start(settings)
	if err != nil {
		log.Fatal(err)
	}
	defer embedded.Stop()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(embedded.Explain())
	}
}
