package console

import (
	"fmt"
	"strings"
	"testing"
)

// The member remembers its figures: charts are there when the page opens, and go on. When
// the member dies, the page leads to another one's console, at the same place.
func TestCharts(t *testing.T) {
	members := cluster(t)
	m := members[0]
	m.put("/charts/a", "still there")
	ask := func(step, after float64) (float64, []any) {
		answer := m.call("/console/v1/samples", object{"step": step, "after": after})
		return answer["end"].(float64), answer["series"].(object)["puts"].([]any)
	}
	end, points := ask(1, 0)
	await(t, "three samples", func() bool {
		end, points = ask(1, 0)
		return len(points) >= 3
	})
	if later, rest := ask(1, end-2000); len(rest) != 2+int(later-end)/1000 {
		t.Errorf("%d points since %v, the last at %v", len(rest), end-2000, later)
	}

	u := visit(t, m, "#/cluster")
	u.expected = []string{"ERR_CONNECTION_REFUSED", "ERR_INCOMPLETE_CHUNKED_ENCODING", "ERR_CONNECTION_RESET", "ERR_EMPTY_RESPONSE", "503 (Service Unavailable)"}
	u.until(`document.querySelectorAll(".chart canvas").length === 11`)
	u.until(`/Write latency\s+p95 target 20 ms\s+p50 .*\s+p95 .*\s+p99 /.test(document.querySelector(".charts").innerText)`)
	u.until(`[...document.querySelectorAll(".chart canvas")].every((one) => one.getContext("2d").getImageData(0, 0, one.width, one.height).data.some((byte) => byte))`)
	u.until(`/used \d\d kB/.test(document.querySelector(".charts").innerText)`)
	m.put("/charts/big", strings.Repeat("some text ", 50000))
	u.until(`/used \d\d\d kB/.test(document.querySelector(".charts").innerText)`)
	u.click("6 hours")
	u.until(`location.hash.includes("span=6h")`)

	u.to("#/keys?in=/charts/&key=/charts/a")
	u.see("still there")
	m.kill()
	u.see("Switch to another member")
	u.click("m2")
	u.until(fmt.Sprintf(`location.href === %q`, members[1].console+"/#/keys?in=/charts/&key=/charts/a"))
	u.see("still there")
}

// A latency that was measured in only one second has no line, so it is drawn as a dot.
func TestChartsDrawIsolatedSample(t *testing.T) {
	m := start(t)
	m.put("/once", "v")
	u := visit(t, m, "#/cluster")
	// Axes and labels are grey; only data has a colour.
	u.until(`(() => {
		const canvas = document.querySelector("[aria-label='Write latency'] canvas");
		const { data } = canvas?.getContext("2d").getImageData(0, 0, canvas.width, canvas.height) ?? { data: [] };
		return data.some((red, i) => i % 4 === 0 && data[i + 3] > 200 && data[i + 2] - red > 100);
	})()`)
}
