/** A service that listens before it joins, for default-signals.real.test.ts. Its argument is the peer's directory. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const server = createServer()
await once(server.listen(0, '127.0.0.1'), 'listening')
process.on('SIGTERM', () => server.close(() => process.exit(5)))
const app = await join({ dir: process.argv[2], ensemble: 'standalone' }, '/shop')
const job = app.schedule('report', '0 0 1 1 *', async () => {
  process.kill(process.pid, 'SIGTERM')
  await sleep(500)
  process.stdout.write('finished\n')
})
await job.runNow()
