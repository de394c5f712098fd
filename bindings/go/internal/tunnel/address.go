// Addresses that are not HOST:PORT. The protocol allows no others, but a program's transport may
// use any text, such as the path of a Unix socket. Such an address travels as HEX.invalid:1.

package tunnel

import (
	"encoding/hex"
	"regexp"
	"strings"
)

const encodedSuffix = ".invalid:1"

var (
	hostPort = regexp.MustCompile(`^([\w.*-]+|\[.+\]|):\d+$`)
	encoded  = regexp.MustCompile(`\b([0-9a-f]{2})+\.invalid:1\b`)
)

// Encode turns each address of a comma-separated list into HOST:PORT.
func Encode(list string) string {
	addrs := strings.Split(list, ",")
	for i, addr := range addrs {
		if addr = strings.TrimSpace(addr); addr != "" && !hostPort.MatchString(addr) {
			addrs[i] = hex.EncodeToString([]byte(addr)) + encodedSuffix
		}
	}
	return strings.Join(addrs, ",")
}

// Decode restores all encoded addresses in a text.
func Decode(text string) string {
	return encoded.ReplaceAllStringFunc(text, func(match string) string {
		addr, _ := hex.DecodeString(strings.TrimSuffix(match, encodedSuffix))
		return string(addr)
	})
}
