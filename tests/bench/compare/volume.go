package main

// Mounts a model of a cloud volume: ext4 on a loop device, whose image volume_server.go serves.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// mountVolume mounts an empty volume. Its image is in memory, so the machine's disk does not
// affect it. Call unmount once no process uses the directory.
func mountVolume(ctx context.Context, dir string, bytes int64) (unmount func(), err error) {
	image, err := newVolumeImage(ctx, bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot create the volume's image: %w", err)
	}
	defer image.Close()
	fuseDir := dir + ".fuse"
	if err := os.Mkdir(fuseDir, 0o700); err != nil {
		return nil, err
	}
	awaitServer, err := startVolumeServer(fuseDir, image)
	if err == nil {
		err = mountDirect(filepath.Join(fuseDir, volumeImageName), dir)
	}
	// The loop device is now the only user of the FUSE mount. Unmounting dir therefore
	// frees the device, and makes the server exit.
	_ = unix.Unmount(fuseDir, unix.MNT_DETACH)
	_ = os.Remove(fuseDir)
	if err != nil {
		awaitServer()
		return nil, fmt.Errorf("cannot mount the volume (it needs root, /dev/fuse and loop devices): %w", err)
	}
	return func() {
		_ = unix.Unmount(dir, unix.MNT_DETACH)
		awaitServer()
	}, nil
}

func newVolumeImage(ctx context.Context, bytes int64) (*os.File, error) {
	fd, err := unix.MemfdCreate("volume", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	image := os.NewFile(uintptr(fd), "volume")
	if err = image.Truncate(bytes); err == nil {
		err = formatExt4(ctx, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd))
	}
	if err != nil {
		_ = image.Close()
		return nil, err
	}
	return image, nil
}

// startVolumeServer returns a function that waits for the server's exit, even after an error.
func startVolumeServer(dir string, image *os.File) (await func(), err error) {
	cmd := exec.Command("/proc/self/exe", "-volume-server", dir)
	cmd.ExtraFiles, cmd.Stderr = []*os.File{image}, os.Stderr
	// The terminal's SIGINT must not reach the server, which the unmount still needs.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return func() {}, err
	}
	if _, err = bufio.NewReader(out).ReadString('\n'); err != nil {
		err = errors.New("its server has exited")
	}
	return func() {
		// A copy of the mount in another namespace would keep the server running.
		defer time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
	}, err
}

// mountDirect mounts an image through a loop device with direct I/O, which keeps many
// requests in flight. The kernel frees the device when it has no user.
func mountDirect(image, dir string) error {
	file, err := unix.Open(image, unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(file)
	device, err := attachLoopDevice(file)
	for tries := 0; errors.Is(err, unix.EBUSY) && tries < 10; tries++ {
		device, err = attachLoopDevice(file) // another process took the free device
	}
	if err != nil {
		return err
	}
	defer device.Close()
	info, err := unix.IoctlLoopGetStatus64(int(device.Fd()))
	if err == nil && info.Flags&unix.LO_FLAGS_DIRECT_IO == 0 {
		err = errors.New("the loop device does not use direct I/O")
	}
	if err != nil {
		return err
	}
	return unix.Mount(device.Name(), dir, "ext4", 0, "")
}

func attachLoopDevice(file int) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	free, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	device, err := os.OpenFile(fmt.Sprint("/dev/loop", free), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlLoopConfigure(int(device.Fd()), &unix.LoopConfig{Fd: uint32(file), Size: 512,
		Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO}}); err != nil {
		_ = device.Close()
		return nil, err
	}
	return device, nil
}
