package harness

// Runs `chorad doctor`, and matches its findings.

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

type Finding struct{ Severity, Check, Member, Problem, Remedy, Command string }

type Diagnosis struct {
	Findings []Finding
	Skipped  []struct{ Check, Reason string }
	Code     int
}

// AwaitFinding returns the first diagnosis that has the pattern of diagnosis.want.
func AwaitFinding(t *testing.T, pattern string, args ...string) (d Diagnosis) {
	t.Helper()
	if !PollDoctor(func() bool {
		d = Diagnose(t, args...)
		return d.Has(pattern)
	}) {
		t.Fatalf("no finding matches %q: %+v", pattern, d)
	}
	return d
}

func DoctorArgs(args ...string) []string {
	return append([]string{"doctor", "--dial-timeout", "60s",
		"--command-timeout", "60s"}, args...)
}

func Diagnose(t *testing.T, args ...string) (d Diagnosis) {
	t.Helper()
	got := RunChorad(t, DoctorArgs(append(args, "-w", "json")...)...)
	if err := json.Unmarshal([]byte(got.Stdout), &d); err != nil {
		t.Fatalf("doctor %v: %+v", args, got)
	}
	d.Code = got.Code
	return d
}

// PollDoctor is harness.Eventually with a longer pause, because each poll starts a
// process or fetches every member's metrics.
func PollDoctor(holds func() bool) bool {
	return Eventually(Patience(), func() bool {
		if holds() {
			return true
		}
		time.Sleep(200 * time.Millisecond)
		return false
	})
}

// Has takes a pattern for "SEVERITY CHECK MEMBER: PROBLEM $ COMMAND".
func (d Diagnosis) Has(pattern string) bool {
	return slices.ContainsFunc(d.Findings, func(f Finding) bool {
		return regexp.MustCompile(pattern).MatchString(fmt.Sprintf("%s %s %s: %s $ %s",
			f.Severity, f.Check, f.Member, f.Problem, f.Command))
	})
}

func (d Diagnosis) Want(t *testing.T, code int, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !d.Has(pattern) {
			t.Errorf("no finding matches %q: %+v", pattern, d)
		}
	}
	if d.Code != code {
		t.Errorf("exit code %d, want %d: %+v", d.Code, code, d)
	}
}

func (d Diagnosis) WantSkipped() string {
	var checks []string
	for _, s := range d.Skipped {
		checks = append(checks, s.Check)
	}
	return strings.Join(checks, " ")
}
