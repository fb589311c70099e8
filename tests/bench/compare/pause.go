package main

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A timer is the kernel's, and waited for as a socket is.
type timer struct {
	fd   int
	file *os.File
}

var timers = sync.Pool{New: func() any {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC,
		unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		panic(err)
	}
	return &timer{fd, os.NewFile(uintptr(fd), "timer")}
}}

// pause sleeps to the microsecond. Go's own timers are a millisecond late,
// which is more than a put takes. And a goroutine that sleeps in a system call
// keeps its processor: with as many of them as there are cores, answers lie
// unread for up to 10 ms.
func pause(d time.Duration) {
	if d <= 0 {
		return
	}
	t := timers.Get().(*timer)
	defer timers.Put(t)
	err := unix.TimerfdSettime(t.fd, 0,
		&unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
	if err == nil {
		var count [8]byte
		_, err = t.file.Read(count[:])
	}
	if err != nil {
		panic(err)
	}
}
