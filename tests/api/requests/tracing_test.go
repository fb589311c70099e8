package requests

// Members export traces to the OpenTelemetry collector's OTLP receiver.

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"chorad.tests/api/harness"
)

const (
	tracingParent  = "00f067aa0ba902b7"
	tracingState   = "vendor=one,other=two"
	tracingSecret  = "not-for-the-collector"
	spansExported  = "chorad_tracing_exported_spans_total"
	spansFailed    = `chorad_tracing_dropped_spans_total\{reason="export_failed"`
	spansQueueFull = `chorad_tracing_dropped_spans_total\{reason="queue_full"`
	leaderPhases   = "queue wal_fsync quorum apply send"
	followerPhases = "queue forward wal_fsync quorum apply send"
)

var (
	tracingIDs atomic.Uint64
	tracingPut = &pb.PutRequest{Key: []byte("k"), Value: []byte(tracingSecret)}
	tracingGet = &pb.RangeRequest{Key: []byte("k"), Serializable: true}
)

func tracingOptions(address string, more ...string) harness.Options {
	return harness.Options{Args: append(more, "--enable-distributed-tracing",
		"--distributed-tracing-address="+address)}
}

func newTraceID() string { return fmt.Sprintf("%032x", tracingIDs.Add(1)) }

func tracingContext(t *testing.T, id, flags, state string) context.Context {
	return metadata.AppendToOutgoingContext(harness.Context(t),
		"traceparent", "00-"+id+"-"+tracingParent+"-"+flags, "tracestate", state)
}

// tracedCall makes a sampled call and returns its trace ID.
func tracedCall(t *testing.T, s *harness.Server, method string, request, response any) string {
	t.Helper()
	id := newTraceID()
	if err := harness.DialWithoutRetries(t, s).Invoke(tracingContext(t, id, "01", tracingState),
		"/etcdserverpb."+method, request, response); err != nil {
		t.Fatal(err)
	}
	return id
}

// checkTrace checks the tree of a call whose server span has an operation span, which
// the phases fill without gaps.
func checkTrace(t *testing.T, spans []harness.Span, names string, attributes harness.Attributes) {
	t.Helper()
	var got []string
	for _, span := range spans {
		got = append(got, span.Name)
	}
	if strings.Join(got, " ") != "etcdserverpb."+names {
		t.Fatalf("spans %v, want %s", got, names)
	}
	server, operation := spans[0], spans[1]
	if server.Kind != 2 || server.ParentSpanID != tracingParent || server.TraceState != tracingState ||
		operation.ParentSpanID != server.SpanID || !maps.Equal(operation.Attributes, attributes) {
		t.Errorf("server span %+v\noperation %+v\nwant attributes %v", server, operation, attributes)
	}
	at := server.Start
	for _, phase := range spans[2:] {
		if phase.ParentSpanID != operation.SpanID || phase.Start != at || phase.End < at {
			t.Errorf("phase %+v does not start at %d under %s", phase, at, operation.SpanID)
		}
		at = phase.End
	}
	if at != server.End {
		t.Errorf("the phases end at %d, the call at %d", at, server.End)
	}
}

