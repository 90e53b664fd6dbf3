package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const childrenPerParent = 1_000

// load has one client, with a connection of its own, for each connection that was asked for.
type load struct {
	clients []*clientv3.Client
	watches []clientv3.WatchChan
	// sessions has the session of each caller of a mutex.
	sessions map[int]*concurrency.Session
	// prepared is the operation whose keys exist for these clients.
	prepared string
	// created counts the keys of `create` and the new locks, which need different names.
	created atomic.Int64
}

// open returns a client of one member. It connects again at once, as the load for ZooKeeper does.
func open(port int) (*clientv3.Client, error) {
	const soon = 10 * time.Millisecond
	again := backoff.Config{BaseDelay: soon, Multiplier: 1, MaxDelay: soon}
	return clientv3.New(clientv3.Config{
		Endpoints: []string{fmt.Sprintf("127.0.0.1:%d", port)},
		Logger:    zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: time.Second}),
		},
	})
}

// forEach calls act for all indexes below count, a hundred at a time. Returns all errors.
func forEach(count int, act func(index int) error) error {
	var next atomic.Int64
	var actors sync.WaitGroup
	failures := make([]error, 100)
	for actor := range failures {
		actors.Add(1)
		go func() {
			defer actors.Done()
			for failures[actor] == nil {
				index := int(next.Add(1)) - 1
				if index >= count {
					return
				}
				failures[actor] = act(index)
			}
		}()
	}
	actors.Wait()
	return errors.Join(failures...)
}

func (load *load) connect(ports []int, connections int) error {
	earlier := load.clients
	load.clients = make([]*clientv3.Client, connections)
	load.watches = nil
	load.sessions = map[int]*concurrency.Session{}
	load.prepared = ""
	if err := forEach(len(earlier), func(index int) error { return earlier[index].Close() }); err != nil {
		return err
	}
	return forEach(connections, func(index int) error {
		client, err := open(ports[index%len(ports)])
		if err != nil {
			return err
		}
		load.clients[index] = client
		// The client connects with its first request.
		_, err = client.Get(context.Background(), "/", clientv3.WithSerializable())
		return err
	})
}

// watch sets the key that every client watches, and returns the milliseconds until all have the event.
func (load *load) watch() (float64, error) {
	const key = "/watched"
	if load.watches == nil {
		load.watches = make([]clientv3.WatchChan, len(load.clients))
		err := forEach(len(load.clients), func(index int) error {
			watch := load.clients[index].Watch(context.Background(), key, clientv3.WithCreatedNotify())
			load.watches[index] = watch
			created := <-watch
			return created.Err()
		})
		if err != nil {
			return 0, err
		}
	}
	var waiting sync.WaitGroup
	for _, watch := range load.watches {
		waiting.Add(1)
		go func() {
			defer waiting.Done()
			<-watch
		}()
	}
	begun := time.Now()
	_, err := load.clients[0].Put(context.Background(), key, "set")
	waiting.Wait()
	return milliseconds(time.Since(begun)), err
}

// fill creates keys of 100 B in transactions of a hundred.
func (load *load) fill(count int) error {
	const perTransaction = 100
	content := value(100)
	return forEach(count/perTransaction, func(index int) error {
		puts := make([]clientv3.Op, perTransaction)
		for put := range puts {
			number := index*perTransaction + put
			key := fmt.Sprintf("/tree/%d/%010d", number/childrenPerParent, number%childrenPerParent)
			puts[put] = clientv3.OpPut(key, content)
		}
		client := load.clients[index%len(load.clients)]
		_, err := client.Txn(context.Background()).Then(puts...).Commit()
		return err
	})
}

// firstWrite starts a write on each port every 10 ms. Returns once one has succeeded.
func firstWrite(ports []int) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	written := make(chan struct{}, 1)
	clients := make([]*clientv3.Client, len(ports))
	for index, port := range ports {
		client, err := open(port)
		if err != nil {
			return err
		}
		defer client.Close()
		clients[index] = client
	}
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-written:
			return nil
		case <-ticker.C:
			for _, client := range clients {
				go func() {
					if _, err := client.Put(ctx, "/written", "set"); err == nil {
						select {
						case written <- struct{}{}:
						default:
						}
					}
				}()
			}
		}
	}
}
