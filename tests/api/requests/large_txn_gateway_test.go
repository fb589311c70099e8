package requests

import (
	"encoding/json"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// The gateway converts the ranges of a transaction in parts, inside nested messages.
func TestGatewayLargeTxn(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	post := func(path, body string, into any) {
		t.Helper()
		response, err := s.HTTP(harness.Patience()).Post("http://"+harness.ClientAddress(s.Server)+path,
			"application/json", strings.NewReader(body))
		harness.RequireOK(t, response, err)
		defer response.Body.Close()
		harness.RequireOK(t, path, json.NewDecoder(response.Body).Decode(into))
	}
	type ranged struct {
		Kvs   json.RawMessage
		Count int `json:",string"`
	}
	const keys = `{"key":"YS8=","range_end":"YTA="}`
	var plain ranged
	var txn struct {
		Responses []struct {
			Range ranged `json:"response_range"`
		}
	}
	post("/v3/kv/range", keys, &plain)
	post("/v3/kv/txn", `{"success":[{"request_range":`+keys+`},{"request_range":`+keys+`}]}`, &txn)
	if plain.Count != largeKeys || len(txn.Responses) != 2 {
		t.Fatalf("%d keys and %d responses", plain.Count, len(txn.Responses))
	}
	for i, r := range txn.Responses {
		if r.Range.Count != largeKeys || string(r.Range.Kvs) != string(plain.Kvs) {
			t.Errorf("response %d differs from the plain range", i)
		}
	}
}
