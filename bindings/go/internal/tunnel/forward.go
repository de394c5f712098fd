// Copies bytes between a Unix socket and a connection of the program.

package tunnel

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// A connection ends if the other side takes no bytes for this long, as it does on a node's port.
const writeTimeout = time.Minute

var errNoAnswer = errors.New("the other side closed the connection without an answer")

type boundedWriter struct{ conn net.Conn }

func (w boundedWriter) Write(data []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // not every net.Conn has deadlines
	return w.conn.Write(data)
}

// Forward copies in both directions until either connection ends, and then closes both. It calls
// answered with nil when the first byte arrives from far, or with the reason if far ends before
// that. This is how a rejected TLS certificate shows, because the dial itself succeeds.
func Forward(near, far net.Conn, answered func(error)) {
	defer near.Close()
	var abandoned atomic.Bool
	go func() {
		// After a failed write, the read below reports the reason.
		if _, err := io.Copy(boundedWriter{far}, near); err != nil {
			time.Sleep(RetryPause)
		}
		abandoned.Store(true)
		far.Close()
	}()
	var first [1]byte
	_, err := io.ReadFull(far, first[:])
	if errors.Is(err, io.EOF) {
		err = errNoAnswer
	}
	if err == nil || !abandoned.Load() {
		answered(err)
	}
	if err != nil {
		return
	}
	if _, err = near.Write(first[:]); err == nil {
		_, _ = io.Copy(near, far)
	}
}
