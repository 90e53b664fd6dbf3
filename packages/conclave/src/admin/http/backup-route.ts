/**
 * A backup as a download. A complete one has the end that HTTP/1.1 gives to a body. After an error the connection
 * breaks, so that no client takes a part for the whole.
 */
import { pipeline } from 'node:stream/promises'
import { text, type Answer } from './answers.ts'
import type { Asked } from './asked.ts'

const type = 'application/octet-stream'

/**
 * Sends the bytes of `peer.backup()`, as fast as the client reads them. Resolves with an answer if there is no backup to
 * send. Rejects with an error before the first bytes, which then still has a status.
 */
export async function sendBackup({ peer, request, response }: Asked): Promise<Answer | undefined> {
  if (request.method === 'HEAD') return { status: 200, type, body: '' }
  if (request.httpVersionMajor === 1 && request.httpVersionMinor === 0) {
    return text(505, 'use HTTP/1.1: before it, a client cannot know whether a backup is complete')
  }
  const leaving = new AbortController()
  response.once('close', () => leaving.abort())
  const pieces = peer.backup({ signal: leaving.signal })[Symbol.asyncIterator]()
  try {
    let piece = await pieces.next()
    response.writeHead(200, { 'content-type': type, 'cache-control': 'no-store' })
    await pipeline(async function* () {
      for (; piece.done !== true; piece = await pieces.next()) yield piece.value
    }, response)
    return undefined
  } finally {
    await pieces.return?.()
  }
}
