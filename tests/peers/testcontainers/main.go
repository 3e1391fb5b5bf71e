// Starts an image with the Kafka module of Testcontainers, and runs a shell script with the broker's address as $0.
//
// Usage: peer IMAGE SCRIPT
package main

import (
	"context"
	"log"
	"os"
	"os/exec"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	container, err := kafka.Run(ctx, os.Args[1], kafka.WithClusterID("test-cluster"))
	check(err)
	brokers, err := container.Brokers(ctx)
	check(err)
	script := exec.Command("sh", "-ec", os.Args[2], brokers[0])
	script.Stdout, script.Stderr = os.Stdout, os.Stderr
	check(script.Run())
	check(container.Terminate(ctx))
}
