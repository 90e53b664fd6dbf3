/**
 * A service whose signal listener only closes its server, for empty-loop.ts. It makes every kind of call twice: before the
 * signal, which starts their background work, and after the server's close, when nothing else keeps the process alive.
 * Its argument is the source of `join` as JSON.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'conclave'
import { join, Lock, type JoinSource } from 'conclave/recipes'

const say = (line: string): boolean => process.stdout.write(`${line}\n`)
const given = JSON.parse(process.argv[2]!) as JoinSource | { readonly open: string }
const address = typeof given === 'object' && 'open' in given ? given.open : undefined
const source = address === undefined ? (given as JoinSource) : () => connect(address)
const app = await join(source, '/shop', {
  ...(address !== undefined && { closeOnSignals: true }),
  // On a busy machine, a slow start would print a warning.
  onWait: () => undefined,
  onError: (error, work) => say(`${work}: ${String(error)}`),
})
const hasRelay = address === undefined && typeof given !== 'string'
const job = app.schedule('report', '0 0 1 1 *', () => undefined)
const bills = app.schedules('bill', () => undefined)
app.queue('mails').work(() => undefined)
app.partitions('shards', { count: 2 }, ({ signal }) => once(signal, 'abort').then(() => undefined))

const calls: ((name: string) => Promise<unknown>)[] = [
  (name) => app.lock(name, () => undefined),
  (name) => app.acquire(name).then((held) => held.release()),
  (name) => app.semaphore(name, 2, () => undefined),
  (name) => app.once(name, () => undefined),
  (name) => app.barrier(name, 1),
  (name) => app.durable(() => app.counter(name).add()),
  (name) => app.counter(name).get(),
  async (name) => (await app.value(name, { initial: 1 })).update((value) => value + 1),
  (name) => app.map(name).set('key', 1),
  (name) => app.map(name).get('key'),
  (name) => app.map(name).keys(),
  (name) => app.topic(name).subscribe(),
  (name) => app.topic(name).publish(1),
  (name) => app.channels(name).subscribe('news', () => undefined),
  (name) => app.channels(name).publish('news', 1),
  (name) => app.cache(`/shop/${name}`),
  (name) => app.limiter(name, { limit: 1, perMs: 200 }).take('key'),
  (name) => app.limiter(name, { limit: 1, perMs: 200 }).wait('key'),
  (name) => bills.set(name, '0 0 1 1 *'),
  (name) => app.queue(name).add(1),
  (name) => app.queue(name).addAll([{ data: 1 }]),
  (name) => app.queue(name).counts(),
  (name) => app.queue(name).clear({ state: 'waiting' }),
  (name) => app.queue(name).pause(),
  () => job.lastRun(),
  () => app.members(),
  () => app.discover(),
  () => app.stores(),
  () => app.ready(),
  (name) => app.holder(name),
  async (name) => (await app.session()).create(`/shop/znode ${name}`),
  async (name) => new Lock(await app.session(), `/shop/lock ${name}`).run(() => undefined),
]
if (hasRelay) {
  calls.push(
    (name) => app.limiter(`local ${name}`, { limit: 9, perMs: 9_000, exact: false }).take('key'),
    (name) => app.channels(`direct ${name}`, { direct: true }).subscribe('news', () => undefined),
    (name) => app.channels(`direct ${name}`, { direct: true }).publish('news', 1),
    (name) => app.channels(`direct ${name}`, { direct: true }).subscriberCount('news'),
    (name) => app.map(`direct ${name}`, { direct: true }).set('key', 1),
    (name) => app.map(`direct ${name}`, { direct: true }).get('key'),
  )
}

for (const call of calls) await call('before')
const server = createServer().listen(0, '127.0.0.1')
process.on('SIGTERM', () => server.close())
process.on('exit', () => say(app.health().state))
app.lead('poller', async ({ signal }) => {
  const polling = setInterval(() => undefined, 1_000)
  say('leads')
  await once(signal, 'abort')
  clearInterval(polling)
  say('resigned')
})

await once(server, 'close')
for (const call of calls) await call('after')
// A wait for a lock is a call too. Only a timer of Conclave ends this one.
const held = new Lock(await app.session(), '/shop/held')
await held.acquire()
await held.acquire({ timeoutMs: 200 }).catch(() => undefined)
say('called')
// Background work that passed for a call would hold the process for 5 s or more.
const lingering = setTimeout(say, 3_000, 'lingers').unref()
process.once('beforeExit', () => clearTimeout(lingering))
