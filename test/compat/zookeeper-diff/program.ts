/**
 * A program: the actions of several clients, one after the other. It is plain data, so that it can
 * be saved, shrunk and repeated. `slot` is the number of the client.
 */
import type { WireAcl } from '@conclave/zookeeper'

/** The data of a znode; `null` is absent data, which differs from empty data. */
export type Data = string | null

export interface PathVersion {
  readonly path: string | null
  readonly version: number
}
export interface Watched {
  readonly path: string | null
  readonly watch: boolean
}
export interface Created {
  readonly path: string | null
  readonly data: Data
  readonly acl: WireAcl
  readonly flags: number
}

/** A request, or a part of a multi or a multiRead, with the fields of its record. */
export type Record =
  | ({ readonly op: 'create' | 'create2' | 'createContainer' } & Created)
  | ({ readonly op: 'createTtl'; readonly ttlMs: number } & Created)
  | ({ readonly op: 'delete' | 'check' } & PathVersion)
  | ({ readonly op: 'setData'; readonly data: Data } & PathVersion)
  | ({ readonly op: 'exists' | 'getData' | 'getChildren' | 'getChildren2' } & Watched)
  | {
      readonly op: 'getAcl' | 'sync' | 'getEphemerals' | 'getAllChildrenNumber'
      readonly path: string | null
    }
  | ({ readonly op: 'setAcl'; readonly acl: WireAcl } & PathVersion)
  | { readonly op: 'ping' | 'whoAmI' | 'closeSession' }
  | {
      readonly op: 'checkWatches' | 'removeWatches'
      readonly path: string | null
      readonly watcherType: number
    }
  | { readonly op: 'addWatch'; readonly path: string | null; readonly mode: number }
  | {
      readonly op: 'setWatches' | 'setWatches2'
      /**
       * The last zxid that the client claims to have seen: 0, the real one, or one that is too
       * high.
       */
      readonly since: 'nothing' | 'seen' | 'all'
      readonly data: readonly string[]
      readonly exist: readonly string[]
      readonly child: readonly string[]
      readonly persistent: readonly string[]
      readonly recursive: readonly string[]
    }
  | {
      readonly op: 'auth'
      readonly type: number
      readonly scheme: string | null
      readonly proof: Data
    }
  | { readonly op: 'multi' | 'multiRead'; readonly parts: readonly Record[] }
  | { readonly op: 'reconfig'; readonly members: string | null }
  /** An opcode without a body, except the bytes that `damage` adds. */
  | { readonly op: 'other'; readonly opcode: number }

/** Changes of a request's bytes before they are sent. */
export interface Damage {
  /** Keeps only this share of the bytes. */
  readonly cut?: number
  /** Replaces one byte after the header. `at` is its position as a share of the body. */
  readonly change?: { readonly at: number; readonly byte: number }
  /** Adds these bytes to the end, in hexadecimal. */
  readonly extra?: string
  /** Replaces the length prefix. */
  readonly length?: number
}

export type Action =
  | {
      readonly type: 'ask'
      readonly slot: number
      readonly record: Record
      /** Default: the next xid of the client. */
      readonly xid?: number
      readonly damage?: Damage
      /** Whether the request is sent together with the next one of the same client. */
      readonly held?: boolean
    }
  /** The client closes its connection. */
  | { readonly type: 'drop'; readonly slot: number }
  /** Connects the client to its session, or to a new one if it has none. */
  | { readonly type: 'connect'; readonly slot: number; readonly greeting: Greeting }

export interface Greeting {
  readonly timeoutMs: number
  /** `null` if the byte is missing. */
  readonly readOnly: boolean | null
  readonly protocolVersion: number
  /** The field that has a wrong value. */
  readonly wrong?: 'password' | 'session' | 'zxid' | undefined
}

export interface Program {
  /** The znode below which the program works. It usually does not exist before. */
  readonly root: string
  readonly actions: readonly Action[]
}

/** Returns the same program with another root. */
export function movedTo(program: Program, root: string): Program {
  const text = JSON.stringify(program).replaceAll(program.root, root)
  return JSON.parse(text) as Program
}
