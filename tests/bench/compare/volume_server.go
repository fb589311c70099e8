package main

// Serves a disk image over FUSE with the timing of a cloud volume. It runs as a child process,
// because a process that syncs or exits while it uses its own FUSE mount can deadlock.

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	volumeLatency        = 3 * time.Millisecond
	volumeBytesPerSecond = 125e6

	volumeImageName = "image"
	volumeImageFD   = 3 // inherited from the parent
)

// A volumeQueue transfers the writes one after the other, in the order of their arrival.
// The latency follows the transfer, so it overlaps with later writes.
type volumeQueue struct {
	mutex     sync.Mutex
	busyUntil time.Time
}

// admit returns the time at which a write completes.
func (q *volumeQueue) admit(now time.Time, bytes int) time.Time {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if q.busyUntil.Before(now) {
		q.busyUntil = now
	}
	q.busyUntil = q.busyUntil.Add(time.Duration(float64(bytes) * float64(time.Second) / volumeBytesPerSecond))
	return q.busyUntil.Add(volumeLatency)
}

// A volumeImage is the only file of the mount. Reads are not delayed.
type volumeImage struct {
	fs.Inode
	queue volumeQueue
	bytes int64
}

func (v *volumeImage) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(v.bytes)
	return 0
}

func (v *volumeImage) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (v *volumeImage) Read(_ context.Context, _ fs.FileHandle, into []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n, err := unix.Pread(volumeImageFD, into, offset)
	return fuse.ReadResultData(into[:max(n, 0)]), fs.ToErrno(err)
}

func (v *volumeImage) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	due := v.queue.admit(time.Now(), len(data))
	n, err := unix.Pwrite(volumeImageFD, data, offset)
	pause(time.Until(due))
	return uint32(max(n, 0)), fs.ToErrno(err)
}

// Fsync makes the kernel complete all later flushes without a request.
func (v *volumeImage) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return syscall.ENOSYS
}

// serveVolume prints a line when it has mounted dir, and returns when the mount has no user left.
func serveVolume(dir string) error {
	var stat unix.Stat_t
	if err := unix.Fstat(volumeImageFD, &stat); err != nil {
		return err
	}
	// A real volume does not wait for a CPU. This process is alone in its group.
	if err := unix.Setpriority(unix.PRIO_PGRP, 0, -20); err != nil {
		return err
	}
	// The server has as many readers as Go has processors now. A reader that waits holds its
	// processor, so more are added below, for the writes that are due.
	runtime.GOMAXPROCS(2)
	root, forever := &fs.Inode{}, 24*time.Hour
	server, err := fuse.NewServer(fs.NewNodeFS(root, &fs.Options{AttrTimeout: &forever, OnAdd: func(ctx context.Context) {
		root.AddChild(volumeImageName, root.NewPersistentInode(ctx, &volumeImage{bytes: stat.Size}, fs.StableAttr{}), false)
	}}), dir, &fuse.MountOptions{Name: "volume", DirectMountStrict: true, DisableXAttrs: true, DisableSplice: true,
		MaxWrite: 1 << 20, MaxBackground: 1024, ExtraCapabilities: fuse.CAP_ASYNC_DIO})
	if err != nil {
		return err
	}
	if server.KernelSettings().Flags64()&fuse.CAP_ASYNC_DIO == 0 {
		return errors.New("the kernel's FUSE has no asynchronous direct I/O")
	}
	runtime.GOMAXPROCS(8)
	fmt.Println("mounted")
	server.Serve()
	return nil
}
