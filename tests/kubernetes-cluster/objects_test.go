package kubernetes

// A client changes objects through the API server all the time, and keeps a record of the responses.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const widgets = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.test}
spec:
  group: example.test
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

// The API server stores the first two as protobuf, and the third as JSON.
var kinds = []struct{ path, header string }{
	{"/api/v1/namespaces/workloads/configmaps", `"apiVersion": "v1", "kind": "ConfigMap"`},
	{"/api/v1/namespaces/workloads/secrets", `"apiVersion": "v1", "kind": "Secret"`},
	{"/apis/example.test/v1/namespaces/workloads/widgets", `"apiVersion": "example.test/v1", "kind": "Widget"`},
}

type object = map[string]any

type objectWriter struct {
	*operator
	http    http.Client
	token   string
	changes atomic.Int64 // acknowledged
	stop    func()

	// Only a stopped writer's fields may be read.
	record map[string]object // by path
	pause  time.Duration     // the longest time without a write since the start
}

func newObjectWriter(o *operator) *objectWriter {
	o.sh("kubectl create -f - <<END" + widgets + "END\nkubectl wait --for=condition=Established crd/widgets.example.test")
	dir, roots := os.Getenv("KUBE_DIR"), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readFile(o.t, dir+"/api.crt")))
	w := &objectWriter{operator: o, record: map[string]object{}, stop: func() {}}
	w.http = http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	w.token, _, _ = strings.Cut(readFile(o.t, dir+"/tokens.csv"), ",")
	o.t.Cleanup(func() { w.stop() })
	return w
}

// call returns nil for an object that does not exist.
func (w *objectWriter) call(method, path, body string) (response object, err error) {
	request, _ := http.NewRequest(method, "https://"+os.Getenv("CONTROL_PLANE")+":6443"+path, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+w.token)
	request.Header.Set("Content-Type", "application/apply-patch+yaml")
	result, err := w.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer result.Body.Close()
	text, err := io.ReadAll(result.Body)
	if result.StatusCode == http.StatusNotFound && method != "PATCH" {
		return nil, nil
	} else if err != nil || result.StatusCode > http.StatusCreated {
		return nil, fmt.Errorf("%s %s: %s, %v", method, path, text, err)
	}
	return response, json.Unmarshal(text, &response)
}

// change makes the next change, and can be repeated after a failure. Each object is created
// and later updated, and every second one is deleted after that.
func (w *objectWriter) change() error {
	n := int(w.changes.Load())
	number := n/3 - []int{0, 5, 10}[n%3]
	if number < 0 || (n%3 == 2 && number%2 == 0) {
		return nil
	}
	kind := kinds[number%len(kinds)]
	path := fmt.Sprint(kind.path, "/object-", number)
	if n%3 == 2 {
		_, err := w.call("DELETE", path, "")
		if err == nil {
			delete(w.record, path)
		}
		return err
	}
	stored, err := w.call("PATCH", path+"?fieldManager=test", fmt.Sprintf(`{%s, "metadata": {"name": "object-%d",
		"labels": {"recorded": "true"}}, "data": {"value": %q}}`, kind.header, number, strings.Repeat(fmt.Sprintf("%08d", n), 1+n%500)))
	if err == nil {
		w.record[path] = stored
	}
	return err
}

// start begins to write. A writer stops only after an acknowledged change, so its record is exact.
func (w *objectWriter) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	w.stop, w.pause = func() { cancel(); writer.Wait() }, 0
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			began := time.Now()
			for err := w.change(); err != nil; err = w.change() {
				if time.Since(began) > timeout || w.t.Failed() {
					w.t.Error(err)
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
			w.pause = max(w.pause, time.Since(began))
			w.changes.Add(1)
		}
	})
}

func (w *objectWriter) awaitChanges() {
	w.t.Helper()
	want := w.changes.Load() + 20
	eventually(w.t, func() error {
		if w.changes.Load() < want {
			return fmt.Errorf("the API server accepts no changes")
		}
		return nil
	})
}

// compare needs a stopped writer. The API server reads a single object from the store, and a list from
// its cache, which a watch on the store fills.
func (w *objectWriter) compare(step string) {
	w.t.Helper()
	for path, want := range w.record {
		if got := w.read(path); !reflect.DeepEqual(got, want) {
			w.t.Fatalf("%s: %s is\n%v\nbut the last response was\n%v", step, path, got, want)
		}
	}
	unlisted := maps.Clone(w.record)
	for _, kind := range kinds {
		for _, item := range w.read(kind.path + "?labelSelector=recorded")["items"].([]any) {
			metadata := item.(object)["metadata"].(object)
			path := fmt.Sprint(kind.path, "/", metadata["name"])
			if !reflect.DeepEqual(metadata, w.record[path]["metadata"]) {
				w.t.Fatalf("%s: the list has\n%v\nbut the record has\n%v", step, metadata, w.record[path]["metadata"])
			}
			delete(unlisted, path)
		}
	}
	if len(unlisted) > 0 {
		w.t.Fatalf("%s: the lists lack %d of %d objects", step, len(unlisted), len(w.record))
	}
}

func (w *objectWriter) read(path string) (found object) {
	w.t.Helper()
	eventually(w.t, func() (err error) {
		found, err = w.call("GET", path, "")
		return err
	})
	return found
}
