package console

import "testing"

// The Cluster page shows a finding with its remedy until the problem is gone.
func TestDiagnosis(t *testing.T) {
	m := start(t)
	u := visit(t, m, "#/cluster")
	u.see("Continuous backup is disabled on 1 of 1 members")
	alarm := object{"action": "ACTIVATE", "alarm": "NOSPACE",
		"memberID": m.call("/console/v1/session", object{})["member"]}
	m.call("/v3/maintenance/alarm", alarm)
	u.until(`/^Critical\s+alarms: .*etcdctl alarm disarm/s.test(document.querySelector(".doctor li").innerText)`)
	shoot(u, "findings")
	alarm["action"] = "DEACTIVATE"
	m.call("/v3/maintenance/alarm", alarm)
	u.until(`!document.querySelector(".doctor").innerText.includes("NOSPACE")`)
}
