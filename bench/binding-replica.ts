/** A replica of binding.ts. With the argument `unbound`, its app binds no callback. */
import { once } from 'node:events'
import { join } from 'conclave/recipes'
import { fastifySessionStore } from 'conclave/stores'
import { Bindings } from '../packages/recipes/src/support/calls/binding.ts'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { serveRoutes } from './compare/recipes/route-calls.ts'
import { callFor } from './by-turns.ts'

export type BindingRequest =
  /** `cpu` answers with the CPU time of the process so far, in µs, and `serve` with the port of its routes. */
  | { readonly type: 'status' | 'cpu' | 'serve' }
  /** Answers with the number of locks that were taken. */
  | {
      readonly type: 'locks'
      readonly callerCount: number
      readonly forMs: number
      readonly writes: boolean
    }

const isBound = process.argv[3] !== 'unbound'
if (!isBound) Bindings.prototype.add = () => undefined
// Shared storage or other replicas would add to each call's cost, and so hide that of the binding.
const { dir } = JSON.parse(process.argv[2] ?? '') as { dir: string }
const app = await join({ dir, ensemble: 'standalone' }, '/shop')
const orders = app.map<number>('orders')

function lead(): Promise<void> {
  return new Promise((resolve) => {
    app.lead('poller', async ({ signal }) => {
      resolve()
      await once(signal, 'abort')
    })
  })
}

answerRequests(async (request: BindingRequest) => {
  switch (request.type) {
    case 'status':
      return app.peer.status().peer
    case 'cpu': {
      const { user, system } = process.cpuUsage()
      return user + system
    }
    case 'serve':
      if (isBound) await lead()
      return serveRoutes({ limits: {}, sessions: fastifySessionStore(app, 'sessions') })
    case 'locks':
      return callFor(request.forMs, request.callerCount, (caller) => {
        const name = `order-${caller}`
        return app.lock(name, async () => {
          if (request.writes) await orders.set(name, ((await orders.get(name)) ?? 0) + 1)
        })
      })
  }
})
tell('ready')
