/** Starts a peer with a port for ZooKeeper clients, and sends common requests. */
import type { OpenOptions, Peer } from 'conclave'
import {
  opcodes,
  writeCreateRequest,
  writePathRequest,
  writeSetDataRequest,
  writeVersionedPathRequest,
  writeWatchedPathRequest,
  type CreateRequest,
  type WireAcl,
} from '@conclave/zookeeper'
import { connect } from 'node:net'
import type { Reply, WireClient } from './wire-client.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

export const patience = { timeout: 60_000, interval: 10 }
export const open31: WireAcl = [{ permissions: 31, scheme: 'world', id: 'anyone' }]
export const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text))
export const textOf = (data: Uint8Array | null): string | null =>
  data && Buffer.from(data).toString()

export interface Served {
  readonly peer: Peer
  readonly port: number
}

/** Starts a standalone peer with a client port. */
export async function served(
  zookeeper: Partial<OpenOptions['zookeeper']> = {},
  limits: OpenOptions['limits'] = {},
  changes: Partial<OpenOptions> = {},
): Promise<Served> {
  const peer = await openPeer({
    id: 1,
    dir: await temporaryFolder(),
    ensemble: 'standalone',
    timing: { heartbeatMs: 20, silentPeerMs: 100 },
    zookeeper: { port: 0, ...zookeeper },
    limits,
    ...changes,
  })
  await peer.ready({ timeoutMs: 60_000 })
  return { peer, port: peer.status().zookeeper?.port ?? 0 }
}

/** The same without a thread, which costs more than most tests. */
export function servedInline(zookeeper: Partial<OpenOptions['zookeeper']> = {}): Promise<Served> {
  return served(zookeeper, {}, { thread: 'inline' })
}

export function create(
  client: WireClient,
  path: string,
  options: Partial<CreateRequest> = {},
  opcode: number = opcodes.create,
): Promise<Reply> {
  const request = { path, data: bytes('x'), acl: open31, flags: 0, ...options }
  return client.ask(opcode, (writer) => writeCreateRequest(writer, request))
}

export function get(client: WireClient, path: string, watch = false): Promise<Reply> {
  return client.ask(opcodes.getData, (writer) => writeWatchedPathRequest(writer, { path, watch }))
}

export function set(
  client: WireClient,
  path: string,
  text: string | null,
  version = -1,
): Promise<Reply> {
  const data = text === null ? null : bytes(text)
  return client.ask(opcodes.setData, (writer) =>
    writeSetDataRequest(writer, { path, data, version }),
  )
}

export function remove(client: WireClient, path: string, version = -1): Promise<Reply> {
  return client.ask(opcodes.delete, (writer) =>
    writeVersionedPathRequest(writer, { path, version }),
  )
}

export function exists(client: WireClient, path: string, watch = false): Promise<Reply> {
  return client.ask(opcodes.exists, (writer) => writeWatchedPathRequest(writer, { path, watch }))
}

/** Resolves once all earlier requests are answered. */
export function sync(client: WireClient): Promise<Reply> {
  return client.ask(opcodes.sync, (writer) => writePathRequest(writer, { path: '/' }))
}

/** Sends a four-letter word and returns the answer. */
export async function word(port: number, letters: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.end(letters)
  const chunks: Buffer[] = []
  for await (const chunk of socket) chunks.push(chunk as Buffer)
  return Buffer.concat(chunks).toString()
}
