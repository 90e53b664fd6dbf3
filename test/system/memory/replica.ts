/**
 * The service in the containers of run.ts. It writes without end, at a fixed pace, and counts how its calls end. The
 * file /dns/peers stands in for DNS.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import { sleep } from '../../support/processes/waiting.ts'

export interface Counts {
  /** By kind of call and outcome, such as `lock ok` or `map LIMIT_EXCEEDED`. */
  readonly calls: Readonly<Record<string, number>>
  readonly residentMib: number
  readonly peakMib: number
}

const { PEER_PORT, HTTP_PORT, LOAD, SECRET = '' } = process.env
const calls: Record<string, number> = {}
const note = (name: string): void => void (calls[name] = (calls[name] ?? 0) + 1)
const codeOf = (error: unknown): string => String((error as { code?: unknown }).code)

const listen = { host: '127.0.0.1', port: Number(PEER_PORT) }
const options = { dir: '/data', ensemble: 'file:///shared', listen, secret: SECRET }
const onError = (error: unknown, work: string): void =>
  note(`${work.includes('report') ? 'job' : 'reported'} ${codeOf(error)}`)
const app = await join(options, '/shop', { closeOnSignals: true, waitForSession: false, onError })

/** Makes `count` calls at once, and again `everyMs` after they have ended. */
async function repeat(
  kind: string,
  count: number,
  everyMs: number,
  call: () => Promise<unknown>,
): Promise<never> {
  const counted = async (): Promise<void> => {
    try {
      await call()
      note(`${kind} ok`)
    } catch (error) {
      note(`${kind} ${codeOf(error)}`)
    }
  }
  for (;;) {
    await Promise.all(Array.from({ length: count }, counted))
    await sleep(everyMs)
  }
}

const maps = Array.from({ length: 8 }, (_, tenant) =>
  app.map(`pages-${tenant}`, { evict: LOAD === 'evicting' }),
)
const anyMap = () => maps[Math.floor(Math.random() * maps.length)]!

if (LOAD === 'rewriting') {
  void repeat('map', 2, 100, () =>
    maps[0]!.set(String(Math.floor(Math.random() * 20)), randomBytes(100_000)),
  )
} else {
  void repeat('map', 1, 600, () => {
    const map = anyMap()
    return Promise.all(
      Array.from({ length: 40 }, (_, at) =>
        map.set(randomUUID(), randomBytes(at % 4 ? 1_024 : 8_000)),
      ),
    )
  })
  void repeat('map', 1, 600, () => anyMap().set(randomUUID(), randomBytes(250_000)))
}
/** Stands in for the base class of express-session, which the project does not have. */
class Store {
  createSession(): void {}
  regenerate(): void {}
}
const sessions = expressSessionStore({ Store }, app, 'sessions') as unknown as {
  set(id: string, session: object): Promise<void>
}
void repeat('session', 10, 1_000, () =>
  sessions.set(randomUUID(), { cookie: { maxAge: 120_000 }, cart: 'x'.repeat(500) }),
)
const topic = app.topic('events', { maxAgeMs: 120_000 })
void repeat('topic', 20, 1_000, () => topic.publish(randomBytes(1_000)))
void repeat('lock', 2, 1_000, () => app.lock(`invoice/${randomUUID()}`, () => undefined))
void repeat('job', 1, 1_000, () => app.once(randomUUID(), () => 'paid'))
app.schedule('report', '*/2 * * * * *', () => note('schedule ok'))

let [residentMib, peakMib] = [0, 0]
setInterval(() => {
  residentMib = Math.round(
    Number(/RssAnon:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) / 1_024,
  )
  peakMib = Math.max(peakMib, residentMib)
}, 100).unref()

createServer(({ method }, response) => {
  const cleared =
    method === 'DELETE' ? Promise.all(maps.slice(4).map((map) => map.clear())) : undefined
  Promise.resolve(cleared).then(
    () => response.end(JSON.stringify({ calls, residentMib, peakMib } satisfies Counts)),
    (error: unknown) => response.writeHead(500).end(String(error)),
  )
})
  .listen(Number(HTTP_PORT), '127.0.0.1')
  .unref()
