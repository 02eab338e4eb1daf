// OpenTelemetry's HEC receiver, with acknowledgements, on the address given. It prints each event as a line of JSON.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/ackextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/splunkhecreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
)

type host map[component.ID]component.Component

func (h host) GetExtensions() map[component.ID]component.Component { return h }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func show(_ context.Context, logs plog.Logs) error {
	for _, resource := range logs.ResourceLogs().All() {
		for _, scope := range resource.ScopeLogs().All() {
			for _, record := range scope.LogRecords().All() {
				must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
					"event":    record.Body().AsRaw(),
					"nanos":    uint64(record.Timestamp()),
					"fields":   record.Attributes().AsRaw(),
					"metadata": resource.Resource().Attributes().AsRaw(),
				}))
			}
		}
	}
	return nil
}

func main() {
	ctx, quiet := context.Background(), componenttest.NewNopTelemetrySettings()
	acks, hec := ackextension.NewFactory(), splunkhecreceiver.NewFactory()
	id := component.NewID(acks.Type())
	ledger := must(acks.Create(ctx, extension.Settings{ID: id, TelemetrySettings: quiet}, acks.CreateDefaultConfig()))
	config := hec.CreateDefaultConfig().(*splunkhecreceiver.Config)
	config.ServerConfig.NetAddr.Endpoint = os.Args[1]
	config.Ack.Extension = &id
	settings := receiver.Settings{ID: component.NewID(hec.Type()), TelemetrySettings: quiet}
	server := must(hec.CreateLogs(ctx, settings, config, must(consumer.NewLogs(show))))
	must(0, server.Start(ctx, host{id: ledger}))
	must(os.Stderr.WriteString("ready\n"))
	must(io.Copy(io.Discard, os.Stdin))
}
