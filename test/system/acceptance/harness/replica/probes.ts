/** The requests that a replica answers with every workload. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { SharedPeer } from 'conclave'
import { httpHandler } from 'conclave/http'
import type { App } from 'conclave/recipes'
import { nowMs } from '../../../../support/processes/waiting.ts'
import { crash } from './bug.ts'
import { drain } from './calls.ts'

export function probes(app: App<SharedPeer>) {
  return {
    drain,
    crash,
    status: () => app.peer.status().peer,
    session: async () => (await app.session()).id,

    /** Reads its own `/metrics`, which works on a machine that is cut off too. */
    async metrics(): Promise<string> {
      const server = createServer(httpHandler(app.peer)).listen(0, '127.0.0.1')
      await once(server, 'listening')
      const { port } = server.address() as AddressInfo
      const response = await fetch(`http://127.0.0.1:${port}/metrics`)
      return response.text().finally(() => server.close())
    },

    /** Keeps thousands of writes and of large reads in flight for 10 s. Returns the number of answers. */
    async flood(): Promise<number> {
      const [session, untilMs] = [await app.session(), nowMs() + 10_000]
      const { path } = await session.create('/flood-', new Uint8Array(100_000), {
        sequential: true,
      })
      await session.create(`${path}/small`)
      let answerCount = 0
      const callers = Array.from({ length: 4_000 }, async (_, at) => {
        for (; nowMs() < untilMs; answerCount += 1)
          await (at % 4 === 0 ? session.get(path) : session.set(`${path}/small`, 'x'))
      })
      await Promise.all(callers)
      return answerCount
    },
  }
}