func TestTracingPhases(t *testing.T) {
	t.Parallel()
	address := harness.FreeAddress(t)
	collector := harness.StartCollector(t, address)
	cluster := harness.NewCluster(t, tracingOptions(address, harness.SteadyLeader), "", "", "")
	for _, s := range cluster.Members {
		s.AddArgs("--distributed-tracing-instance-id=" + s.Name)
	}
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	lead := harness.Leader(t, cluster)
	follow := cluster.Others(lead)[0]
	type attrs = harness.Attributes
	rangeAttrs := attrs{"range_begin": "k", "range_end": "", "rev": "int 0", "limit": "int 0",
		"count_only": "bool false", "keys_only": "bool false"}
	putOp := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: tracingPut}}
	cases := []struct {
		id, names  string
		attributes attrs
	}{
		{tracedCall(t, lead, "KV/Put", tracingPut, &pb.PutResponse{}),
			"KV/Put put " + leaderPhases, attrs{"key": "k"}},
		{tracedCall(t, follow, "KV/Put", tracingPut, &pb.PutResponse{}),
			"KV/Put put " + followerPhases, attrs{"key": "k"}},
		{tracedCall(t, follow, "KV/Range", &pb.RangeRequest{Key: []byte("k")}, &pb.RangeResponse{}),
			"KV/Range range read_barrier read send", rangeAttrs},
		{tracedCall(t, follow, "KV/Range", tracingGet, &pb.RangeResponse{}),
			"KV/Range range read send", rangeAttrs},
		{tracedCall(t, lead, "KV/DeleteRange", &pb.DeleteRangeRequest{Key: []byte("é\xff"),
			RangeEnd: []byte(strings.Repeat("z", 300))}, &pb.DeleteRangeResponse{}),
			"KV/DeleteRange delete_range " + leaderPhases,
			attrs{"range_begin": `é\xff`, "range_end": strings.Repeat("z", 256)}},
		{tracedCall(t, lead, "KV/Txn", &pb.TxnRequest{Success: []*pb.RequestOp{putOp},
			Compare: []*pb.Compare{{Key: []byte("c"), Target: pb.Compare_VALUE,
				TargetUnion: &pb.Compare_Value{Value: []byte(tracingSecret)}}}}, &pb.TxnResponse{}),
			"KV/Txn txn " + leaderPhases,
			attrs{"compare_first_key": "c", "success_first_key": "k", "success_first_type": "put",
				"success_first_lease": "int 0", "compare_len": "int 1", "success_len": "int 1",
				"failure_len": "int 0", "read_only": "bool false"}},
		{tracedCall(t, lead, "Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: 7, TTL: 60}, &pb.LeaseGrantResponse{}),
			"Lease/LeaseGrant lease_grant " + leaderPhases, attrs{"id": "int 7", "ttl": "int 60"}},
		{tracedGatewayPut(t, lead), "KV/Put put " + leaderPhases, attrs{"key": "k"}},
	}
	user := tracedCall(t, lead, "Auth/UserAdd",
		&pb.AuthUserAddRequest{Name: "u", Password: tracingSecret}, &pb.AuthUserAddResponse{})
	checkQuorumWait(t, cluster, lead, collector)
	for _, c := range cases {
		checkTrace(t, collector.Trace(c.id), c.names, c.attributes)
	}
	server := collector.Trace(cases[1].id)[0]
	host, port, _ := net.SplitHostPort(harness.ClientAddress(follow))
	if !maps.Equal(server.Resource, attrs{"service.name": "etcd", "service.instance.id": follow.Name}) ||
		!maps.Equal(server.Attributes, attrs{"rpc.system.name": "grpc", "rpc.method": "etcdserverpb.KV/Put",
			"rpc.response.status_code": "OK", "server.address": host, "server.port": "int " + port}) {
		t.Errorf("the follower's server span is %+v", server)
	}
	collector.Trace(user)
	if strings.Contains(collector.Output(), tracingSecret) {
		t.Error("a span contains a value or a password")
	}
}

func tracedGatewayPut(t *testing.T, s *harness.Server) string {
	id := newTraceID()
	request, _ := http.NewRequest("POST", s.ClientURL+"/v3/kv/put", strings.NewReader(`{"key":"aw=="}`))
	request.Header.Set("Grpc-Metadata-Traceparent", "00-"+id+"-"+tracingParent+"-01")
	request.Header.Set("Grpc-Metadata-Tracestate", tracingState)
	response, err := s.HTTP(harness.Patience()).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	return id
}

// checkQuorumWait holds the followers back until the leader has synced a put. The moment
// of their release must then be in the quorum span.
func checkQuorumWait(t *testing.T, cluster *harness.Cluster, lead *harness.Server, collector *harness.Collector) {
	const syncs = "etcd_disk_wal_fsync_duration_seconds_count"
	signalFollowers := func(signal syscall.Signal) {
		for _, s := range cluster.Others(lead) {
			if err := s.Signal(signal); err != nil {
				t.Fatal(err)
			}
		}
	}
	// The leader may acknowledge a write before its own sync, which would then be taken for
	// the sync of the put.
	harness.FlushStore(t, harness.DialWithoutRetries(t, lead))
	before, id, done := harness.MetricSum(t, lead, syncs), newTraceID(), make(chan error, 1)
	kv, ctx := pb.NewKVClient(harness.DialWithoutRetries(t, lead)), tracingContext(t, id, "01", tracingState)
	signalFollowers(syscall.SIGSTOP)
	go func() {
		_, err := kv.Put(ctx, tracingPut)
		done <- err
	}()
	harness.AwaitMetricSum(t, lead, syncs, func(n float64) bool { return n > before })
	// The WAL writer counts a sync just before it takes the timestamp.
	time.Sleep(200 * time.Millisecond)
	released := time.Now().UnixNano()
	signalFollowers(syscall.SIGCONT)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	spans := collector.Trace(id)
	checkTrace(t, spans, "KV/Put put "+leaderPhases, harness.Attributes{"key": "k"})
	if quorum := spans[4]; quorum.Start > released || quorum.End < released {
		t.Errorf("the followers resumed at %d, outside of %+v", released, quorum)
	}
}

