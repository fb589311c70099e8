package tlsswitch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

func TestOnForgottenAndOff(t *testing.T) {
	l := newLab(t, "", "", "")
	l.write(l.Members[0])
	l.Kill()
	l.launchWithTLS(l.Members...)
	l.write(l.Members[1])
	l.awaitSwitch()

	l.restartPlain()
	for _, s := range l.Members {
		s.AwaitLog(t, "its peer listener does not match its registered peer URL")
	}
	if page := readyz(l.Members[0]); !strings.Contains(page, "docker-compose.tls.yml") {
		t.Errorf("/readyz without the TLS settings: %s", page)
	}
	l.Kill()
	l.launchWithTLS(l.Members...)
	l.write(l.Members[2])

	harness.Must(t, l.WaitReady())
	for _, s := range l.Members {
		l.register(s, s.PeerURL)
	}
	for _, s := range l.Members {
		s.AwaitLog(t, "peer URL differs from the registered one")
	}
	l.expectHTTPS(0)
	l.restartPlain()
	l.verify()
}

func TestOneAtATime(t *testing.T) {
	l := newLab(t, "", "", "")
	for i, s := range l.Members {
		l.stop()
		s.Shutdown(t)
		l.write(l.Members[(i+1)%3])
		l.launchWithTLS(s)
		awaitReadyz(t, s)
	}
	l.awaitSwitch()
	l.verify()
}

func TestCrashAfterFirstUpdate(t *testing.T) {
	l := newLab(t, "", "", "")
	l.Kill()
	l.launchWithTLS(l.Members...)
	l.write(l.Members[0])
	harness.Await(t, "the first update", func() bool { return strings.Contains(memberList(l.Members[0]), "https://") })
	l.Kill()
	l.launch(l.Members...)
	l.write(l.Members[0])
	l.awaitSwitch()
	l.verify()
}

func TestWrongCertificateKeepsURL(t *testing.T) {
	l := newLab(t, "", "", "")
	wrong := l.Members[2]
	l.write(l.Members[0])
	wrong.Kill()
	l.useTLS(wrong, makeCerts(t))
	l.launch(wrong)
	wrong.AwaitLog(t, delayedLog)
	l.expectHTTPS(0)

	for _, s := range l.Members[:2] {
		s.Kill()
	}
	before := len(l.Members[0].Log())
	l.launchWithTLS(l.Members[:2]...)
	l.write(l.Members[0])
	awaitHTTPS(t, l.Members[0], l.Members[:2]...)
	l.Members[0].AwaitLog(t, "certificate signed by unknown authority")
	l.expectHTTPS(2)
	// The dials alternate between this error and that of plain text, ten times per second.
	repeated := regexp.MustCompile("could not open a TCP stream.*unknown authority")
	if n := len(repeated.FindAllString(l.Members[0].Log()[before:], -1)); n > 8 {
		t.Errorf("one failure was logged %d times", n)
	}

	wrong.Kill()
	l.launchWithTLS(wrong)
	l.awaitSwitch()
	l.verify()
}

func TestMemberIsDownOrEmpty(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"down", "empty", "empty and first", "empty and last"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "", "", "")
			late := l.Members[2]
			l.write(l.Members[0])
			l.Kill()
			if name != "down" {
				harness.Must(t, os.RemoveAll(late.DataDir))
			}
			if name == "empty and first" {
				before := len(late.Log())
				l.launchWithTLS(late)
				harness.Await(t, "the founding", func() bool {
					return strings.Contains(late.Log()[before:], "added remote peer")
				})
			}
			l.launchWithTLS(l.Members[:2]...)
			if name == "empty" {
				l.launchWithTLS(late)
			}
			l.write(l.Members[0])
			awaitHTTPS(t, l.Members[0], l.Members[:2]...)
			if !late.Alive() {
				l.launchWithTLS(late)
			}
			l.awaitSwitch()
			l.verify()
		})
	}
}

// The server log must name the lost quorum, not the scheme of the URL.
func TestTwoVolumesAreLost(t *testing.T) {
	l := newLab(t, "", "", "")
	survivor := l.Members[0]
	survivor.Etcdctl("put", "key", "kept").Expect(t, 0, "OK")
	l.Kill()
	for _, s := range l.Members[1:] {
		harness.Must(t, os.RemoveAll(s.DataDir))
	}
	l.launchWithTLS(l.Members...)
	survivor.AwaitLog(t, "the cluster may have lost its quorum")
	l.Kill()
	harness.Run(t, survivor.Binary, "recover", "apply", "--data-dir", survivor.DataDir, "--confirm").Expect(t, 0, "")
	l.launch(l.Members...)
	l.awaitSwitch()
	l.Members[2].Etcdctl("get", "key").Expect(t, 0, "kept")
}

// The new member replays entries with http URLs, and its settings derive other IDs.
func TestVolumeIsLostAfterwards(t *testing.T) {
	l := newLab(t, "", "", "")
	l.Kill()
	l.launchWithTLS(l.Members...)
	l.write(l.Members[0])
	l.awaitSwitch()
	lost := l.Members[2]
	lost.Kill()
	harness.Must(t, os.RemoveAll(lost.DataDir))
	l.launch(lost)
	lost.AwaitLog(t, "rejoined the cluster")
	l.awaitSwitch()
	l.verify()
}

// A member that has reached a peer with TLS does not follow it back to plain text.
func TestNoDowngrade(t *testing.T) {
	l := newLab(t, "", "", "")
	peer := l.Members[1]
	l.Kill()
	// This peer keeps its http URL, because it does not advertise the other one.
	l.useTLS(peer, l.certs)
	peer.AddArgs("--initial-advertise-peer-urls", peer.PeerURL)
	l.launch(peer)
	l.launchWithTLS(l.Members[0])
	awaitHTTPS(t, l.Members[0], l.Members[0])
	peer.Kill()
	listener, err := loopback.Listen(strings.TrimPrefix(peer.PeerURL, "http://"))
	harness.Must(t, err)
	defer listener.Close()
	deadline := time.Now().Add(harness.Patience())
	defer time.AfterFunc(time.Until(deadline), func() { listener.Close() }).Stop()
	for handshakes := 0; handshakes < 100; {
		conn, err := listener.Accept()
		harness.Must(t, err)
		harness.Must(t, conn.SetDeadline(deadline))
		first := make([]byte, 1)
		n, _ := conn.Read(first)
		conn.Close()
		if n == 1 && first[0] != 0x16 {
			t.Fatalf("a connection begins with %q instead of a TLS handshake", first)
		}
		handshakes += n
	}
}

// The restore's flags are those from before the switch too.
func TestRestoreWithHTTPURLs(t *testing.T) {
	l := newLab(t, "", "", "")
	l.write(l.Members[0])
	l.verify()
	file := filepath.Join(harness.TempDir(t), "backup.db")
	l.Members[0].Etcdctl("snapshot", "save", file).Expect(t, 0, "")
	l.Kill()
	for _, s := range l.Members {
		harness.Must(t, os.RemoveAll(s.DataDir))
		harness.Run(t, s.Binary, "snapshot", "restore", file, "--name", s.Name, "--data-dir", s.DataDir,
			"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	}
	l.launchWithTLS(l.Members...)
	l.awaitSwitch()
	l.verify()
}

func TestSingleMember(t *testing.T) {
	l := newLab(t, "")
	l.write(l.Members[0])
	l.Kill()
	l.launchWithTLS(l.Members...)
	l.Members[0].AwaitLog(t, registeredLog)
	l.expectHTTPS(1)
	l.verify()
}
