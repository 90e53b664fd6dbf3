/**
 * An order is stored with its job in one transaction. The job charges it, waits for the warehouse's webhook, and ships it.
 * Start any number of replicas, with ENSEMBLE and SECRET. ENSEMBLE is the URL of the shop's PostgreSQL database.
 *
 *     curl -X POST localhost:3000/shops/ada/orders/tea     # returns the order's id
 *     curl -X POST localhost:3000/packed/ID
 */
import { randomUUID } from 'node:crypto'
import { conclave } from 'conclave/fastify'
import { fastify } from 'fastify'
import { Pool } from 'pg'

const { DIR, ENSEMBLE, SECRET, HOST = '127.0.0.1', PORT = '3000' } = process.env
const weekMs = 7 * 86_400_000

const server = fastify()
const source = { dir: DIR, ensemble: ENSEMBLE, secret: SECRET }
await server.register(conclave, { path: '/shop', source })
const app = server.conclave

const pool = new Pool({ connectionString: ENSEMBLE }).on('error', console.error)
server.addHook('onClose', () => pool.end())
await app.once('create orders', async () => {
  await pool.query('CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, item text, state text)')
})

// A step can repeat if its process dies before the result is saved. So each call passes the order's id as an idempotency key.
async function call(service: string, order: string): Promise<string> {
  console.log(`${service}: ${order}`)
  await pool.query('UPDATE orders SET state = $1 WHERE id = $2', [service, order])
  return `${service}-${order}`
}

// The shops take turns, so the backlog of one delays no other.
const orders = app.queue<{ item: string }>('orders', { perGroup: { maxRunning: 2 } })
orders.work(async (job) => {
  const charge = await job.step('charge', () => call('charged', job.id))
  const packed = await job.waitFor('packed', { timeoutMs: weekMs })
  if (packed.timedOut) await job.step('refund', () => call('refunded', job.id))
  else await job.step('ship', () => call('shipped', job.id))
  return charge
})

server.post<{ Params: { shop: string; item: string } }>(
  '/shops/:shop/orders/:item',
  async ({ params: { shop, item } }) => {
    const id = randomUUID()
    const tx = await pool.connect()
    try {
      await tx.query('BEGIN')
      await tx.query("INSERT INTO orders VALUES ($1, $2, 'placed')", [id, item])
      await orders.add({ item }, { id, group: shop, tx })
      await tx.query('COMMIT')
      tx.release()
    } catch (error) {
      tx.release(true) // closes the connection, which rolls back
      throw error
    }
    return id
  },
)

// The signal is kept if it comes before the job waits for it. A real webhook checks its sender's signature first.
server.post<{ Params: { id: string } }>('/packed/:id', async ({ params }, reply) => {
  const isKnown = await orders.signal(params.id, 'packed', true)
  return reply.code(isKnown ? 204 : 404).send()
})

await server.listen({ port: Number(PORT), host: HOST })
