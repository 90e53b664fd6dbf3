/**
 * Undoes the switch to the lock table for a dump. A switched folder takes no znodes, so no lock would work in it on Apache
 * ZooKeeper. An ensemble of Conclave switches it again.
 */
import type { AclLine } from '@conclave/core'
import { switchedData } from '@conclave/core/internal'

export class SwitchedFolders {
  readonly #prefixes: string[] = []

  /** Returns the data to dump. Pass each znode before its children. */
  dataOf(path: string, data: Uint8Array): Uint8Array {
    if (!path.endsWith('/locks') || Buffer.compare(data, switchedData) !== 0) return data
    this.#prefixes.push(`${path}/`)
    return new Uint8Array()
  }

  /** Returns the ACL to dump. Whoever may take a lock of the table may create its znodes. */
  aclOf(path: string, acl: readonly AclLine[]): readonly AclLine[] {
    if (!this.#prefixes.some((prefix) => `${path}/`.startsWith(prefix))) return acl
    return acl.map((line) =>
      /^[^c]*d[^c]*$/.test(line.permissions)
        ? { ...line, permissions: `c${line.permissions}` }
        : line,
    )
  }
}
