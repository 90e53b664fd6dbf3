/**
 * The operations of a store on its directory: the input of the file-system models. An inode is a
 * number. Names are entries of directories, which are inodes too. `root` exists durably before the
 * first operation.
 */
import type { Fact } from './facts.ts'

export type Inode = number

export const root: Inode = 0

export type Operation = {
  /** The number of operations that were complete when this one began. A sync covers only those. */
  readonly begun: number
} & (
  | {
      readonly type: 'create'
      readonly kind: 'file' | 'directory'
      readonly inode: Inode
      readonly directory: Inode
      readonly name: string
    }
  | {
      readonly type: 'write'
      readonly inode: Inode
      readonly position: number
      readonly bytes: Buffer
      /** Whether the bytes are durable when the call returns (O_DSYNC). */
      readonly isDurable: boolean
    }
  | { readonly type: 'truncate'; readonly inode: Inode; readonly length: number }
  | { readonly type: 'sync'; readonly inode: Inode }
  | {
      readonly type: 'rename'
      readonly inode: Inode
      readonly from: Inode
      readonly name: string
      readonly to: Inode
      readonly newName: string
    }
  | {
      readonly type: 'remove'
      readonly inode: Inode
      readonly directory: Inode
      readonly name: string
    }
  | { readonly type: 'fact'; readonly fact: Fact }
)

/** A change of the bytes of a file. */
export interface DataChange {
  readonly index: number
  /** `null` for a truncation to `position`. */
  readonly bytes: Buffer | null
  readonly position: number
}

/**
 * The changes that make up the bytes of a file. `bytesOfContent` combines them only when needed.
 */
export interface Content {
  readonly id: string
  readonly changes: readonly DataChange[]
}

/** The content of a disk: paths below the root. The value is `null` for a directory. */
export type Image = ReadonlyMap<string, Content | null>

export function bytesOfContent({ changes }: Content): Buffer {
  let length = 0
  let size = 0
  for (const { bytes, position } of changes) {
    length = bytes === null ? position : Math.max(length, position + bytes.length)
    size = Math.max(size, length)
  }
  const result = Buffer.alloc(size)
  for (const { bytes, position } of changes) {
    if (bytes === null) result.fill(0, position)
    else result.set(bytes, position)
  }
  return result.subarray(0, length)
}

/** All operations on a directory, in the order in which the calls returned. */
export interface Recording {
  readonly name: string
  readonly operations: readonly Operation[]
  /** The last known path of each inode, for messages and for omissions. */
  readonly paths: ReadonlyMap<Inode, string>
}
