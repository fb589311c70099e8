package harness

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// S3Fault is the proxy's treatment of one request.
type S3Fault int

const (
	S3Healthy      S3Fault = iota
	S3Unavailable          // respond with 503 SlowDown
	S3Slow                 // forward after one second
	S3CutRequest           // close the connection without forwarding
	S3LoseResponse         // forward, then close the connection
	S3CutResponse          // forward, then send only half of the response body
	S3ErrorIn200           // respond with status 200 and an InternalError document
	S3Hang                 // never respond
	S3ClockSkew            // act as if the clocks were 20 minutes apart
	S3Denied               // respond with 403 AccessDenied
)

// S3Proxy forwards requests to an S3 server, counts them and injects faults.
type S3Proxy struct {
	RejectsConditions atomic.Bool // act as a server without If-None-Match

	forward *httputil.ReverseProxy

	mu     sync.Mutex
	choose func(operation string) S3Fault
	counts map[string]int
	faults map[S3Fault]int
}

func newS3Proxy(address string) *S3Proxy {
	return &S3Proxy{counts: map[string]int{}, faults: map[S3Fault]int{},
		forward: &httputil.ReverseProxy{
			Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(&url.URL{Scheme: "http", Host: address})
				r.Out.Host = r.In.Host // it is signed
			},
			Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
			ErrorLog:  log.New(io.Discard, "", 0),
		}}
}

// Inject lets `choose` decide the fault of each later request, by the name of its
// S3 operation. Calls of `choose` are serialized.
func (p *S3Proxy) Inject(choose func(operation string) S3Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.choose = choose
}

// InjectAlways applies one fault to all later requests.
func (p *S3Proxy) InjectAlways(fault S3Fault) {
	p.Inject(func(string) S3Fault { return fault })
}

// Requests counts the requests of an operation, such as "PutObject", or of all ("").
func (p *S3Proxy) Requests(operation string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts[operation]
}

// Injected counts the requests that received a fault.
func (p *S3Proxy) Injected(fault S3Fault) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults[fault]
}

func s3Operation(r *http.Request) string {
	kind := r.Method
	for _, parameter := range []string{"list-type", "uploads", "uploadId"} {
		if r.URL.Query().Has(parameter) {
			kind += " " + parameter
		}
	}
	return map[string]string{
		"GET": "GetObject", "HEAD": "HeadObject", "PUT": "PutObject", "DELETE": "DeleteObject",
		"GET list-type":   "ListObjectsV2",
		"GET uploads":     "ListMultipartUploads",
		"POST uploads":    "CreateMultipartUpload",
		"PUT uploadId":    "UploadPart",
		"POST uploadId":   "CompleteMultipartUpload",
		"DELETE uploadId": "AbortMultipartUpload",
	}[kind]
}

func (p *S3Proxy) record(operation string) S3Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	fault := S3Healthy
	if p.choose != nil {
		fault = p.choose(operation)
	}
	p.counts[operation]++
	p.counts[""]++
	p.faults[fault]++
	return fault
}

func (p *S3Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	// As a bucket with Object Lock does.
	if sum := md5.Sum(body); r.Method == http.MethodPut &&
		r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
		http.Error(w, "<Error><Code>InvalidDigest</Code></Error>", http.StatusBadRequest)
		return
	}
	if p.RejectsConditions.Load() && r.Header.Get("If-None-Match") != "" {
		http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
		return
	}
	switch fault := p.record(s3Operation(r)); fault {
	case S3Unavailable:
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "<Error><Code>SlowDown</Code></Error>")
	case S3Denied:
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
	case S3ErrorIn200:
		_, _ = io.WriteString(w, "  \n<Error><Code>InternalError</Code></Error>")
	case S3Hang:
		<-r.Context().Done()
	case S3CutRequest:
		panic(http.ErrAbortHandler)
	default:
		p.relay(w, r, fault)
	}
}

func (p *S3Proxy) relay(w http.ResponseWriter, r *http.Request, fault S3Fault) {
	const layout = "20060102T150405Z"
	var skew time.Duration
	if signed, err := time.Parse(layout, r.Header.Get("X-Amz-Date")); err == nil && fault == S3ClockSkew {
		// The day must stay the same, because the credential scope repeats it.
		if skew = 20 * time.Minute; signed.Hour() >= 12 {
			skew = -skew
		}
		r.Header.Set("X-Amz-Date", signed.Add(skew).Format(layout))
	}
	if fault == S3Slow {
		time.Sleep(time.Second)
	}
	response := httptest.NewRecorder()
	p.forward.ServeHTTP(response, r)
	if fault == S3LoseResponse {
		panic(http.ErrAbortHandler)
	}
	for name, values := range response.Header() {
		w.Header()[name] = values
	}
	w.Header().Set("Date", time.Now().Add(-skew).UTC().Format(http.TimeFormat))
	w.WriteHeader(response.Code)
	if fault == S3CutResponse {
		_, _ = w.Write(response.Body.Next(response.Body.Len() / 2))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	_, _ = response.Body.WriteTo(w)
}
