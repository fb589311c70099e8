package console

import (
	"fmt"
	"testing"
)

// Services register what they can do: a row each, sorted by what is in their values, as
// it changes.
func TestTable(t *testing.T) {
	m := shared(t)
	for i := 0; i < 120; i += 40 {
		puts := []object{}
		for j := i; j < i+40; j++ {
			for key, value := range map[string]string{
				"metadata": fmt.Sprintf(`{"dc_title":"Service %d","dc_description":"It does, and more","size":1234567890123456789%d}`, j, j%10),
				"version":  fmt.Sprintf("1.%d.0", 200-j),
				"type":     []string{"service", "pattern"}[j%2],
			} {
				puts = append(puts, object{"request_put": object{"key": encode(fmt.Sprintf("/table/ns%03d/%s", j, key)), "value": encode(value)}})
			}
		}
		m.call("/v3/kv/txn", object{"success": puts})
	}
	m.put("/table/alone", `{"dc_title":"no folder"}`)
	u := visit(t, m, "#/keys?in=/table/")
	u.see("121 rows")
	u.click("Table view")
	u.see("121 rows")
	u.see("Service 3")
	u.see("12345678901234567893")
	u.click("version")
	first := `document.querySelector("#row-0").innerText.replace(/\s+/g, " ")`
	u.until(first + `.includes("ns119/ ")`)
	u.click("version ↑")
	u.until(first + `.includes("ns000/ ")`)
	m.put("/table/ns077/version", "7.0.0")
	u.until(first + `.includes("ns077/ ") && ` + first + `.includes("7.0.0")`)
	m.call("/v3/kv/deleterange", object{"key": encode("/table/ns077/"), "range_end": encode("/table/ns0770")})
	u.see("120 rows")
	u.click("Columns…")
	u.click("type")
	u.click("Apply")
	u.until(`![...document.querySelectorAll(".heads a")].some((one) => one.textContent === "type")`)
	// The same view by its URL alone.
	place := ""
	u.must(u.tab.Do("location.hash", &place))
	u.open(place)
	u.until(first + `.includes("ns000/ ") && !` + first + `.includes("service")`)
	u.click("css:#row-0")
	u.see("3 keys")
}
