package harness

// Calls the console's endpoints.

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Console is a member with the console's listener, and one who uses it.
type Console struct {
	T      *testing.T
	URL    string
	Token  string
	Db     *clientv3.Client
	Server *Server // set by startConsole
}

// JSONObject is what the console takes and answers.
type JSONObject = map[string]any

func (c *Console) Post(ctx context.Context, name string, body any) *http.Response {
	c.T.Helper()
	text, ok := body.(string)
	if !ok {
		data, err := json.Marshal(body)
		if err != nil {
			c.T.Fatal(err)
		}
		text = string(data)
	}
	request, err := http.NewRequestWithContext(ctx, "POST",
		c.URL+"/console/v1/"+name, bytes.NewReader([]byte(text)))
	if err != nil {
		c.T.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	if c.Token != "" {
		request.Header.Set("Authorization", c.Token)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		c.T.Fatalf("%s: %v", name, err)
	}
	return answer
}

// Try asks an endpoint and gives its status, too.
func (c *Console) Try(name string, body any) (int, JSONObject) {
	c.T.Helper()
	return c.TryWith(context.Background(), name, body)
}

func (c *Console) TryWith(ctx context.Context, name string, body any) (int, JSONObject) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(ctx, Patience())
	defer cancel()
	answer := c.Post(ctx, name, body)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		c.T.Fatalf("%s: %v", name, err)
	}
	var out JSONObject
	if err := json.Unmarshal(text, &out); err != nil {
		c.T.Fatalf("%s: %v in %.200q", name, err, text)
	}
	return answer.StatusCode, out
}

// Ask is for what has to succeed.
func (c *Console) Ask(name string, body any) JSONObject {
	c.T.Helper()
	status, out := c.Try(name, body)
	if status != 200 {
		c.T.Fatalf("%s %v: %d %v", name, body, status, out)
	}
	return out
}
