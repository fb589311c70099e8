package helm

// Checks the minimal image.

import (
	"strconv"
	"testing"
)

func TestMinimalImageSize(t *testing.T) {
	size, err := strconv.Atoi(docker(t, "image", "inspect", "-f", "{{.Size}}", image))
	must(t, err)
	t.Logf("%d bytes", size)
	if size > 50e6 {
		t.Error("the image is larger than 50 MB")
	}
}

func TestLicencesAreShipped(t *testing.T) {
	if readFile(t, chartDir+"/LICENSE") != readFile(t, "../../LICENSE") {
		t.Error("copy LICENSE to the chart")
	}
	container := docker(t, "create", image)
	t.Cleanup(func() { docker(t, "rm", container) })
	for _, file := range []string{"doc/chorad/copyright", "doc/libc6/copyright", "common-licenses/Apache-2.0"} {
		docker(t, "cp", container+":/usr/share/"+file, t.TempDir())
	}
}
