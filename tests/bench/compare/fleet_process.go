package main

// Runs the fleet's agents in child processes, because one process may not open enough files
// for all of them. A child reads JSON from its standard input: first an agentGroup, and then
// queries. It writes an agentStatus for each query, and exits when its input is closed.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
)

// An agentGroup describes the agents of one process.
type agentGroup struct {
	First, Count  int
	Endpoints     []string
	Sources       []string // see fleetOptions
	Certificates  string   // their directory; empty without TLS
	TTL, Interval time.Duration
}

// splitAgents returns the sizes of even groups of at most 2,500. An agent has three
// connections, and may open a fourth before it has closed a broken one.
func splitAgents(agents, fileLimit int) (sizes []int) {
	most := min(2500, (fileLimit-100)/4)
	groups := (agents + most - 1) / most
	for i := range groups {
		sizes = append(sizes, (agents+i)/groups)
	}
	return sizes
}

// startAgents starts all agents at once.
func (f *fleet) startAgents(context.Context) error {
	group := agentGroup{Sources: f.sources, TTL: f.ttl, Interval: f.interval}
	for _, m := range f.cluster.members() {
		group.Endpoints = append(group.Endpoints, m.url(m.addr))
	}
	if f.cluster.certs != nil {
		group.Certificates = f.cluster.certs.dir
	}
	f.faultTime = time.Now()
	for _, group.Count = range splitAgents(f.agents, fileLimit()) {
		p, err := startAgentProcess(f.lifetime)
		if err == nil {
			f.processes = append(f.processes, p)
			err = p.input.Encode(group)
		}
		if err != nil {
			return fmt.Errorf("cannot start an agent process: %w", err)
		}
		group.First += group.Count
	}
	return nil
}

// agentsCPU omits a process that has exited. The next poll reports that.
func (f *fleet) agentsCPU() (sum time.Duration) {
	for _, p := range f.processes {
		used, _ := processCPU(p.cmd.Process.Pid)
		sum += used
	}
	return sum
}

type agentProcess struct {
	cmd    *exec.Cmd
	input  *json.Encoder
	output *json.Decoder
}

// startAgentProcess starts a child that is killed when the context ends.
func startAgentProcess(ctx context.Context) (*agentProcess, error) {
	// Unlike its path, this name still works if the program is rebuilt during a run.
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-agent-process")
	cmd.Stderr = os.Stderr
	// In its own group, it does not get the terminal's interrupt before the benchmark does.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	return &agentProcess{cmd, json.NewEncoder(input), json.NewDecoder(output)}, cmd.Start()
}

func (p *agentProcess) poll(q agentQuery) (s agentStatus, err error) {
	if err = p.input.Encode(q); err == nil {
		err = p.output.Decode(&s)
	}
	if err != nil {
		err = fmt.Errorf("an agent process has exited: %w", err)
	}
	return s, err
}

func (p *agentProcess) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// serveAgents is the main function of a child.
func serveAgents() error {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var group agentGroup
	if err := input.Decode(&group); err != nil {
		return err
	}
	agents, err := group.start()
	for err == nil {
		var q agentQuery
		if err = input.Decode(&q); err == nil {
			var sum agentStatus
			for _, a := range agents {
				sum.add(a.status(q, len(group.Endpoints), time.Now()))
			}
			err = output.Encode(sum)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func fleetKey(i int) string { return fmt.Sprintf("%s%06d/health", fleetAgentsPrefix, i) }

// dialFrom makes a client connect from this local address.
func dialFrom(source string) grpc.DialOption {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	// Otherwise bind chooses the port, and its search slows down with thousands of connections.
	dialer.Control = func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
		})
	}
	return grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})
}

func (g agentGroup) start() (agents []*fleetAgent, err error) {
	config := clientv3.Config{Endpoints: g.Endpoints, Logger: zap.NewNop()}
	if g.Certificates != "" {
		if config.TLS, err = loadClientTLS(g.Certificates); err != nil {
			return nil, err
		}
	}
	for i := range g.Count {
		a := &fleetAgent{key: fleetKey(g.First + i)}
		agents = append(agents, a)
		config.DialOptions = []grpc.DialOption{grpc.WithStatsHandler(a)}
		if len(g.Sources) > 0 {
			config.DialOptions = append(config.DialOptions, dialFrom(g.Sources[(g.First+i)%len(g.Sources)]))
		}
		// Each client is created concurrently, so that the first handshakes do not delay the later agents.
		go func(config clientv3.Config) {
			client, err := clientv3.New(config)
			if err != nil {
				fmt.Fprintln(os.Stderr, "error: cannot create an agent's client:", err)
				os.Exit(1)
			}
			a.run(client, g.TTL, g.Interval)
		}(config)
	}
	return agents, nil
}
