/**
 * Clients of Socket.IO on three replicas that all broadcast, while a replica is replaced and while the leader is killed.
 * A client gets the numbers of each sender without a hole and without a repetition.
 */
import assert from 'node:assert/strict'
import type { Status } from 'conclave'
import { io as connect } from 'socket.io-client'
import type { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import type { Request } from './socket-io-process.ts'
import { replicasOf, type Replicas } from './topic-replicas.ts'

interface Site {
  readonly replica: ServiceProcess<Request>
  /** The last number that its client has got, by the process id of the sender. */
  readonly last: Map<number, number>
}

export const socketIo: Program = async ({ leaderKills }, say) => {
  await using replicas = await replicasOf<Request>('test/system/acceptance/socket-io-process.ts')
  const faults: string[] = []
  let sites = await Promise.all([1, 2, 3].map(() => siteOf(replicas, faults)))
  for (const { replica } of sites) await replica.ask('send')
  const rounds = Math.ceil(leaderKills / 3)
  for (const how of Array.from({ length: rounds }, () => ['replace', 'kill']).flat()) {
    const leader = await untilSteady(sites)
    const leaving = how === 'kill' ? leader : sites.find((site) => site !== leader)!
    const staying = sites.filter((site) => site !== leaving)
    const lastOfIt = (): unknown[] => staying.map(({ last }) => last.get(leaving.replica.pid))
    const sentCount = how === 'replace' ? await leaving.replica.ask<number>('close') : undefined
    await leaving.replica.kill()
    // It waits for no replica that has gone.
    assert.equal(await staying[0]?.replica.ask('sockets'), 2)
    await until('all have the same of the replica that has gone', () =>
      lastOfIt().every((count) => count === (sentCount ?? lastOfIt()[0])),
    )
    const successor = await siteOf(replicas, faults)
    await successor.replica.ask('send')
    sites = [...staying, successor]
  }
  await untilSteady(sites)
  for (const { replica } of sites) {
    const count = await replica.ask<number>('stop')
    await until('all have the last', () =>
      sites.every(({ last }) => last.get(replica.pid) === count),
    )
  }
  assert.deepEqual(faults, [])
  const total = [...(sites[0]?.last.values() ?? [])].reduce((sum, count) => sum + count)
  say(
    `${rounds} replaced, ${rounds} leaders killed, ${total} broadcasts: none lost, repeated or out of order`,
  )
}

async function siteOf(replicas: Replicas<Request>, faults: string[]): Promise<Site> {
  const replica = await replicas.start()
  const url = `http://127.0.0.1:${await replica.ask<number>('port')}`
  const client = connect(url, { transports: ['websocket'], reconnection: false, timeout: 60_000 })
  const last = new Map<number, number>()
  client.on('number', (sender: number, number: number) => {
    // A client begins with whatever an older replica has reached.
    const expected = (last.get(sender) ?? number - 1) + 1
    if (number !== expected) faults.push(`${number} of ${sender} came instead of ${expected}`)
    last.set(sender, number)
  })
  await until('the client is connected', () => client.connected)
  return { replica, last }
}

/** Waits until all vote, and each client has more numbers of each. Returns the site of the leader. */
async function untilSteady(sites: readonly Site[]): Promise<Site> {
  const counts = (): number[] =>
    sites.flatMap(({ last }) => sites.map(({ replica }) => last.get(replica.pid) ?? 0))
  const before = counts()
  await until('broadcasts flow', () => counts().every((count, at) => count > before[at]! + 100))
  let leader: Site | undefined
  await until('three replicas vote', async () => {
    const statuses = await Promise.all(sites.map(({ replica }) => replica.ask<Status>('status')))
    leader = sites[statuses.findIndex(({ role }) => role === 'leader')]
    const isWhole = ({ ready, role, failuresTolerated }: Status): boolean =>
      ready && role !== 'observer' && failuresTolerated === 1
    return leader !== undefined && statuses.every(isWhole)
  })
  return leader!
}
