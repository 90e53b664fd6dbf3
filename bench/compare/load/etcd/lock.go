package main

import (
	"context"
	"fmt"
	"math/rand"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"
)

// locks returns a function that takes etcd's mutex and releases it: see recipes/callers.ts. Each caller has a
// session, because those of one session would all own the mutex together.
func (load *load) locks(operation string, connection, caller int) (func() error, error) {
	if load.sessions[caller] == nil {
		session, err := concurrency.NewSession(load.clients[connection])
		if err != nil {
			return nil, err
		}
		load.sessions[caller] = session
	}
	session := load.sessions[caller]
	ctx := context.Background()
	return func() error {
		mutex := concurrency.NewMutex(session, "/locks/"+load.lockName(operation, caller))
		acquire := mutex.Lock
		if operation == "try-lock" {
			acquire = mutex.TryLock
		}
		if err := acquire(ctx); err != nil {
			return err
		}
		if operation == "lock-work" {
			time.Sleep(5 * time.Millisecond)
		}
		return mutex.Unlock(ctx)
	}, nil
}

func (load *load) lockName(operation string, caller int) string {
	if operation == "lock-mixed" && rand.Intn(10) == 0 {
		return fmt.Sprintf("room-%d", rand.Intn(16))
	}
	switch operation {
	case "lock-contended":
		return "shared"
	case "lock-reused":
		return fmt.Sprintf("own-%d", caller)
	default:
		return fmt.Sprintf("invoice-%d", load.created.Add(1))
	}
}
