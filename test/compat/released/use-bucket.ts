/** A replica with a bucket, for any version: prints the data that it has restored and a fencing token, adds an order, and closes. */
import { join } from 'conclave/recipes'

const [dir = '', backup = ''] = process.argv.slice(2)
const app = await join({ dir, ensemble: 'standalone', backup }, '/shop')
const map = app.map<string>('orders')
const turn = await app.counter('turns').add(1)
const orders = await Promise.all(Array.from({ length: turn - 1 }, (_, at) => map.get(`${at + 1}`)))
await map.set(`${turn}`, `order ${turn}`)
const migratedIn = await app.once('migration', () => turn)
const token = await app.lock('invoice', (held) => String(held.token))
await app.close()
process.stdout.write(JSON.stringify({ orders, migratedIn, token }))
