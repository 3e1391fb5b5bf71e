// The main program for every Go client. tests/src/peers/releases/mod.rs describes the arguments.
//
// It is built with a client's client.go, and with the files named after the steps that the release has.
package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

const count = 100

var (
	plainAddress = os.Args[1]
	scramAddress = os.Args[2]
	// Each file adds its steps. A step panics if it fails.
	steps = map[string]func(topic string){}
)

func main() {
	for _, job := range os.Args[3:] {
		topic, step, _ := strings.Cut(job, "/")
		steps[step](topic)
		fmt.Println("ok", job)
	}
}

func numbers() (all []string) {
	for number := range count {
		all = append(all, strconv.Itoa(number))
	}
	return all
}

func expectNumbers(values []string) {
	if !slices.Equal(values, numbers()) {
		panic(fmt.Sprint("read ", values))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
