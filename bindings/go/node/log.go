// Passes the node's log to the program, through a queue, so that a slow writer cannot delay Raft.

package node

// #include <drax_node.h>
import "C"

import (
	"fmt"
	"io"
	"sync"
	"time"
	"unsafe"

	"drax/bindings/go/internal/libdrax"
	"drax/bindings/go/internal/tunnel"
)

const logQueueLines = 1024

// Level is the severity of a log line. The setting "log-level" selects which lines are logged.
type Level int

// The levels.
const (
	LevelError   Level = C.DRAX_LOG_ERROR
	LevelWarning Level = C.DRAX_LOG_WARNING
	LevelInfo    Level = C.DRAX_LOG_INFO
	LevelDebug   Level = C.DRAX_LOG_DEBUG
)

func (l Level) String() string {
	if l < LevelError || l > LevelDebug {
		return "unknown"
	}
	return [...]string{"error", "warning", "info", "debug"}[l]
}

// LogFunc gets one line of the log. source is "raft", "storage", "gateway" or "transport". It is
// called by one goroutine, not after Stop has returned, and must not call Stop. If it falls 1,024
// lines behind, further lines are dropped, and a warning reports their number.
type LogFunc func(level Level, source, text string)

// LogTo returns a LogFunc that writes lines in the format of draxd.
func LogTo(writer io.Writer) LogFunc {
	return func(level Level, source, text string) {
		now := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
		fmt.Fprintf(writer, "%s %s %s: %s\n", now, level, source, text)
	}
}

type logLine struct {
	level        Level
	source, text string
}

// A nil *logger discards everything.
type logger struct {
	mutex   sync.Mutex
	queue   chan logLine // nil: closed
	dropped int
	drained chan struct{}
}

func newLogger(log LogFunc) *logger {
	if log == nil {
		return nil
	}
	l := &logger{queue: make(chan logLine, logQueueLines), drained: make(chan struct{})}
	go l.deliver(l.queue, log)
	return l
}

func (l *logger) deliver(queue <-chan logLine, log LogFunc) {
	defer close(l.drained)
	for line := range queue {
		log(line.level, line.source, tunnel.Decode(line.text))
		l.mutex.Lock()
		dropped := l.dropped
		l.dropped = 0
		l.mutex.Unlock()
		if dropped > 0 {
			log(LevelWarning, line.source, fmt.Sprintf("dropped %d log lines", dropped))
		}
	}
}

func (l *logger) write(level Level, source, text string) {
	if l == nil {
		return
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	select {
	case l.queue <- logLine{level, source, text}:
	default:
		l.dropped++
	}
}

//export draxGoLog
func draxGoLog(handle unsafe.Pointer, level C.drax_log_level_t, actor, text *C.char) {
	libdrax.HandleValue(handle).(*Node).log.write(Level(level), C.GoString(actor), C.GoString(text))
}

// close returns when all queued lines have been delivered.
func (l *logger) close() {
	if l == nil {
		return
	}
	l.mutex.Lock()
	close(l.queue)
	l.queue = nil
	l.mutex.Unlock()
	<-l.drained
}
