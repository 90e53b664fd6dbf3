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

// question has the fields of all questions.
type question struct {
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
	questions := bufio.NewScanner(os.Stdin)
	load := &load{}
	for questions.Scan() {
		var asked question
		err := json.Unmarshal(questions.Bytes(), &asked)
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

func (load *load) answer(asked question) (any, error) {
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
		return nil, fmt.Errorf("unknown question %q", asked.Type)
	}
}
