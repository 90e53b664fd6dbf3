/** The service in the containers of run.ts. Without ENSEMBLE, the file /dns/peers stands in for DNS. Each request increments a counter. */
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'conclave/recipes'

const { PEER_PORT, HTTP_PORT, ENSEMBLE, SECRET = '' } = process.env
const discover = async (): Promise<string[]> => (await readFile('/dns/peers', 'utf8')).split(',')
const listen = { host: '127.0.0.1', port: Number(PEER_PORT) }
const ensemble = ENSEMBLE ?? { discover, volumes: true }
const options = { dir: '/data', ensemble, listen, secret: SECRET }
const app = await join(options, '/shop', { closeOnSignals: true, waitForSession: false })

createServer((_, response) => {
  app.peer
    .ready()
    .then(() => app.counter('orders').add())
    .then(
      (count) => response.end(String(count)),
      () => response.writeHead(503).end(),
    )
}).listen(Number(HTTP_PORT), '127.0.0.1')
