/** The service of conclave-callers.ts, with the calls whose entries version 0.3 lacks. */
import { KeyvConclave } from 'conclave/keyv'
import { serveCallers } from './conclave-callers.ts'
import { keyvCallsOf } from './keyv-calls.ts'

serveCallers((app) =>
  keyvCallsOf(new KeyvConclave(app, 'cache'), new KeyvConclave(app, 'cache', { read: 'local' })),
)
