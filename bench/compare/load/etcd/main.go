// Package main loads etcd through its own client for Go. It answers the requests of
// requests.ts, one line of JSON each.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

// request has the fields of all requests.
type request struct {
	Type        string
	Ports       []int
	Connections int
	Operation   string
	ValueBytes  int
	Outstanding int
	Seconds     float64
	Znodes      int
}

func main() {
	answers := json.NewEncoder(os.Stdout)
	requests := bufio.NewScanner(os.Stdin)
	load := &load{}
	for requests.Scan() {
		var asked request
		err := json.Unmarshal(requests.Bytes(), &asked)
		if err != nil {
			log.Fatalln(err)
		}
		answer, err := load.answer(asked)
		if err != nil {
			log.Fatalln(asked.Type, "failed:", err)
		}
		if err := answers.Encode(answer); err != nil {
			log.Fatalln(err)
		}
	}
}

func (load *load) answer(asked request) (any, error) {
	switch asked.Type {
	case "connect":
		return "connected", load.connect(asked.Ports, asked.Connections)
	case "run":
		return load.run(asked)
	case "watch":
		return load.watch()
	case "fill":
		return "filled", load.fill(asked.Znodes)
	case "first-write":
		return "written", firstWrite(asked.Ports)
	default:
		return nil, fmt.Errorf("unknown request %q", asked.Type)
	}
}
