/** The routers of an app: one for each name of `app.channels` that has listeners. */
import { CoordinationError } from '@conclave/core'
import { CallTimeouts } from '../support/calls/call-timeouts.ts'
import type { Topic } from '../topic/topic.ts'
import { BacklogBudget, maxWaitingBytes } from './backlog.ts'
import type { Envelope } from './envelope.ts'
import { Router, type RouterDependencies } from './router.ts'

export class Routers {
  readonly #shared: RouterDependencies
  readonly #open = new Map<string, Router>()

  constructor(sessions: RouterDependencies['sessions']) {
    const timeouts = new CallTimeouts(sessions, { limitMs: Infinity })
    // Report even if there is an `onGap`: a listener that hangs never reaches its gap.
    const budget = new BacklogBudget((name) => {
      const message = `a slow listener of ${name} has lost messages: more than ${maxWaitingBytes} bytes waited for the listeners of this app; make it faster, or use app.topic, whose subscribers catch up from the ensemble`
      sessions.onError(new CoordinationError('LIMIT_EXCEEDED', message), name)
    })
    this.#shared = { sessions, timeouts, budget }
  }

  /** Returns the router of a topic, for one call. */
  use(name: string, topic: Topic<Envelope>): Router {
    let router = this.#open.get(name)
    if (router === undefined) {
      router = new Router(name, topic, this.#shared)
      this.#open.set(name, router)
      router.over.onRelease(() => this.#open.delete(name))
    }
    return router
  }
}
