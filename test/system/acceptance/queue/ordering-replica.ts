/**
 * The fleet's replica, which also places orders in SQL transactions, and runs a workflow for each. With `CLIENT`, it is the
 * webhook that approves them. The tables are the truth: `orders` has what has committed, and `effects` what each step has done.
 */
import { randomUUID } from 'node:crypto'
import { Pool } from 'pg'
import { nowMs, sleep } from '../../../support/processes/waiting.ts'
import { keepCalling, report, reportError } from '../harness/replica/calls.ts'
import { app, requests } from '../harness/replica/replica.ts'

const [tenantCount, callerCount, rollBackEvery] = [100, 4, 10]
const dayMs = 86_400_000
/** Every third workflow sleeps this long. */
const longSleepMs = Number(process.env['LONG_SLEEP_MS'] ?? 200)

const ignore = (): void => undefined
const pool = new Pool({ connectionString: process.env.ENSEMBLE })
pool.on('error', ignore).on('connect', (client) => client.on('error', ignore))
const orders = app.queue<number>('orders', { perGroup: { maxRunning: 2 } })
const idOf = (order: number): string => `order-${order}`

/** Takes the next number, and places its order. Returns false once the numbers have passed `last`. */
async function place(last: number): Promise<boolean> {
  const tx = await pool.connect()
  try {
    await tx.query('BEGIN')
    const { rows } = await tx.query<{ order: number }>(
      "INSERT INTO orders VALUES (nextval('numbers')) RETURNING id AS order",
    )
    const { order } = rows[0]!
    const group = `tenant-${Math.floor(order / rollBackEvery) % tenantCount}`
    // Half of the jobs have no id, so nothing but the outbox keeps those from being added twice.
    const { id } = await orders.add(order, {
      group,
      tx,
      ...(order % 2 === 1 && { id: idOf(order) }),
    })
    await tx.query('UPDATE orders SET job = $1 WHERE id = $2', [id, order])
    await tx.query(order % rollBackEvery === 0 ? 'ROLLBACK' : 'COMMIT')
    tx.release()
    return order < last
  } catch (error) {
    tx.release(true)
    reportError('failure', error)
    await sleep(500)
    return true
  }
}

function work(): void {
  orders.work(async (job) => {
    const order = job.data
    const step = async (name: string): Promise<void> => {
      const value = await job.step(name, async () => {
        const effect = randomUUID()
        await pool.query('INSERT INTO effects VALUES ($1, $2, $3, $4, $5)', [
          order,
          name,
          effect,
          job.id,
          nowMs(),
        ])
        return effect
      })
      report({ type: 'step', order, name, value, atMs: nowMs() })
    }
    await step('charge')
    await job.sleep('cool-off', order % 3 === 0 ? longSleepMs : 200)
    const answer = await job.waitFor<number>('approved', { timeoutMs: dayMs })
    if (answer.timedOut || answer.value !== order) throw job.fatal('it has got no approval')
    await step('ship')
  })
}

/** Signals each committed order once, as soon as it is in the table. Its job must be found, even if it is still in the outbox. */
function approve(): void {
  const tried = new Set<number>()
  const approveOne = async ({ id, job }: { id: number; job: string }): Promise<void> => {
    const isRepeat = tried.has(id)
    tried.add(id)
    const isFound = await orders.signal(job, 'approved', id)
    await pool.query('UPDATE orders SET found = $1 WHERE id = $2', [isFound || isRepeat, id])
  }
  const approveSome = async (): Promise<void> => {
    const { rows } = await pool.query('SELECT id, job FROM orders WHERE found IS NULL LIMIT 200')
    const results = await Promise.allSettled(rows.map(approveOne))
    const failure = results.find(({ status }) => status === 'rejected')
    if (failure?.status === 'rejected') throw failure.reason
  }
  keepCalling(approveSome, () => 50)
}

let last = 0
if (process.env['CLIENT'] === undefined) {
  work()
  const placeSome = async (): Promise<void> => {
    const wanted = last
    if (wanted > 0 && !(await place(wanted)) && last === wanted) last = 0
  }
  for (let count = 0; count < callerCount; count += 1)
    keepCalling(placeSome, () => (last > 0 ? 0 : 100))
} else approve()

requests['orderUpTo'] = (number: number) => void (last = number)
requests['counts'] = () => orders.counts()
