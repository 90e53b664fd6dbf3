/**
 * The znodes of an app's outbox. They exist from the first use of `tx` on.
 *
 *     outbox             the origin of the database, as the sweeper has last seen it
 *     outbox/keys        the keys that seal rows, as JSON (outbox-keys.ts)
 *     outbox/rollout     whether all processes can read sealed rows (../format-guard.ts)
 *     outbox/sweeper     ephemeral: the process that looks for rows each second (sweeper-election.ts)
 *     outbox/moved/7     a move record: the tokens of the rows of the last move (mover.ts)
 */
import type { ReadResult } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { textOf } from '../format/stored-json.ts'
import type { OutboxKeys } from './outbox-keys.ts'

/** What the znodes say. With it, an add needs no connection but its transaction's. */
export interface OutboxState {
  readonly origin: string
  /** There are none in an outbox that only 0.13.0 has used. */
  readonly keys: OutboxKeys
  readonly sealsRows: boolean
}

export class OutboxLayout {
  readonly appPath: string
  readonly root: string
  readonly keys: string
  readonly rollout: string
  readonly sweeper: string
  readonly records: string

  constructor(appPath: string) {
    this.appPath = appPath
    this.root = childPath(appPath, 'outbox')
    this.keys = `${this.root}/keys`
    this.rollout = `${this.root}/rollout`
    this.sweeper = `${this.root}/sweeper`
    this.records = `${this.root}/moved`
  }

  record(index: number): string {
    return `${this.records}/${index}`
  }

  /** Returns the state in the root and its children; `undefined` until the setup is complete, which writes the origin last. */
  stateIn(znodes: ReadonlyMap<string, ReadResult>): OutboxState | undefined {
    const origin = textAt(znodes, this.root)
    const sealsRows = textAt(znodes, this.rollout) === 'current'
    return origin === '' ? undefined : { origin, keys: this.keysIn(znodes), sealsRows }
  }

  keysIn(znodes: ReadonlyMap<string, ReadResult>): OutboxKeys {
    return JSON.parse(textAt(znodes, this.keys) || '[]') as OutboxKeys
  }
}

function textAt(znodes: ReadonlyMap<string, ReadResult>, path: string): string {
  const found = znodes.get(path)
  return found === undefined ? '' : textOf(found.data)
}
