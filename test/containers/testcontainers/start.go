// Takes an image. Prints the bootstrap address, and leaves the container running.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	container, err := kafka.Run(context.Background(), os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	brokers, err := container.Brokers(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(brokers[0])
}
