package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"chorad.tests/console/browser"
)

// descriptors gives the file of Kubernetes' core types, made by
//
//	protoc --include_imports --descriptor_set_out=core.pb k8s.io/api/core/v1/generated.proto
func descriptors(t *testing.T) string {
	t.Helper()
	packed, err := os.Open("testdata/core.pb.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	reader, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "core.pb")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func file(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// What a kube-apiserver has written reads as its manifest: the metadata at once, the rest
// once the browser has Kubernetes' descriptors, which stay with it.
func TestPod(t *testing.T) {
	m := shared(t)
	m.put("/registry/pods/shop/web", file(t, "testdata/pod"))
	u := visit(t, m, "#/keys?in=/registry/pods/shop/")
	u.until(`/^Pod shop\/web-7d4b9c6f5-x2x8k \(\d+d \d+h old\) app=web,pod-template-hash=7d4b9c6f5$/.test(document.querySelector(".preview").innerText)`)
	u.until(`document.querySelector(".preview").offsetLeft > 100 && document.querySelector(".preview").offsetWidth > 400`)
	u.click("Table view")
	u.until(`/^web Pod shop web-7d4b9c6f5-x2x8k \d+d \d+h ago app=web,pod-template-hash=7d4b9c6f5$/
		.test(document.querySelector("#row-0").innerText.replace(/\s+/g, " "))`)
	u.click("css:#row-0")
	for _, line := range []string{"kind: Pod", "generateName: web-7d4b9c6f5-", `creationTimestamp: "2026-03-01T08:15:30Z"`, "Ask the shop's people", "Metadata only"} {
		u.see(line)
	}
	u.until(`!/spec:|registry.example/.test(document.body.innerText)`)
	u.click("How to see the other fields")
	u.see("protoc --include_imports")
	u.click("Show the other fields by number")
	u.see("2: registry.example/shop/web:1.4.2")
	u.must(u.tab.Choose("input[type=file]", descriptors(t)))
	for _, line := range []string{"containers:", "image: registry.example/shop/web:1.4.2", "cpu: 250m", "port: 9000", "phase: Running"} {
		u.see(line)
	}
	u.open("#/keys?in=/registry/pods/shop/&key=/registry/pods/shop/web")
	u.see("containers:")
	u.must(u.tab.Do(`[...document.querySelectorAll(".line")].find((one) => one.innerText.includes("9000")).click()`, nil))
	u.see(".spec.containers[1].livenessProbe.tcpSocket.port")
	m.put("/registry/pods/shop/web", strings.Replace(file(t, "testdata/pod"), "Running", "Pending", 1))
	u.to("#/history?key=/registry/pods/shop/web")
	u.until(`document.querySelector(".diff .removed")?.innerText.includes("phase: Running") && document.querySelector(".diff .added")?.innerText.includes("phase: Pending")`)
}

// Any message is read by its wire format, and by a type that was chosen for its folder.
func TestMessage(t *testing.T) {
	m := shared(t)
	m.put("/message/a/1", "\n\x03gpu\x12\x04true\x1a\nNoSchedule")
	m.put("/message/a/2", "\n\x03old\x1a\tNoExecute")
	u := visit(t, m, "#/keys?in=/message/a/&key=/message/a/1")
	u.see("1: gpu")
	u.must(u.tab.Choose("input[type=file]", descriptors(t)))
	u.until(`document.querySelector(".types select")`)
	u.must(u.tab.Do(`{
		const select = document.querySelector(".types select");
		select.value = "k8s.io.api.core.v1.Taint";
		select.dispatchEvent(new Event("change"));
	}`, nil))
	u.see("effect: NoSchedule")
	u.click("css:.item[href$='2']")
	u.see("effect: NoExecute")
	u.click("Hex")
	u.see("0a 03 6f 6c 64")
	u.open("#/keys?in=/message/a/&key=/message/a/2&as=base64")
	u.see("CgNvbGQaCU5vRXhlY3V0ZQ==")
}

// Texts are shown as what they are; the form that is chosen stays in the URL.
func TestForms(t *testing.T) {
	m := shared(t)
	m.put("/forms/yaml", "ports:\n- 80\n- 443 # by TLS\nhost: a\n")
	m.put("/forms/xml", `<a><b c="1">x</b><b><d/><d/></b></a>`)
	m.put("/forms/json", `{"a":{"b c":[1,{"d":2}]}}`)
	u := visit(t, m, "#/keys?in=/forms/&key=/forms/yaml")
	choose := func(text string) {
		t.Helper()
		u.until(`[...document.querySelectorAll(".line")].find((one) => one.innerText.includes(` + browser.Quote(text) + `))?.click() ?? true`)
	}
	u.until(`document.querySelector(".code .note")?.textContent.trim() === "# by TLS"`)
	choose("443")
	u.see(".ports[1]")
	u.to("#/keys?in=/forms/&key=/forms/xml")
	u.see(`<b c="1">x</b>`)
	choose(`<b>`)
	u.see("/a/b[2]")
	u.to("#/keys?in=/forms/&key=/forms/json")
	u.see(`"d": 2`)
	choose(`"d": 2`)
	u.see(`.a["b c"][1].d`)
	u.must(u.tab.Do(`document.querySelector(".code").focus()`, nil))
	u.press(kb.ArrowUp)
	u.until(`document.querySelector(".path code").textContent === '.a["b c"][1]'`)
	u.press(kb.ArrowLeft)
	u.see("{ … }")
	u.click("Text")
	u.see(`{"a":{"b c"`)
	u.until(`location.hash.endsWith("&as=text")`)
}

// Of 4 MB the beginning is drawn, and all of it can be downloaded.
func TestLargeValue(t *testing.T) {
	m := start(t, "--max-request-bytes", "8000000")
	value := strings.Repeat("größe ", 4<<20/8)
	m.put("/large", value)
	u := visit(t, m, "#/leases")
	dir := t.TempDir()
	u.must(u.tab.Downloads(dir))
	u.to("#/keys?key=/large")
	u.see("Showing the first 262 kB of 4.2 MB")
	u.until(`document.querySelector(".value .text").textContent.length < 256 * 1024`)
	u.until(`[...document.querySelectorAll("button")].find((one) => one.textContent === "Edit").disabled`)
	u.click("Download")
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		if len(files) == 1 {
			if text, err := os.ReadFile(files[0]); err == nil && bytes.Equal(text, []byte(value)) {
				break
			}
		}
		if time.Now().After(end) {
			t.Fatalf("not downloaded as it is: %v", files)
		}
	}
	u.click("Hex")
	u.see("67 72 c3 b6")
}
