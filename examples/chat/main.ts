/** `npm run chat`: runs three replicas of server.ts, and starts one again when it ends, as an orchestrator does. */
import { fork, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findFreePorts } from '../streams/free-ports.ts'

const folder = await mkdtemp(join(tmpdir(), 'conclave-chat-'))
const ports = await findFreePorts('127.0.0.1', 6)
const addresses = ports.slice(3).map((port) => `127.0.0.1:${port}`)
const ENSEMBLE = `${addresses.join()}?volumes=true`
const SECRET = randomBytes(32).toString('hex')
const replicas = new Set<ChildProcess>()

function start(port: number): void {
  const env = {
    ...process.env,
    ENSEMBLE,
    SECRET,
    DIR: join(folder, String(port)),
    PORT: String(port),
  }
  const replica = fork(new URL('server.ts', import.meta.url), { env })
  replicas.add(replica)
  replica.once('exit', () => {
    if (!replicas.delete(replica)) return
    console.log(`The replica on port ${port} has ended. It starts again in 3 s.`)
    setTimeout(start, 3_000, port)
  })
}

console.log('Open each address in a window of its own. Ctrl-C ends the chat.')
for (const port of ports.slice(0, 3)) start(port)

await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
// Their data is deleted anyway, so they need not close in order.
const running = [...replicas]
replicas.clear()
await Promise.all(running.map((replica) => (replica.kill('SIGKILL'), once(replica, 'exit'))))
await rm(folder, { recursive: true, force: true })
process.exit()
