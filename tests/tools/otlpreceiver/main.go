// Command otlpreceiver runs the OpenTelemetry collector's OTLP/gRPC receiver for the
// tracing tests. It prints each batch of spans as one line of OTLP JSON.
//
// Usage: otlpreceiver ADDRESS
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	tracenoop "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
)

type host struct{}

func (host) GetExtensions() map[component.ID]component.Component { return nil }

func printSpans(_ context.Context, traces ptrace.Traces) error {
	line, err := (&ptrace.JSONMarshaler{}).MarshalTraces(traces)
	if err == nil {
		_, err = fmt.Printf("%s\n", line)
	}
	return err
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: otlpreceiver ADDRESS")
	}
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig().(*otlpreceiver.Config)
	config.Protocols.GRPC.GetOrInsertDefault().NetAddr.Endpoint = os.Args[1]
	settings := receiver.Settings{ID: component.NewID(factory.Type()),
		TelemetrySettings: component.TelemetrySettings{Logger: zap.NewNop(),
			TracerProvider: tracenoop.NewTracerProvider(),
			MeterProvider:  metricnoop.NewMeterProvider()}}
	printer, err := consumer.NewTraces(printSpans)
	if err != nil {
		log.Fatal(err)
	}
	traces, err := factory.CreateTraces(context.Background(), settings, config, printer)
	if err != nil {
		log.Fatal(err)
	}
	if err := traces.Start(context.Background(), host{}); err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening")
	select {}
}
