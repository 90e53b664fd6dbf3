/** Processes that are no replica, each with as little as the manual says that it needs. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { bucketName } from '../harness/storage/vendor.ts'
import type { Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import type { Say } from '../harness/runner.ts'

/** A firewall that lets only replies in, and a read-only root in a mount namespace of its own. */
const confined = [
  ...['unshare', '--mount', 'sh', '-ec'],
  `nft 'table inet wall { chain incoming { type filter hook input priority 0; policy drop; tcp flags ack accept; }; }'
  mount -o remount,bind,ro / && cd / && test ! -w . && exec "$@"`,
  'sh',
]

/** Asks MinIO for a key that may only get objects. */
function readOnlyKey({ server: { endpoint, credentials } }: Fleet): NodeJS.ProcessEnv {
  const Statement = [
    { Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucketName}/*` },
  ]
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement })
  const form = String(new URLSearchParams({ Action: 'AssumeRole', Version: '2011-06-15', Policy }))
  const user = `${credentials['AWS_ACCESS_KEY_ID']}:${credentials['AWS_SECRET_ACCESS_KEY']}`
  const signing = ['--aws-sigv4', 'aws:amz:us-east-1:sts', '--user', user]
  const answer = String(
    execFileSync('curl', ['-sS', '--noproxy', '*', ...signing, '--data', form, endpoint]),
  )
  const field = (name: string): string =>
    new RegExp(`<${name}>(.*?)<`).exec(answer)?.[1] ?? assert.fail(answer)
  return {
    AWS_ACCESS_KEY_ID: field('AccessKeyId'),
    AWS_SECRET_ACCESS_KEY: field('SecretAccessKey'),
    AWS_SESSION_TOKEN: field('SessionToken'),
  }
}

type WorkingClient = ReturnType<Fleet['startClient']> & {
  readonly assertSameSession: () => Promise<void>
}

/** Starts a confined client, and waits for its first write. */
export async function workingClient(
  fleet: Fleet,
  env: NodeJS.ProcessEnv = {},
): Promise<WorkingClient> {
  const { id, process } = fleet.startClient({ ...readOnlyKey(fleet), ...env }, confined)
  await fleet.written([id])
  const session = await fleet.call(id, 'session')
  const assertSameSession = async (): Promise<void> => {
    await fleet.written([id])
    assert.equal(await fleet.call(id, 'session'), session, 'the client has lost its session')
  }
  return { id, process, assertSameSession }
}

function untilWarned({ history }: Fleet, id: number, cause: RegExp): Promise<void> {
  const hasWarned = (): boolean =>
    history.of('warning').some((one) => one.id === id && cause.test(one.message))
  return until(`the client says ${String(cause)}`, hasWarned)
}

export async function clientAfterUpgrade(fleet: Fleet, say: Say): Promise<void> {
  await fleet.use(lastRelease)
  await fleet.start(3)
  await fleet.settled()
  await fleet.use('current')
  const client = await workingClient(fleet, { WORKLOADS: 'owners,durable-invoices' })
  await fleet.roll()
  await client.assertSameSession()
  assert.deepEqual(fleet.history.of('failure'), [])
  say('a client works with the last release, and keeps its session through the rollout')
  await fleet.stop([client.id])
}

export async function clientAfterLoss(fleet: Fleet, say: Say): Promise<void> {
  await fleet.start(2)
  fleet.workloads = ['owners', 'invoices']
  const { id, assertSameSession } = await workingClient(fleet)
  await fleet.roll()
  await assertSameSession()
  assert.deepEqual(fleet.history.of('failure'), [])

  const lostMs = nowMs()
  await fleet.lose(fleet.ids)
  await Promise.all([untilWarned(fleet, id, /cannot be reached/), fleet.start()])
  const servedMs = await fleet.written(fleet.ids, 0)
  const resumedMs = await fleet.written([id], lostMs + 5_000)
  say(
    `after the loss of all replicas, a new one writes after ${seconds(servedMs - lostMs)}, and the client after ${seconds(resumedMs - lostMs)}`,
  )
  await fleet.stop([id])
}

/** The clients connect while there is one replica, so both are on the leader. One freezes with its requests in flight. */
export async function floodingClients(fleet: Fleet, say: Say): Promise<void> {
  await fleet.start()
  const [flooding, frozen] = [await workingClient(fleet), await workingClient(fleet)]
  await fleet.start(2)
  const [leader = 0] = await fleet.settled()
  const before = await fleet.statusOf(leader)
  await fleet.call(frozen.id, 'drain')
  fleet.call(frozen.id, 'flood').catch(() => undefined)
  await sleep(1_000)
  frozen.process.signal('SIGSTOP')
  const answerCount = await fleet.call(flooding.id, 'flood')
  await fleet.written()
  assert.equal((await fleet.statusOf(leader))?.epoch, before?.epoch, 'there was an election')
  say(`no election beside a frozen client, and one that got ${answerCount} answers`)
  await frozen.process.kill()
  await fleet.stop([flooding.id])
}
