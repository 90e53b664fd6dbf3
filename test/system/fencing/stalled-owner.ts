/** A service that changes an account, and is stopped by its parent process between the read and the write. */
import { join } from 'conclave/recipes'
import { Pool } from 'pg'
import { changeBalance } from '../../../examples/fencing.ts'
import { answerRequests, tell } from '../../support/processes/ipc.ts'

const [servers = '', connectionString = ''] = process.argv.slice(2)

/** Lets the service write. The answer is the error of that, or `written`. */
export interface OwnerRequest {
  readonly type: 'write'
}

const app = await join(servers, '/bank', { sessionTimeoutMs: 3_000 })
let write: (balance: number) => void = () => undefined
const changed = changeBalance(app, new Pool({ connectionString }), 'alice', () => {
  tell('has-read')
  return new Promise((resolve) => (write = resolve))
}).then(
  () => 'written',
  (error: unknown) => (error as Error).message,
)
answerRequests(() => {
  write(100)
  return changed
})
