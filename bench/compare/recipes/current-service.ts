/** The service of conclave-callers.ts, with the calls whose entries version 0.3 lacks. */
import { KeyvConclave } from 'conclave/keyv'
import type { App } from 'conclave/recipes'
import { fastifyRateLimitStore } from 'conclave/stores'
import type { Calls } from './callers.ts'
import { serveCallers } from './conclave-callers.ts'
import { keyvCallsOf } from './keyv-calls.ts'
import { limitCallsOf, rate } from './limit-calls.ts'

serveCallers((app) => ({
  ...keyvCallsOf(new KeyvConclave(app, 'cache'), new KeyvConclave(app, 'cache', { read: 'local' })),
  ...localLimitCallsOf(app),
}))

function localLimitCallsOf(app: App): Calls {
  const limiter = app.limiter('requests', { ...rate, exact: false })
  return limitCallsOf(
    async (key) => (await limiter.take(key)).isAllowed,
    () => ({ store: fastifyRateLimitStore(app, 'routes') }),
  )
}
