package main

// Gives a member a disk like a cloud volume, and counts what the members write.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const cloudDiskBytes = 2 << 30

// A diskKind describes each member's disk. The zero value is the machine's own disk.
type diskKind struct {
	isLoop          bool  // a file system of its own, on a device without a limit
	writesPerSecond int   // a file system of its own, on a device with this limit
	volumeBytes     int64 // a file system of its own, on a cloud volume of this size
	syncDelay       time.Duration
	firstOnly       bool // the other members use the machine's own disk
}

// attach prepares the member's directory. The result undoes that, once the member has exited.
func (k diskKind) attach(ctx context.Context, s *server) (detach func(), err error) {
	if k.syncDelay > 0 {
		// With -D, the member keeps its process ID. With --seccomp-bpf, only syncs stop it.
		s.prefix = []string{"strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
			"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", k.syncDelay.Microseconds())}
	}
	if k.volumeBytes > 0 {
		return mountVolume(ctx, s.dir, k.volumeBytes)
	}
	if !k.isLoop && k.writesPerSecond == 0 {
		return func() {}, nil
	}
	if err := mountLoopDevice(ctx, s.dir); err != nil {
		return nil, fmt.Errorf("cannot mount a loop device (run as root): %w", err)
	}
	var limit cgroup
	detach = func() {
		limit.remove()
		_ = unix.Unmount(s.dir, unix.MNT_DETACH)
	}
	// The server log stays on the machine's disk, so that it does not count as written data.
	err = os.Symlink(s.dir+".log", filepath.Join(s.dir, "log"))
	var device string
	if err == nil {
		device, err = deviceOf(s.dir)
	}
	if err == nil && k.writesPerSecond > 0 {
		limit, err = newWriteCgroup(filepath.Base(s.dir), device, k.writesPerSecond)
	}
	if err != nil {
		detach()
		return nil, err
	}
	s.prefix = limit.wrap(s.prefix)
	return detach, nil
}

// mountLoopDevice mounts a new ext4 file system. Unmounting it frees the device and its file.
func mountLoopDevice(ctx context.Context, dir string) error {
	image := dir + ".img"
	defer os.Remove(image)
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, cloudDiskBytes))
	if err == nil {
		err = formatExt4(ctx, image)
	}
	if err == nil {
		_, err = run(ctx, "mount", "-o", "loop", image, dir)
	}
	return err
}

func formatExt4(ctx context.Context, image string) error {
	// Lazy initialization would write in the background during the measurement.
	_, err := run(ctx, "mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
	return err
}

// syncFileSystem makes everything durable in the file system that holds a directory.
func syncFileSystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Syncfs(int(file.Fd()))
}

// deviceOf returns the block device that holds a directory, as MAJOR:MINOR.
func deviceOf(dir string) (string, error) {
	var stat unix.Stat_t
	err := unix.Stat(dir, &stat)
	return fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)), err
}

// diskCounts are sums over the members.
type diskCounts struct{ syncs, bytes float64 }

// countWrites returns the members' WAL syncs, and the bytes written to their devices. On the
// machine's own disk, these include the writes of other programs.
func (s *server) countWrites(ctx context.Context) (sum diskCounts, err error) {
	counted := map[string]bool{}
	for _, m := range s.members() {
		syncs, err1 := m.metric(ctx, "etcd_disk_wal_fsync_duration_seconds_count")
		device, err2 := deviceOf(m.dir)
		if err := errors.Join(err1, err2); err != nil {
			return sum, err
		}
		sum.syncs += syncs
		if !counted[device] {
			sum.bytes += bytesWritten(device)
		}
		counted[device] = true
	}
	return sum, nil
}

// bytesWritten returns 0 for a file system that has no block device of its own.
func bytesWritten(device string) float64 {
	const sectorsField, sectorBytes = 6, 512
	text, _ := os.ReadFile("/sys/dev/block/" + device + "/stat")
	fields := strings.Fields(string(text))
	if len(fields) <= sectorsField {
		return 0
	}
	sectors, _ := strconv.ParseFloat(fields[sectorsField], 64)
	return sectors * sectorBytes
}