func TestTracingSampling(t *testing.T) {
	t.Parallel()
	const requests = 400
	for _, c := range []struct{ rate, min, max int }{
		{0, 0, 0}, {250000, 35, 165}, {1000000, requests, requests}} {
		harness.RunParallel(t, fmt.Sprint(c.rate), func(t *testing.T) {
			address := harness.FreeAddress(t)
			collector := harness.StartCollector(t, address)
			s := harness.Start(t, harness.Options{Args: []string{
				"--experimental-enable-distributed-tracing",
				"--experimental-distributed-tracing-address=" + address,
				"--experimental-distributed-tracing-service-name=store",
				fmt.Sprint("--experimental-distributed-tracing-sampling-rate=", c.rate)}})
			kv, unsampled, invalid := pb.NewKVClient(harness.DialWithoutRetries(t, s)), newTraceID(), newTraceID()
			contexts := []context.Context{tracingContext(t, unsampled, "00", ""),
				tracingContext(t, invalid, "0X", "")}
			for len(contexts) <= requests {
				contexts = append(contexts, harness.Context(t))
			}
			for _, ctx := range contexts {
				if _, err := kv.Range(ctx, tracingGet); err != nil {
					t.Fatal(err)
				}
			}
			// Spans leave in order.
			collector.Trace(tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{}))
			roots := map[string]bool{}
			for _, span := range collector.Spans() {
				if span.TraceID == unsampled || span.TraceID == invalid ||
					!maps.Equal(span.Resource, harness.Attributes{"service.name": "store"}) {
					t.Fatalf("unexpected span %+v", span)
				}
				if span.Name == "etcdserverpb.KV/Range" && span.ParentSpanID == "" {
					roots[span.TraceID] = true
				}
			}
			if len(roots) < c.min || len(roots) > c.max {
				t.Errorf("%d of %d requests began a trace", len(roots), requests)
			}
		})
	}
}

// The second call ends just after an export, so its spans are still queued at shutdown.
func TestTracingExportsAtShutdown(t *testing.T) {
	t.Parallel()
	address := harness.FreeAddress(t)
	collector := harness.StartCollector(t, address)
	s := harness.Start(t, tracingOptions(address))
	collector.Trace(tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{}))
	last := tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{})
	took, err := s.Stop(syscall.SIGTERM, harness.Patience())
	harness.Must(t, err)
	// A member that abandons the export must have waited a second for the collector.
	if strings.Contains(s.Log(), "failed to export trace spans") {
		if harness.Timing() || took < time.Second {
			t.Fatalf("the export failed in a shutdown of %v\n%s", took, s.LogTail(10))
		}
		return
	}
	collector.Trace(last)
}

func TestTracingCollectorDown(t *testing.T) {
	t.Parallel()
	address := harness.FreeAddress(t)
	s := harness.Start(t, tracingOptions(address))
	tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{})
	harness.AwaitMetricSum(t, s, spansFailed, func(n float64) bool { return n == 7 })
	harness.AwaitLogs(t, "failed to export trace spans", s)
	for round := 1.0; round <= 2; round++ {
		collector := harness.StartCollector(t, address)
		collector.Trace(tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{}))
		harness.AwaitMetricSum(t, s, spansExported, func(n float64) bool { return n == 7*round })
		collector.Kill()
	}
}

func TestTracingCollectorHangs(t *testing.T) {
	t.Parallel()
	address := harness.FreeAddress(t)
	collector := harness.StartCollector(t, address)
	s := harness.Start(t, tracingOptions(address))
	tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{})
	harness.AwaitMetricSum(t, s, spansExported, func(n float64) bool { return n == 7 })
	// The kernel keeps its connection open and accepts new ones.
	if err := collector.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	kv, state := pb.NewKVClient(harness.DialWithoutRetries(t, s)), "a="+strings.Repeat("b", 250)+",c="+strings.Repeat("d", 250)
	for round := 0; harness.MetricSum(t, s, spansQueueFull) == 0; round++ {
		if round == 100 {
			t.Fatal("the queue has no bound")
		}
		for range 200 {
			if _, err := kv.Range(tracingContext(t, newTraceID(), "01", state), tracingGet); err != nil {
				t.Fatal(err)
			}
		}
	}
	harness.AwaitMetricSum(t, s, spansFailed, func(n float64) bool { return n > 0 })
	tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{})
	s.Shutdown(t)
}

func TestTracingBadAddress(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{})
	r := harness.RunServer(t, nil, append(s.Flags(), tracingOptions("ftp://"+harness.FreeAddress(t)).Args...)...)
	if r.Code != 1 || !strings.Contains(r.Stderr, "failed to start distributed tracing") {
		t.Errorf("exit code %d:\n%s", r.Code, r.Stderr)
	}
}

// TestSlowRequestPhases runs without tracing.
func TestSlowRequestPhases(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{
		"--warning-unary-request-duration=1ns", "--warning-apply-duration=1ns"}})
	tracedCall(t, s, "KV/Put", tracingPut, &pb.PutResponse{})
	tracedCall(t, s, "KV/Range", tracingGet, &pb.RangeResponse{})
	for _, fields := range []string{
		"request stats,time spent,in queue,in log and apply,to answer,/etcdserverpb.KV/Put," +
			strings.ReplaceAll(leaderPhases, " ", ","),
		"request stats,time spent,/etcdserverpb.KV/Range,read,send,others-since-last-line",
		"apply request took too long,took,read,send"} {
		line := regexp.MustCompile(`"` + strings.ReplaceAll(fields, ",", `".*"`) + `"`)
		if !harness.Eventually(harness.Patience(), func() bool { return line.MatchString(s.Log()) }) {
			t.Errorf("no line matches %s:\n%s", line, s.LogTail(5))
		}
	}
}
