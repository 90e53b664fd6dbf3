/**
 * One peer for all tests of a file, with a port for ZooKeeper clients. `npm run suite -- compat session` gives a server of
 * Apache ZooKeeper instead.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, open, type Peer, type Session } from 'conclave'
import { afterAll, beforeAll } from 'vitest'

export interface SharedPeer {
  /** The value of `--to`. */
  readonly to: string
  /** A session of the test. */
  readonly session: Session
  /** Throws if the server is one of Apache ZooKeeper. */
  readonly peer: () => Peer
}

interface Server {
  readonly to: string
  readonly peer?: Peer
  readonly close: () => Promise<void>
}

/** Opens the peer before the tests of this file. Returns a function that gives it. */
export function sharedPeer(): () => SharedPeer {
  let shared: SharedPeer | undefined
  let server: Server | undefined
  beforeAll(async () => {
    const given = process.env['CONCLAVE_ZOOKEEPER']
    server = given === undefined ? await openServer() : { to: given, close: async () => undefined }
    const { to, peer } = server
    const givenPeer = (): Peer => {
      if (peer === undefined) throw new Error('this test needs a peer')
      return peer
    }
    shared = { to, peer: givenPeer, session: await connect(to.includes('://') ? to : `zk://${to}`) }
  })
  afterAll(async () => {
    await shared?.session.close()
    await server?.close()
  })
  return () => shared!
}

async function openServer(): Promise<Server> {
  const dir = await mkdtemp(join(tmpdir(), 'conclave-'))
  const zookeeper = { port: 0, fourLetterWords: ['*'] }
  const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'inline', zookeeper })
  await peer.ready()
  return {
    peer,
    to: `127.0.0.1:${String(peer.status().zookeeper?.port)}`,
    close: async () => {
      await peer.close({ timeoutMs: 1 })
      await rm(dir, { recursive: true, force: true, maxRetries: 3 })
    },
  }
}
