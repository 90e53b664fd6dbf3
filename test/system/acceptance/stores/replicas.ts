/** Three processes that serve HTTP with a framework and a store, and what happens to them. */
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Ensemble, type Member } from '../../../support/processes/ensemble.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { until } from '../../../support/processes/waiting.ts'
import type { Opening, ReplicaRequest, ServerName } from './replica-process.ts'

export type Replica = Member<ReplicaRequest>

export class Replicas {
  readonly #ensemble: Ensemble<ReplicaRequest>

  constructor(ensemble: Ensemble<ReplicaRequest>) {
    this.#ensemble = ensemble
  }

  /** With `opening`, the replicas find each other in a bucket, and have a port for ZooKeeper clients. */
  static async start(server: ServerName, opening?: Opening): Promise<Replicas> {
    const program = await bundled('test/system/acceptance/stores/replica-process.ts')
    const ensemble = await Ensemble.start<ReplicaRequest>({
      parent: process.env['ACCEPTANCE_DIR'],
      launch: (member) => ({
        command: [
          process.execPath,
          '--expose-gc',
          program,
          server,
          `${member.clientPort}`,
          JSON.stringify(opening ? withBucket(member) : member.options),
          opening ?? 'share',
        ],
      }),
      started: (member) => member.process.nextNotice(),
      leads: async (member) => member.ask({ type: 'leads' }),
    })
    return new Replicas(ensemble)
  }

  get all(): readonly Replica[] {
    return this.#ensemble.members
  }

  /** Returns the replicas once all three vote, with the leader last. */
  async followerFirst(): Promise<readonly Replica[]> {
    await until('all replicas vote', async () => {
      const counts = this.all.map((one) => one.ask<number>({ type: 'voter-count' }))
      return (await Promise.all(counts)).every((count) => count === 3)
    })
    const leader = await this.#ensemble.leader()
    return [...this.all.filter((one) => one !== leader), leader]
  }

  /** Stops each replica with SIGTERM and starts it again. Calls `meanwhile` with those that run, before and after each start. */
  async rollOut(meanwhile: (up: readonly Replica[]) => Promise<void>): Promise<void> {
    for (const replica of this.all) {
      const ending = await replica.close()
      if (ending !== 0) throw new Error(`replica ${replica.id} has ended with ${ending}`)
      await meanwhile(this.#ensemble.up)
      await replica.start()
      await meanwhile(this.#ensemble.up)
    }
  }

  /** Kills the leader and a follower, and calls `meanwhile` with the survivor. Resolves when all have a session again. */
  async withoutQuorum(meanwhile: (survivor: Replica) => Promise<void>): Promise<void> {
    const leader = await this.#ensemble.leader()
    const survivor = this.all.find((one) => one !== leader)!
    const others = this.all.filter((one) => one !== survivor)
    await Promise.all(others.map((one) => one.kill()))
    await meanwhile(survivor)
    await Promise.all(others.map((one) => one.start()))
    await until('the survivor has a session', () => survivor.ask<boolean>({ type: 'is-ok' }))
  }

  end(): Promise<void> {
    return this.#ensemble.end()
  }
}

function withBucket({ dir, address: { host, port }, clientPort }: Replica): object {
  const bucket = join(dirname(dir), 'bucket')
  mkdirSync(bucket, { recursive: true })
  return {
    dir,
    ensemble: { discover: pathToFileURL(bucket).href, address: `${host}:${port}` },
    secret: 'a secret of at least thirty-two characters',
    zookeeper: { port: clientPort },
  }
}

/** Sends a request to a replica, and reads the whole answer. */
export async function request(
  { clientPort }: Pick<Replica, 'clientPort'>,
  path: string,
  init?: RequestInit,
): Promise<{ readonly status: number; readonly headers: Headers; readonly text: string }> {
  const response = await fetch(`http://127.0.0.1:${clientPort}${path}`, init)
  return { status: response.status, headers: response.headers, text: await response.text() }
}
