/** Replicas that find each other in a folder, and whose links can be slow. */
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Status } from 'conclave'
import { Ensemble, type Member } from '../../../../support/processes/ensemble.ts'
import { until } from '../../../../support/processes/waiting.ts'

const host = '127.0.0.1'

export interface Shop<Request> extends AsyncDisposable {
  /** The first one has founded the service, and leads it. */
  readonly replicas: readonly Member<Request>[]
}

/**
 * Starts a replica for each program, and resolves once the votes are given. A program takes the options of `join` as
 * its first argument, sends a notice when it has joined, and answers the request `status`.
 */
export async function startShop<Request>(
  programs: readonly string[],
  delayMs: number,
): Promise<Shop<Request | { readonly type: 'status' }>> {
  const relays: Server[] = []
  const ensemble = await Ensemble.create<Request | { readonly type: 'status' }>({
    count: programs.length,
    launch: async ({ id, dir, address, clientPort }) => {
      const bucket = join(dirname(dir), 'bucket')
      mkdirSync(bucket, { recursive: true })
      if (delayMs > 0) relays.push(await relay(address.port, clientPort, delayMs))
      const options = {
        dir,
        ensemble: {
          discover: pathToFileURL(bucket).href,
          address: `${host}:${address.port}`,
        },
        listen: { host, port: delayMs > 0 ? clientPort : address.port },
        secret: 'a1'.repeat(32),
      }
      return {
        command: [process.execPath, '--no-warnings', programs[id - 1]!, JSON.stringify(options)],
      }
    },
    started: (member) => member.process.nextNotice(),
  })
  const end = async (): Promise<void> => {
    await ensemble.end()
    for (const one of relays) one.close()
  }
  try {
    const [first, ...others] = ensemble.members
    await first!.start()
    await Promise.all(others.map((member) => member.start()))
    await until('the votes are given', async () => {
      const { members } = await first!.ask<Status>({ type: 'status' })
      return members.filter(({ role }) => role === 'voter').length >= Math.min(programs.length, 3)
    })
  } catch (error) {
    await end()
    throw error
  }
  return { replicas: ensemble.members, [Symbol.asyncDispose]: end }
}

/** Forwards connections from one port to another, and delays their bytes in both directions. */
async function relay(port: number, targetPort: number, delayMs: number): Promise<Server> {
  const forward = (from: Socket, to: Socket): void => {
    from.setNoDelay().on('error', () => undefined)
    from.on('data', (bytes: Buffer) => setTimeout(() => to.write(bytes), delayMs))
    from.on('close', () => setTimeout(() => to.end(), delayMs))
  }
  const server = createServer((near) => {
    const far = connect(targetPort, host)
    forward(near, far)
    forward(far, near)
  })
  await once(server.listen(port, host), 'listening')
  return server
}
