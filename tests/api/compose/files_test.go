package compose

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// TestOneBuildPerTag checks each overlay alone, and all together. Compose 2 builds all
// services at once, and two builds of one tag collide.
func TestOneBuildPerTag(t *testing.T) {
	withPrograms(t, func(t *testing.T, c *checkout) {
		c.publish()
		c.clone()
		c.shell("touch s3.env; echo CHORAD_S3_URL=s3://example >>.env")
		overlays, err := filepath.Glob(filepath.Join(c.dir, "docker-compose.*.yml"))
		harness.Must(t, err)
		for _, files := range append(overlays, strings.Join(overlays, ":")) {
			config := c.shell("COMPOSE_FILE=docker-compose.yml:" + files + " docker compose config")
			config = regexp.MustCompile(`(?ms)^x-.*`).ReplaceAllString(config, "")
			if builds := strings.Count(config, "dockerfile: docker/Dockerfile"); builds != 1 {
				t.Errorf("with %s, %d services build the image", files, builds)
			}
		}
	}, compose2)
}

func TestPageHasTheDoctorsSections(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(filepath.Join(harness.Root(), path))
		harness.Must(t, err)
		return string(text)
	}
	source, page := read("src/ops/doctor/compose_remedy.c"), read("docs/compose.md")
	sections := regexp.MustCompile(`"([^"]+)"},`).FindAllStringSubmatch(source, -1)
	if tasks := strings.Count(source, "[COMPOSE_"); len(sections) != tasks {
		t.Fatalf("found %d sections for %d tasks", len(sections), tasks)
	}
	for _, section := range sections {
		if !regexp.MustCompile(`(?m)^###? ` + regexp.QuoteMeta(section[1]) + `$`).MatchString(page) {
			t.Errorf("the page has no section %q", section[1])
		}
	}
}
