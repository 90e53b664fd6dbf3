/** A service that joins in its first request, for default-signals.real.test.ts. Its argument is the peer's directory. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, type App } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [dir = ''] = process.argv.slice(2)
let app: App | undefined

async function answer(response: ServerResponse): Promise<string> {
  if (app === undefined) {
    app = await join({ dir, ensemble: 'standalone', thread: 'inline' }, '/shop')
    return 'joined'
  }
  response.flushHeaders()
  await once(app.shutdownSignal, 'abort')
  await sleep(300)
  return app.lock('invoice', () => 'paid')
}

const server = createServer((_, response) => {
  void answer(response)
    .catch(String)
    .then((text) => response.end(text))
})
await once(server.listen(0, '127.0.0.1'), 'listening')
process.stdout.write(`port ${(server.address() as AddressInfo).port}\n`)
