/** A framework's rate limit with both kinds of store, on three replicas: as usual, through a rollout, and without a quorum. */
import assert from 'node:assert/strict'
import { sleep, until } from '../../../support/processes/waiting.ts'
import type { ProgramOf } from '../harness/runner.ts'
import type { rateLimitServers } from './rate-limit-servers.ts'
import { rate } from './rate.ts'
import { Replicas, request, type Replica } from './replicas.ts'

type Kind = 'exact' | 'local'

/** Far more than the delay of the exchange, also on a busy machine. */
const toldMs = 1_000
const kinds: readonly Kind[] = ['exact', 'local']

export function rateLimits(server: keyof typeof rateLimitServers): ProgramOf<unknown> {
  return async (_, say) => {
    const replicas = await Replicas.start(server)
    try {
      await rollOut(replicas)
      say(
        `through a rollout, both kinds allow ${rate.limit} of ${rate.limit}, with the right headers`,
      )
      await loseQuorum(replicas)
      say('without a quorum, exact fails and local limits; afterwards all replicas know its takes')
    } finally {
      await replicas.end()
    }
  }
}

/** One user spreads the limit over a rollout, so each new process must know what came before. */
async function rollOut(replicas: Replicas): Promise<void> {
  let count = 0
  const takeAt = async (up: readonly Replica[]): Promise<void> => {
    for (const replica of up.slice(0, rate.limit - count)) {
      await sleep(toldMs)
      count += 1
      for (const kind of kinds) {
        const { status, headers } = await ask(replica, kind, 'ada')
        const seen = [
          status,
          headers.get('x-ratelimit-limit'),
          headers.get('x-ratelimit-remaining'),
        ]
        assert.deepEqual(seen, [200, `${rate.limit}`, `${rate.limit - count}`], `${kind} ${count}`)
      }
    }
  }
  await replicas.rollOut(takeAt)
  assert.equal(count, rate.limit)
  await sleep(toldMs)
  for (const replica of replicas.all) {
    for (const kind of kinds) {
      const { status, headers } = await ask(replica, kind, 'ada')
      const waitMs = Number(headers.get('retry-after')) * 1_000
      assert.equal(status, 429)
      assert.ok(waitMs > rate.perMs / 2 && waitMs <= rate.perMs + 1_000, `retry after ${waitMs} ms`)
    }
  }
}

async function loseQuorum(replicas: Replicas): Promise<void> {
  await replicas.withoutQuorum(async (survivor) => {
    assert.equal((await ask(survivor, 'exact', 'bob')).status, 500)
    const statuses: number[] = []
    while (statuses.length < 2 * rate.limit)
      statuses.push((await ask(survivor, 'local', 'bob')).status)
    assert.deepEqual(
      [statuses.lastIndexOf(200), statuses.indexOf(429)],
      [rate.limit - 1, rate.limit],
    )
    assert.equal((await ask(survivor, 'local', 'ada')).status, 429)
  })
  for (const replica of replicas.all) {
    await until(
      'the exact store answers',
      async () => (await ask(replica, 'exact', 'ada')).status === 429,
    )
  }
  // The survivor's message may wait for the end of a backoff.
  await sleep(3 * toldMs)
  for (const replica of replicas.all) {
    assert.equal((await ask(replica, 'local', 'bob')).status, 429)
    assert.equal((await ask(replica, 'exact', 'bob')).status, 200)
  }
}

function ask(replica: Replica, kind: Kind, user: string): ReturnType<typeof request> {
  return request(replica, `/${kind}`, { headers: { 'x-user': user } })
}
