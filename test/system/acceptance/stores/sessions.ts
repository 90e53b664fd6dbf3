/** A framework's sessions on three replicas: through a rollout, and without a quorum. No request waits for another replica. */
import assert from 'node:assert/strict'
import { until } from '../../../support/processes/waiting.ts'
import type { ProgramOf } from '../harness/runner.ts'
import { Replicas, request, type Replica } from './replicas.ts'
import type { sessionServers } from './session-servers.ts'

export function sessions(server: keyof typeof sessionServers): ProgramOf<unknown> {
  return async (_, say) => {
    const replicas = await Replicas.start(server)
    try {
      const cookie = await logIn(replicas.all[0]!)
      let visits = 1
      const visitEach = async (up: readonly Replica[]): Promise<void> => {
        for (const replica of up) assert.equal(await visit(replica, cookie), (visits += 1))
        await logInAndOut(up)
      }
      await replicas.rollOut(visitEach)
      say(`through a rollout, one session has all ${visits} visits, and each logout counts at once`)

      const statusOfRead = async (replica: Replica): Promise<number> =>
        (await request(replica, '/user', { headers: { cookie } })).status
      await replicas.withoutQuorum(async (survivor) => {
        // Until the survivor notices the loss, it reads under its lease. A visit would then fail in its save, which breaks the connection.
        await until('reads fail', async () => (await statusOfRead(survivor)) === 500, 15_000)
        assert.equal((await request(survivor, '/visit', { headers: { cookie } })).status, 500)
        assert.equal(await visit(survivor, ''), 0)
      })
      for (const replica of replicas.all)
        await until('the store answers', async () => (await statusOfRead(replica)) === 200)
      await visitEach(replicas.all)
      say('without a quorum, only requests with a session fail; afterwards the session continues')
    } finally {
      await replicas.end()
    }
  }
}

/** Logs in at each replica and out at the next one, and asks all of them right after each step. */
async function logInAndOut(up: readonly Replica[]): Promise<void> {
  for (const [at, first] of up.entries()) {
    const cookie = await logIn(first)
    for (const replica of up.toReversed()) assert.ok((await visit(replica, cookie)) > 1)
    await visit(up[(at + 1) % up.length]!, cookie, '/logout')
    for (const replica of up) assert.equal(await visit(replica, cookie), 0)
  }
}

/** Returns the cookie. */
async function logIn(replica: Replica): Promise<string> {
  const { status, headers, text } = await request(replica, '/login')
  assert.deepEqual([status, text], [200, '1'])
  return headers.get('set-cookie')?.split(';')[0] ?? ''
}

async function visit(replica: Replica, cookie: string, path = '/visit'): Promise<number> {
  const { status, text } = await request(replica, path, { headers: { cookie } })
  assert.equal(status, 200, text)
  return Number(text)
}
