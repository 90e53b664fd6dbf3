/** Lets operator tools read the size of a topic, without joining its app. */
import type { ReadOptions, ScannedZnode, ZnodeSource } from '@conclave/core'
import { ignoring } from '../support/error-codes.ts'
import { positionOf } from './position.ts'
import { measureSegment } from './retention.ts'
import { headerOf } from './topic-znodes.ts'

/** The size and retention settings of a topic. */
export interface TopicSize {
  /** The size of the messages that it keeps, as `maxBytes` counts it. */
  readonly bytes: number
  /** The number of znodes that hold them. */
  readonly batchCount: number
  /** The age at which messages are deleted, in ms. */
  readonly maxAgeMs: number
  /** The size beyond which the oldest messages are deleted, in bytes. */
  readonly maxBytes: number
}

/** Reads the size of the topic at `path`, and none of its messages. Returns `undefined` if there is no topic. */
export async function topicAt(
  source: ZnodeSource,
  path: string,
  options?: ReadOptions,
): Promise<TopicSize | undefined> {
  const znodes: ScannedZnode[] = []
  const scan = async (): Promise<void> => {
    for await (const one of source.scan(path, { ...options, depth: 'children' })) znodes.push(one)
  }
  await scan().catch(ignoring('NO_NODE'))
  const [root, ...segments] = znodes
  const header = root && headerOf(root.data)
  if (header === undefined) return undefined
  let bytes = 0
  let batchCount = 0
  for (const znode of segments) {
    const id = positionOf(znode.path)
    if (id === undefined) continue
    bytes += (await measureSegment(source, path, id, znode, options)).bytes
    batchCount += znode.stat.numChildren
  }
  return { bytes, batchCount, maxAgeMs: header.maxAgeMs, maxBytes: header.maxBytes }
}
