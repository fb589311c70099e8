package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

// Collector is a process that runs the OpenTelemetry collector's OTLP receiver.
type Collector struct {
	*Background
	t testing.TB
}

// Attributes maps keys to values. Those that are not strings look like "int 3" or "bool true".
type Attributes map[string]string

// UnmarshalJSON reads OTLP's list of attributes.
func (a *Attributes) UnmarshalJSON(data []byte) error {
	var list []struct {
		Key   string
		Value map[string]any
	}
	err := json.Unmarshal(data, &list)
	*a = Attributes{}
	for _, item := range list {
		for kind, value := range item.Value {
			prefix := map[string]string{"intValue": "int ", "boolValue": "bool "}[kind]
			(*a)[item.Key] = prefix + fmt.Sprint(value)
		}
	}
	return err
}

// Span is a span as the receiver decoded it.
type Span struct {
	TraceID, SpanID, ParentSpanID, TraceState, Name string

	Kind       int
	Start      int64 `json:"startTimeUnixNano,string"`
	End        int64 `json:"endTimeUnixNano,string"`
	Attributes Attributes
	Resource   Attributes
	Status     struct {
		Code    int
		Message string
	}
}

// FreeAddress is a loopback address on which nothing listens.
func FreeAddress(t testing.TB) string { return fmt.Sprintf("127.0.0.1:%d", FreePorts(t, 1)[0]) }

// StartCollector listens on the address until the test ends.
func StartCollector(t testing.TB, address string) *Collector {
	t.Helper()
	c := &Collector{RunInBackground(t, Tool(t, "otlpreceiver"), address), t}
	if !c.WaitOutput("listening\n", Patience()) {
		t.Fatalf("the OTLP receiver did not start:\n%s", c.Output())
	}
	return c
}

// Signal sends a signal to the receiver.
func (c *Collector) Signal(signal os.Signal) error { return c.cmd.Process.Signal(signal) }

// Spans are all spans received so far, in order.
func (c *Collector) Spans() (spans []Span) {
	c.t.Helper()
	lines := strings.Split(c.Output(), "\n")
	for _, line := range lines[1 : len(lines)-1] {
		var batch struct {
			ResourceSpans []struct {
				Resource   struct{ Attributes Attributes }
				ScopeSpans []struct{ Spans []Span }
			}
		}
		if err := json.Unmarshal([]byte(line), &batch); err != nil {
			c.t.Fatalf("%v: %s", err, line)
		}
		for _, group := range batch.ResourceSpans {
			for _, scope := range group.ScopeSpans {
				for _, span := range scope.Spans {
					span.Resource = group.Resource.Attributes
					spans = append(spans, span)
				}
			}
		}
	}
	return spans
}

// Trace waits for the spans of a trace that consists of one request.
func (c *Collector) Trace(id string) (spans []Span) {
	c.t.Helper()
	if !Eventually(Patience(), func() bool {
		for _, span := range c.Spans() {
			if span.TraceID == id {
				spans = append(spans, span)
			}
		}
		return len(spans) > 0
	}) {
		c.t.Fatalf("trace %s did not arrive", id)
	}
	return spans
}
