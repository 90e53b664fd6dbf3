package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// turn is the result of one turn. The first tenth of the time is warm-up, and not counted.
type turn struct {
	PerSecond float64 `json:"perSecond"`
	P50Ms     float64 `json:"p50Ms"`
	P99Ms     float64 `json:"p99Ms"`
	Errors    int     `json:"errors"`
	Answers   int     `json:"answers"`
}

// caller sends one request after the other.
type caller struct {
	tookMs          []float64
	answers, errors int
}

func value(length int) string {
	return strings.Repeat("a", length)
}

func milliseconds(took time.Duration) float64 {
	return float64(took) / float64(time.Millisecond)
}

func (load *load) run(asked request) (turn, error) {
	content := value(asked.ValueBytes)
	if err := load.prepare(asked.Operation, content); err != nil {
		return turn{}, err
	}
	begun := time.Now()
	seconds := time.Duration(asked.Seconds * float64(time.Second))
	warm := begun.Add(seconds / 10)
	end := warm.Add(seconds)
	callers := make([]caller, len(load.clients)*asked.Outstanding)
	var running sync.WaitGroup
	for index := range callers {
		connection := index % len(load.clients)
		// Callers that start with different numbers do not all write at the same time.
		request, err := load.requests(asked.Operation, connection, index, content)
		if err != nil {
			return turn{}, err
		}
		running.Add(1)
		go func() {
			defer running.Done()
			callers[index].call(request, warm, end)
		}()
	}
	running.Wait()
	return summary(callers, asked.Seconds), nil
}

// prepare creates the keys that the operation reads.
func (load *load) prepare(operation, content string) error {
	switch {
	case operation == load.prepared:
		return nil
	case operation == "children":
		if err := load.fill(childrenPerParent); err != nil {
			return err
		}
	default:
		err := forEach(len(load.clients), func(index int) error {
			_, err := load.clients[index].Put(context.Background(), keyOf(index), content)
			return err
		})
		if err != nil {
			return err
		}
	}
	load.prepared = operation
	return nil
}

// keyOf returns the key of a connection.
func keyOf(connection int) string {
	return fmt.Sprintf("/bench-%03d", connection)
}

func (caller *caller) call(request func() error, warm, end time.Time) {
	for {
		begun := time.Now()
		if !begun.Before(end) {
			return
		}
		err := request()
		now := time.Now()
		caller.answers++
		if err != nil {
			caller.errors++
		}
		if !now.Before(warm) && now.Before(end) {
			caller.tookMs = append(caller.tookMs, milliseconds(now.Sub(begun)))
		}
	}
}

func summary(callers []caller, seconds float64) turn {
	var all []float64
	var result turn
	for _, one := range callers {
		all = append(all, one.tookMs...)
		result.Errors += one.errors
		result.Answers += one.answers
	}
	slices.Sort(all)
	if len(all) > 0 {
		result.P50Ms = all[len(all)/2]
		result.P99Ms = all[len(all)*99/100]
	}
	result.PerSecond = float64(len(all)) / seconds
	return result
}

// requests returns a function that sends the next request of a caller. Reads are serializable: like
// ZooKeeper's, the member that is asked answers them alone.
func (load *load) requests(operation string, connection, sent int, content string) (func() error, error) {
	client := load.clients[connection]
	ctx := context.Background()
	key := keyOf(connection)
	set := func() error {
		_, err := client.Put(ctx, key, content)
		return err
	}
	get := func() error {
		_, err := client.Get(ctx, key, clientv3.WithSerializable())
		return err
	}
	switch operation {
	case "set":
		return set, nil
	case "get":
		return get, nil
	case "mixed":
		return func() error {
			sent++
			if sent%10 == 0 {
				return set()
			}
			return get()
		}, nil
	case "multi":
		puts := make([]clientv3.Op, 10)
		for index := range puts {
			puts[index] = clientv3.OpPut(fmt.Sprintf("%s-%d", key, index), content)
		}
		return func() error {
			_, err := client.Txn(ctx).Then(puts...).Commit()
			return err
		}, nil
	case "children":
		return func() error {
			_, err := client.Get(ctx, "/tree/0/", clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithSerializable())
			return err
		}, nil
	case "create":
		return func() error { return load.create(ctx, client, key, content) }, nil
	case "lock-new", "lock-work", "lock-mixed", "lock-reused", "lock-contended", "try-lock":
		return load.locks(operation, connection, sent)
	default:
		return nil, fmt.Errorf("unknown operation %q", operation)
	}
}

// create makes a new key, which fails if it exists. etcd has no sequential names, so the client counts.
func (load *load) create(ctx context.Context, client *clientv3.Client, parent, content string) error {
	key := fmt.Sprintf("%s/%010d", parent, load.created.Add(1))
	isNew := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
	response, err := client.Txn(ctx).If(isNew).Then(clientv3.OpPut(key, content)).Commit()
	if err == nil && !response.Succeeded {
		return errors.New("the key exists")
	}
	return err
}
