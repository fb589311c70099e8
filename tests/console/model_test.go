package console

import (
	"os"
	"os/exec"
	"testing"

	"chorad.tests/console/browser"
)

// runModel runs a script that uses check.js in an empty tab, and reports its failures.
func runModel(t *testing.T, file string) {
	t.Parallel()
	esbuild := exec.Command("esbuild", file, "--bundle", "--format=iife", "--target=es2022", "--log-level=warning")
	esbuild.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs")
	esbuild.Stderr = os.Stderr
	script, err := esbuild.Output()
	if err != nil {
		t.Fatal(err)
	}
	tab, err := browser.Open(chromium, usual)
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Close()
	if err := tab.Do(string(script)+"\n;checked.catch((error) => [error.stack]).then((all) => { globalThis.failures = all; })", nil); err != nil {
		t.Fatal(err)
	}
	err = tab.Until("globalThis.failures")
	var failures []string
	if err == nil {
		err = tab.Do("failures", &failures)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, failure := range failures {
		t.Error(failure)
	}
}

func TestImportFiles(t *testing.T) { runModel(t, "model_import.js") }

func TestJSONValues(t *testing.T) { runModel(t, "model_json.js") }

func TestChartSmoothing(t *testing.T) { runModel(t, "model_charts.js") }

func TestTableColumns(t *testing.T) { runModel(t, "model_table.js") }

func TestLiveResumes(t *testing.T) { runModel(t, "model_live.js") }

func TestCertificateRecords(t *testing.T) { runModel(t, "model_applications.js") }
