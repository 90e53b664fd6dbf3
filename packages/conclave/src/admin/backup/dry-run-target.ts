/**
 * The target of `load` in a dry run. Only the ensemble can check its limits and the session's permissions, so each
 * transaction is really sent, with a final operation that always fails. If the error comes from that operation, all
 * earlier operations were valid, and nothing was applied.
 */
import { ancestorsOf, CoordinationError, isAncestor, parentOf } from '@conclave/core/internal'
import type { AclLine, Call, QuotaLimits, Session, Transaction } from '@conclave/core'
import { checkQuota, refuseRelated } from '../../session/session-quotas.ts'
import { quotasIn } from './dump.ts'
import { transactionOf, withSkips, type LoadStep, type LoadTarget } from './load-target.ts'
import { createCountOf } from './sequence-numbers.ts'

const failingPath = '/conclave-dry-run'
const noData = new Uint8Array()

export class DryRunTarget implements LoadTarget {
  readonly #session: Session
  readonly #call: Call
  /** The ACLs of the znodes that a load would have created by now. At most one entry for each line of the dump. */
  readonly #created = new Map<string, LoadStep['acl']>()
  /** For each parent, how far a real load would have advanced its sequence counter. */
  readonly #addedCounts = new Map<string, number>()
  /** The paths with a quota, read when the first one is set. */
  #limited: string[] | undefined

  constructor(session: Session, call: Call) {
    this.#session = session
    this.#call = call
  }

  async createCount(path: string): Promise<number | undefined> {
    const added = this.#addedCounts.get(path) ?? 0
    if (this.#created.has(path)) return added
    const stat = await this.#session.exists(path, this.#call)
    return stat && createCountOf(stat) + added
  }

  async commit(steps: readonly LoadStep[]): Promise<void> {
    const earlier = this.#createsFor(steps.map(({ path }) => path))
    await this.#rehearse(transactionOf(this.#session, [...earlier, ...steps]))
    for (const { type, path, acl } of steps) {
      if (type !== 'create') continue
      this.#created.set(path, acl)
      this.#addCount(parentOf(path), 1)
    }
  }

  async skipSequences(path: string, count: number): Promise<void> {
    await this.#rehearse(withSkips(transactionOf(this.#session, this.#createsFor([path])), path, 1))
    this.#addCount(path, count)
  }

  /**
   * Tests a `setAcl`, which cannot be part of a transaction, by passing a wrong version: the version is checked last.
   */
  async setAcl(path: string, acl: readonly AclLine[]): Promise<void> {
    const stat = await this.#session.exists(path, this.#call)
    if (stat === undefined) return
    const version = (stat.aversion + 2 ** 30) % 2 ** 31
    await this.#session.setAcl(path, acl, { ...this.#call, version }).catch((error: unknown) => {
      if (!(error instanceof CoordinationError && error.code === 'BAD_VERSION')) throw error
    })
  }

  async setQuota(path: string, quota: QuotaLimits): Promise<void> {
    checkQuota(path, quota)
    this.#limited ??= (await quotasIn(this.#session, this.#call)).map((line) => line.path)
    const isRelated = (other: string): boolean => isAncestor(other, path) || isAncestor(path, other)
    refuseRelated(
      path,
      this.#limited.find((other) => other !== path && isRelated(other)),
    )
    this.#limited.push(path)
  }

  /** Returns the creates of earlier transactions that these paths depend on, parents first. */
  #createsFor(paths: readonly string[]): readonly LoadStep[] {
    const needed = new Set(paths.flatMap((path) => [...ancestorsOf(path), path]))
    return [...needed]
      .filter((path) => this.#created.has(path))
      .sort((a, b) => a.length - b.length)
      .map((path) => ({ type: 'create', path, data: noData, acl: this.#created.get(path) }))
  }

  async #rehearse(transaction: Transaction): Promise<void> {
    try {
      // At least one of these two checks always fails.
      await transaction.check(failingPath, 0).check(failingPath, 1).commit(this.#call)
    } catch (error) {
      const isValid =
        error instanceof CoordinationError &&
        error.path === failingPath &&
        (error.code === 'NO_NODE' || error.code === 'BAD_VERSION')
      if (!isValid) throw error
    }
  }

  #addCount(path: string, count: number): void {
    this.#addedCounts.set(path, (this.#addedCounts.get(path) ?? 0) + count)
  }
}
