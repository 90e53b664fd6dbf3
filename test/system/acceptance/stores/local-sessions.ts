/** Sessions with `read: 'local'`: how late a replica that is cut off sees a logout, and reads through a takeover. */
import assert from 'node:assert/strict'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import type { ProgramOf } from '../harness/runner.ts'
import type { Opening, Serving } from './replica-process.ts'
import { Replicas, request, type Replica } from './replicas.ts'

export interface LocalExtent {
  /** `undefined` for the default. */
  readonly maxStaleMs: number | undefined
}

/** A server in the process of a replica. */
interface Site {
  readonly name: string
  readonly clientPort: number
}

/** express-session answers 200 even if a save times out, which would look like a missed login on a busy machine. */
const patient = { timeoutMs: 60_000 }
const frameworks = ['express-session', 'fastify-session'] as const

/** A replica misses a logout while it is frozen, and finds no other replica afterwards. */
export const localLogout: ProgramOf<LocalExtent> = async ({ maxStaleMs }, say) => {
  const replicas = await Replicas.start('none')
  try {
    const [cut, ...others] = await replicas.followerFirst()
    const serving = { server: 'express-session', maxStaleMs } as const
    const [here, there] = [
      await serve(cut!, serving),
      await serve(others[0]!, { ...serving, ...patient }),
    ]
    const cookie = await visit(there, '/login')
    await sleep(2_000)
    assert.ok(await isLoggedIn(here, cookie), 'the login is seen')
    cut!.process.signal('SIGSTOP')
    // By then the leader has closed the connection, so the logout does not wait in its buffer.
    await sleep(4_000)
    await visit(there, '/logout', cookie)
    const fromMs = nowMs()
    await Promise.all(others.map((one) => one.kill()))
    cut!.process.signal('SIGCONT')
    const limitMs = maxStaleMs ?? 120_000
    let lateMs = 0
    for (;;) {
      const sentMs = nowMs()
      const { status, text } = await request(here, '/user', { headers: { cookie } })
      if (status !== 200) break
      lateMs = sentMs - fromMs
      assert.ok(text === '1' && lateMs < limitMs, `got ${text} after ${lateMs} ms`)
      await sleep(100)
    }
    assert.ok(lateMs > 0, 'the replica was stale')
    say(
      `with maxStaleMs ${limitMs}, a replica that is cut off accepts a session for ${(lateMs / 1_000).toFixed(1)} s after its logout, and then fails`,
    )
  } finally {
    await replicas.end()
  }
}

/** Two of three replicas are killed, and the survivor takes the service over from a bucket. */
export function localOutage(opening: Opening): ProgramOf<unknown> {
  return async (_, say) => {
    const replicas = await Replicas.start('none', opening)
    try {
      const [survivor, ...others] = await replicas.followerFirst()
      const vias =
        opening === 'share' ? (['own', 'sharer', 'client', 'zk'] as const) : ['own' as const]
      const users: { site: Site; cookies: string[] }[] = []
      const firstReads: (() => Promise<boolean>)[] = []
      for (const server of frameworks) {
        const origin = await serve(others[0]!, { server, ...patient })
        const cookies = await Promise.all(
          Array.from({ length: 100 }, () => visit(origin, '/login')),
        )
        for (const via of vias) {
          const site = await serve(survivor!, { server, via })
          // A client has no replica, so it keeps only the users that it has seen.
          const isClient = via === 'client' || via === 'zk'
          const seen = cookies.slice(0, isClient ? 10 : 1)
          users.push({ site, cookies: isClient ? seen : cookies })
          firstReads.push(...seen.map((cookie) => () => isLoggedIn(site, cookie)))
        }
      }
      // Each store has then had its first answer from a quorum, without which it reads nothing locally.
      await sleep(2_000)
      assert.ok((await Promise.all(firstReads.map((read) => read()))).every(Boolean))
      await Promise.all(others.map((one) => one.kill()))
      for (const line of await Promise.all(users.map(readThroughOutage))) say(line)
    } finally {
      await replicas.end()
    }
  }
}

/** Reads each user's session in turn, until saves have failed and succeed again. */
async function readThroughOutage({ site, cookies }: { site: Site; cookies: string[] }) {
  const fromMs = nowMs()
  const saves = async (): Promise<boolean> => (await request(site, '/save')).status === 200
  const progress = { isOver: false }
  const outage = (async () => {
    assert.equal(await saves(), false)
    await until('saves succeed again', saves, 150_000)
    const ms = nowMs() - fromMs
    await sleep(2_000)
    return ms
  })().finally(() => (progress.isOver = true))
  outage.catch(() => undefined)
  let [count, longestMs] = [0, 0]
  for (; !progress.isOver; count += 1) {
    const sentMs = nowMs()
    assert.ok(await isLoggedIn(site, cookies[count % cookies.length]!), site.name)
    longestMs = Math.max(longestMs, nowMs() - sentMs)
    await sleep(100)
  }
  return `${site.name}: saves fail for ${((await outage) / 1_000).toFixed(0)} s, all ${count} reads succeed, the slowest in ${longestMs.toFixed(0)} ms`
}

async function serve(replica: Replica, serving: Omit<Serving, 'port'>): Promise<Site> {
  const [port = 0] = await freePorts(1)
  await replica.ask({ type: 'serve', ...serving, port })
  return { name: `${serving.server}, ${serving.via ?? 'own'}`, clientPort: port }
}

/** Returns the cookie after the request. */
async function visit(site: Site, path: string, cookie = ''): Promise<string> {
  const { status, headers, text } = await request(site, path, { headers: { cookie } })
  assert.equal(status, 200, text)
  return headers.get('set-cookie')?.split(';')[0] ?? cookie
}

async function isLoggedIn(site: Site, cookie: string): Promise<boolean> {
  const { status, text } = await request(site, '/user', { headers: { cookie } })
  assert.equal(status, 200, `${site.name}: ${text}`)
  return text !== '0'
}
