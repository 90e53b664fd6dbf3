/** Blocks the event loop of a service that owns something, and sees what its next callbacks find. */
import { once } from 'node:events'
import { readFile } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import type { Owner } from 'conclave/recipes'
import { nowMs, until } from '../../support/processes/waiting.ts'

/** How the loop is blocked: asleep, as by a synchronous call, or spinning, as by a long computation. */
export interface Blocking {
  readonly ms: number
  readonly isSpinning: boolean
}

/** What the callbacks have seen, in the order in which they ran. */
export interface AfterBlock {
  readonly endedMs: number
  /** What was owned before, by name. */
  readonly owned: readonly string[]
  readonly callbacks: readonly {
    readonly name: string
    /** The ownerships whose signal had not aborted. */
    readonly stillOwned: readonly string[]
  }[]
}

const names = ['promise', 'tick', 'timer', 'immediate', 'file', 'socket']

/** Lets a callback of each kind become due during the block, and returns when all have run. */
export async function blockLoop(
  blocking: Blocking,
  owners: ReadonlyMap<string, Owner>,
): Promise<AfterBlock> {
  const held = (): string[] =>
    [...owners].filter(([, one]) => !one.signal.aborted).map(([at]) => at)
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [socket] = (await once(server, 'connection')) as [ReturnType<typeof connect>]
  const owned = held()
  const callbacks: { name: string; stillOwned: string[] }[] = []
  const look = (name: string) => (): void => void callbacks.push({ name, stillOwned: held() })
  socket.once('data', look('socket'))
  client.write('arrives during the block')
  readFile(import.meta.filename, look('file'))
  setTimeout(look('timer'), blocking.ms / 2)
  setImmediate(look('immediate'))
  process.nextTick(look('tick'))
  let endedMs = 0
  void Promise.resolve()
    .then(() => {
      block(blocking)
      endedMs = nowMs()
    })
    .then(look('promise'))
  await until('all callbacks have run', () => callbacks.length === names.length)
  client.destroy()
  socket.destroy()
  server.close()
  return { endedMs, owned, callbacks }
}

function block({ ms, isSpinning }: Blocking): void {
  const endMs = nowMs() + ms
  if (!isSpinning) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  while (nowMs() < endMs);
}
