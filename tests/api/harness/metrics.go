package harness

// Reads and waits for a member's metrics.

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// MetricSum is the sum of all series whose name and labels have that prefix.
func MetricSum(t *testing.T, s *Server, prefix string) (sum float64) {
	t.Helper()
	response, err := s.HTTP(Patience()).Get("http://" + ClientAddress(s) + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	series := regexp.MustCompile(`(?m)^`+prefix+`\S* (\S+)$`).FindAllSubmatch(page, -1)
	if len(series) == 0 {
		t.Fatalf("%s has no metric %s", s.Name, prefix)
	}
	for _, match := range series {
		value, _ := strconv.ParseFloat(string(match[1]), 64)
		sum += value
	}
	return sum
}

func ClientAddress(s *Server) string { return strings.TrimPrefix(s.Endpoint, "http://") }

func AwaitMetricSum(t *testing.T, s *Server, prefix string, holds func(float64) bool) {
	t.Helper()
	// A metrics page is too expensive for the polling interval of Eventually.
	for end := time.Now().Add(Patience()); ; time.Sleep(100 * time.Millisecond) {
		value := MetricSum(t, s, prefix)
		if holds(value) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s of %s is %g", prefix, s.Name, value)
		}
	}
}

// DialWithoutRetries makes a connection whose calls are not retried.
func DialWithoutRetries(t *testing.T, s *Server) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(ClientAddress(s), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// SeriesValue sums the series of the metrics page whose line starts with prefix.
func SeriesValue(t *testing.T, s *Server, prefix string) (sum float64) {
	t.Helper()
	response, err := http.Get(s.ClientURL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	for line := range strings.Lines(string(page)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, prefix) {
			value, _ := strconv.ParseFloat(fields[len(fields)-1], 64)
			sum += value
		}
	}
	return sum
}

// Metric is -1 while the member does not serve its metrics.
func Metric(t *testing.T, s *Server, series string) float64 {
	t.Helper()
	_, page := ClientPage(s, "/metrics")
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).
		FindStringSubmatch(page)
	if found == nil {
		return -1
	}
	value, err := strconv.ParseFloat(found[1], 64)
	MustCall(t)(value, err)
	return value
}

func AwaitMetric(t *testing.T, s *Server, series string, least int) {
	t.Helper()
	if !Eventually(2*Patience(), func() bool {
		return Metric(t, s, series) >= float64(least)
	}) {
		// Under load, the log's tail has only warnings about slow requests.
		lines := regexp.MustCompile(`(?m)^.*(repair|damage|snapshot|starting chorad).*\n`).FindAllString(s.Log(), -1)
		t.Fatalf("%s of %s is below %d\n%s", series, s.Name, least, strings.Join(lines[max(0, len(lines)-25):], ""))
	}
}
